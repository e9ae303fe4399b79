package tenure

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"example.com/tenure/internal/clock"
	"example.com/tenure/internal/wire"
)

// confirmingUser returns one whose waiters ask for provisional grants.
func (w *world) confirmingUser() user {
	return w.userWith(w.options, Options{TTL: ttl, ConfirmHandOver: true})
}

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
		"wait":          {wait: time.Second / 2},
		"MinHold":       {options: Options{MinHold: time.Second}},
		"short MaxHold": {options: Options{MaxHold: time.Second}},
		"renewal due":   {options: Options{TTL: 2 * time.Second}, wait: 700 * time.Millisecond, confirmations: 1},
		"long TTL":      {options: Options{TTL: ttl + time.Second}, confirmations: 1},
		"option":        {options: Options{ConfirmHandOver: true}, confirmations: 1},
		"fixed lease":   {options: Options{ManualRenewal: true}, confirmations: 1},
		"reader":        {isReader: true, confirmations: 1},
	} {
		t.Run(name, func(t *testing.T) {
			onOneServer(t, func(w *world) {
				guard := w.hold(w.user().lock)
				c.options.TTL = cmp.Or(c.options.TTL, ttl)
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
				w.check(w.admin.PTTL(w.Context(), w.key).Val() > c.options.TTL/2, "the key has a short TTL")
			})
		})
	}
}

// The test sends the message that a former primary could deliver late.
func TestOnlyTheFirstRequestProvesAHandOver(t *testing.T) {
	for _, name := range []string{"old number", "second request", "lost reply"} {
		t.Run(name, func(t *testing.T) {
			onOneServer(t, func(w *world) {
				fencingToken := w.hold(w.user().lock).FencingToken()
				u := w.subscribed(Options{TTL: ttl})
				if name == "lost reply" {
					u.set(first(wire.AcquireScript, always(loseReply)))
				}
				waiter := w.wait(w.Context(), u.lock)
				time.Sleep(2 * shortPoll)
				announce := func(fencingToken int64) {
					words := strings.Fields(w.entries()[0])
					w.ok(w.admin.Publish(w.Context(), words[1], fmt.Sprint("g ", words[0], " ", fencingToken)).Err())
					awaitIdle()
				}
				if name != "lost reply" {
					announce(fencingToken)
				}
				if name != "old number" {
					announce(fencingToken + 1)
				}
				w.check(len(waiter) == 0, "there are two holders")
			})
		})
	}
}

func TestAHoldAfterAHandOverTakesTwoScripts(t *testing.T) {
	everywhere(t, func(w *world) {
		guard := w.hold(w.user().lock)
		u := w.subscribed(Options{TTL: ttl})
		before := u.countNamed("evalsha")
		waiter := w.wait(w.Context(), u.lock)
		w.ok(guard.Release(w.Context()))
		next := w.granted(waiter, 0)
		time.Sleep(ttl / 4)
		w.ok(next.Release(w.Context()))
		time.Sleep(provisionalTTL)
		scripts := u.countNamed("evalsha") - before
		w.check(scripts == 2, "it has sent %d scripts", scripts)
	})
}

// The test backdates the entry, as a wait longer than its TTL would.
func TestAnOutdatedEntryConfirmsItsGrant(t *testing.T) {
	onOneServer(t, func(w *world) {
		guard := w.hold(w.user().lock)
		u := w.subscribed(Options{TTL: ttl})
		waiter := w.wait(w.Context(), u.lock)
		age := float64(2 * ttl.Microseconds())
		w.ok(w.admin.ZIncrBy(w.Context(), u.lock.queue, -age, w.entries()[0]).Err())
		before := u.count(wire.AcquireScript)
		w.ok(guard.Release(w.Context()))
		w.granted(waiter, 0)
		w.check(u.count(wire.AcquireScript) == before+1, "it has not confirmed the grant")
		w.check(w.admin.PTTL(w.Context(), w.key).Val() > ttl/2, "the key has a short TTL")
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
		time.Sleep(2 * ttl)
		w.ok(next.Err())
	})
}

func TestAnOutageJustAfterAHandOverEndsTheLeaseAfterItsTTL(t *testing.T) {
	onOneServer(t, func(w *world) {
		guard := w.hold(w.user().lock)
		u := w.subscribed(Options{TTL: ttl})
		sent := time.Now()
		waiter := w.wait(w.Context(), u.lock)
		time.Sleep(headPoll / 4)
		u.set(silence)
		w.ok(guard.Release(w.Context()))
		next := w.granted(waiter, 0)
		w.lossAfter(next)
		w.check(time.Since(sent) == clock.Trusted(ttl), "the lease has ended after %v", time.Since(sent))
	})
}

func TestTheSuccessorWatchSkipsAStoppedClientAtTheEndOfItsFullTTL(t *testing.T) {
	onOneServer(t, func(w *world) {
		guard := w.hold(w.user().lock)
		stopped := w.userWith(w.options, Options{TTL: ttl})
		w.waitAll(w.Context(), stopped.lock, 3)
		successor := w.wait(w.Context(), w.user().lock)
		stopped.set(silence)

		w.ok(guard.Release(w.Context()))
		time.Sleep(ttl)
		awaitIdle()
		w.check(len(successor) == 0, "the successor has jumped the queue")
		// The grant ends, which would take its TTL of the server's time.
		w.ok(w.admin.Del(w.Context(), w.key).Err())
		w.granted(successor, afterExpiry)
	})
}

func TestTheSuccessorWatchNoticesADeletedKeyLongBeforeTheGrantEnds(t *testing.T) {
	onOneServer(t, func(w *world) {
		guard := w.hold(w.user().lock)
		first := w.wait(w.Context(), w.subscribed(Options{TTL: ttl}).lock)
		second := w.wait(w.Context(), w.user().lock)
		w.ok(guard.Release(w.Context()))
		w.granted(first, 0)
		awaitIdle()
		w.ok(w.admin.Del(w.Context(), w.key).Err())
		w.granted(second, headPoll)
	})
}
