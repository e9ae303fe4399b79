package tenure

import (
	"testing"
	"time"

	"example.com/tenure/internal/clock"
	"example.com/tenure/internal/wire"
)

func TestAFixedLeaseIsNeverRenewed(t *testing.T) {
	for name, kind := range map[string]func(*Lock) *Lock{
		"exclusive": func(lock *Lock) *Lock { return lock },
		"reader":    (*Lock).Reader,
	} {
		t.Run(name, func(t *testing.T) {
			onOneServer(t, func(w *world) {
				u := w.userWith(w.options, Options{TTL: ttl, ManualRenewal: true})
				began := time.Now()
				guard := w.hold(kind(u.lock))
				scripts := u.countNamed("evalsha")
				w.lossAfter(guard)
				w.check(time.Since(began) == clock.Trusted(ttl), "the lease has ended after %v", time.Since(began))
				w.check(u.countNamed("evalsha") == scripts, "it was renewed")
				w.mentions(guard.Err(), "outlasted its fixed lease")
			})
		})
	}
}

func TestOnlyExtendProlongsAFixedLease(t *testing.T) {
	onOneServer(t, func(w *world) {
		u := w.userWith(w.options, Options{TTL: ttl, ManualRenewal: true})
		guard := w.hold(u.lock)
		time.Sleep(ttl / 2)
		extended := time.Now()
		w.ok(guard.Extend(w.Context(), ttl))
		w.lossAfter(guard)
		w.check(time.Since(extended) == clock.Trusted(ttl), "the lease has ended after %v", time.Since(extended))
		w.check(u.count(wire.RenewScript) == 1, "%d renewals were sent", u.count(wire.RenewScript))
	})
}
