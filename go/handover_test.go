package tenure

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"example.com/tenure/internal/wire"
)

// subscribed returns a user whose next wait at the held lock needs only one request.
func (w *world) subscribed(options Options) user {
	u := w.userWith(w.options, options)
	_, err := u.lock.Acquire(w.deadline(time.Millisecond))
	w.fails(err, ErrBusy, context.DeadlineExceeded)
	return u
}

func TestAHandOverIsConfirmedOnlyWhereItMustBe(t *testing.T) {
	for name, c := range map[string]struct {
		options       Options
		isReader      bool
		wait          time.Duration
		confirmations int
	}{
		"proven":        {},
		"long wait":     {wait: grantTTL / 2, confirmations: 1},
		"option":        {options: Options{ConfirmHandOver: true}, confirmations: 1},
		"MinHold":       {options: Options{MinHold: time.Second}, confirmations: 1},
		"short MaxHold": {options: Options{MaxHold: time.Second}, confirmations: 1},
		"reader":        {isReader: true, confirmations: 1},
	} {
		t.Run(name, func(t *testing.T) {
			onOneServer(t, func(w *world) {
				guard := w.hold(w.user().lock)
				c.options.TTL = ttl
				u := w.subscribed(c.options)
				if c.isReader {
					u.lock = u.lock.Reader()
				}
				s := wire.Acquire{Keys: u.lock.keys()}.Script()
				waiter := w.wait(w.Context(), u.lock)
				before := u.count(s)
				time.Sleep(c.wait)
				w.ok(guard.Release(w.Context()))
				next := w.granted(waiter, 0)
				awaitIdle()
				w.check(u.count(s)-before == c.confirmations, "%d confirmations were sent", u.count(s)-before)
				w.mentions(w.admin.Get(w.Context(), u.lock.fence).Val(), fmt.Sprint(next.FencingToken()))
				time.Sleep(firstRenewal)
				awaitIdle()
				w.check(w.admin.PTTL(w.Context(), w.key).Val() > ttl/2, "the key has kept its short TTL")
			})
		})
	}
}

// The test sends the message that a former primary could deliver late.
func TestOnlyTheFirstRequestProvesAHandOver(t *testing.T) {
	for _, name := range []string{"old number", "second request", "lost reply"} {
		t.Run(name, func(t *testing.T) {
			onOneServer(t, func(w *world) {
				number := w.hold(w.user().lock).FencingToken()
				u := w.subscribed(Options{TTL: ttl})
				if name == "lost reply" {
					u.set(first(wire.AcquireScript, always(loseReply)))
				}
				waiter := w.wait(w.Context(), u.lock)
				time.Sleep(2 * shortPoll)
				announce := func(number int64) {
					words := strings.Fields(w.entries()[0])
					w.ok(w.admin.Publish(w.Context(), words[1], fmt.Sprint("g ", words[0], " ", number)).Err())
					awaitIdle()
				}
				if name != "lost reply" {
					announce(number)
				}
				if name != "old number" {
					announce(number + 1)
				}
				w.check(len(waiter) == 0, "there are two holders")
			})
		})
	}
}

func TestAShortHoldAfterAHandOverTakesTwoScripts(t *testing.T) {
	everywhere(t, func(w *world) {
		guard := w.hold(w.user().lock)
		u := w.subscribed(Options{TTL: ttl})
		before := u.countNamed("evalsha")
		waiter := w.wait(w.Context(), u.lock)
		w.ok(guard.Release(w.Context()))
		next := w.granted(waiter, 0)
		time.Sleep(firstRenewal - time.Millisecond)
		w.ok(next.Release(w.Context()))
		time.Sleep(grantTTL)
		scripts := u.countNamed("evalsha") - before
		w.check(scripts == 2, "it has sent %d scripts", scripts)
	})
}

func TestALateHandOverIsRenewedAtOnce(t *testing.T) {
	onOneServer(t, func(w *world) {
		guard := w.hold(w.user().lock)
		u := w.subscribed(Options{TTL: ttl})
		waiter := w.wait(w.Context(), u.lock)
		time.Sleep(trusted(grantTTL)/3 + time.Millisecond)
		w.ok(guard.Release(w.Context()))
		w.granted(waiter, 0)
		awaitIdle()
		w.check(u.count(wire.RenewScript) == 1, "%d renewals were sent", u.count(wire.RenewScript))
	})
}

func TestAHandOverOutlastsALostRenewal(t *testing.T) {
	onOneServer(t, func(w *world) {
		guard := w.hold(w.user().lock)
		u := w.subscribed(Options{TTL: ttl})
		waiter := w.wait(w.Context(), u.lock)
		u.set(first(wire.RenewScript, silence))
		w.ok(guard.Release(w.Context()))
		next := w.granted(waiter, 0)
		time.Sleep(2 * grantTTL)
		w.ok(next.Err())
	})
}

func TestAnOutageJustAfterAHandOverEndsTheLeaseInTime(t *testing.T) {
	onOneServer(t, func(w *world) {
		guard := w.hold(w.user().lock)
		u := w.subscribed(Options{TTL: ttl})
		sent := time.Now()
		waiter := w.wait(w.Context(), u.lock)
		time.Sleep(grantTTL / 4)
		u.set(silence)
		w.ok(guard.Release(w.Context()))
		next := w.granted(waiter, 0)
		w.lossAfter(next)
		w.check(time.Since(sent) == trusted(grantTTL), "the lease has ended after %v", time.Since(sent))
		w.mentions(next.Err(), "ConfirmHandOver")
	})
}
