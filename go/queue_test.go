package tenure

import (
	"context"
	"fmt"
	"testing"
	"time"

	"example.com/tenure/internal/transport"
)

func TestWaitersGetTheLockInArrivalOrderWithoutPolling(t *testing.T) {
	everywhere(t, func(w *world) {
		users := []user{w.user(), w.user()}
		base := w.key
		// In a cluster, each client must listen at several primaries.
		for round := range 6 {
			w.key = fmt.Sprint(base, ":", round)
			guard := w.hold(users[0].Lock(w.key, Options{TTL: ttl}))
			var waiters []<-chan outcome
			for _, i := range []int{1, 0, 0, 1} {
				waiters = append(waiters, w.wait(w.Context(), users[i].Lock(w.key, Options{TTL: ttl})))
			}
			for _, waiter := range waiters {
				w.ok(guard.Release(w.Context()))
				next := w.granted(waiter, 0)
				w.check(next.FencingToken() > guard.FencingToken(), "the fencing token has not grown")
				time.Sleep(firstRenewal)
				awaitIdle()
				w.check(w.admin.PTTL(w.Context(), w.key).Val() > ttl/2, "the key has kept its short TTL")
				guard = next
			}
			w.ok(guard.Release(w.Context()))
			w.isFree()
		}
	})
}

func TestAWaitThatEndsIsBusyAndLeavesTheQueue(t *testing.T) {
	everywhere(t, func(w *world) {
		guard := w.hold(w.user().lock)
		lock := w.user().lock
		_, err := lock.Acquire(w.deadline(5500 * time.Millisecond))
		w.fails(err, ErrBusy, context.DeadlineExceeded)

		// An errgroup gives its first error as the cause, which may be of another kind.
		ctx, cancel := context.WithCancelCause(w.Context())
		waiter := w.wait(ctx, lock)
		cancel(fmt.Errorf("%w: %w", ErrLost, context.Canceled))
		w.fails((<-waiter).err, ErrBusy, context.Canceled)
		w.ok(guard.Release(w.Context()))
		w.isFree()
	})
}

func TestAWaiterPollsBehindAHolderOfAnotherLibrary(t *testing.T) {
	onOneServer(t, func(w *world) {
		w.ok(w.admin.Set(w.Context(), w.key, randomHex(32), ttl).Err())
		lock := w.user().lock
		_, err := lock.TryAcquire(w.Context())
		w.fails(err, ErrBusy)
		w.mentions(err, "another library")
		waiter := w.wait(w.Context(), lock)
		w.ok(w.admin.Del(w.Context(), w.key).Err())
		w.granted(waiter, shortPoll)
	})
}

func TestAWaiterSubscribesAgainAndKeepsItsPlace(t *testing.T) {
	everywhere(t, func(w *world) {
		guard := w.hold(w.user().lock)
		u := w.user()
		earlier := w.wait(w.Context(), u.lock)
		later := w.wait(w.Context(), w.user().lock)
		// A release removes a waiter without a subscription.
		w.ok(w.admin.ZRem(w.Context(), u.lock.queue, w.entries()[0]).Err())
		u.cut()
		time.Sleep(900 * time.Millisecond)
		awaitIdle()

		w.ok(guard.Release(w.Context()))
		w.ok(w.granted(earlier, 0).Release(w.Context()))
		w.granted(later, 0)
	})
}

func TestAWaiterNoticesASilentSubscription(t *testing.T) {
	onOneServer(t, func(w *world) {
		w.hold(w.user().lock)
		u := w.user()
		w.wait(w.Context(), u.lock)
		time.Sleep(5*transport.CheckInterval + time.Millisecond)
		w.check(w.logged() == "", "a sound subscription was dropped: %s", w.logged())
		u.set(func(c command) verdict {
			if c[0] == "subscribe" {
				return swallow
			}
			return pass
		})
		time.Sleep(2 * transport.CheckInterval)
		w.mentions(w.logged(), "waiters poll")
	})
}

// After a failover, the old primary may still run, and keep the subscription.
func TestAWaiterLeavesASubscriptionAtAFormerPrimary(t *testing.T) {
	onOneServer(t, func(w *world) {
		guard := w.hold(w.user().lock)
		u := w.user()
		// This opens the connection for scripts, so the next one is the subscription.
		_, err := u.lock.TryAcquire(w.Context())
		w.fails(err, ErrBusy)
		u.misleadOnce(w.otherPrimary())
		waiter := w.wait(w.Context(), u.lock)
		time.Sleep(transport.CheckInterval * 3 / 2)
		awaitIdle()

		w.ok(guard.Release(w.Context()))
		w.granted(waiter, 0)
	})
}

func TestTheSuccessorWatchSkipsAStoppedClient(t *testing.T) {
	everywhere(t, func(w *world) {
		guard := w.hold(w.user().lock)
		stopped := w.user()
		w.wait(w.Context(), stopped.lock)
		w.wait(w.Context(), stopped.lock)
		successor := w.wait(w.Context(), w.user().lock)
		stopped.set(silence)

		w.ok(guard.Release(w.Context()))
		awaitIdle()
		w.check(len(successor) == 0, "the successor has jumped the queue")
		// The provisional grant ends, which would take a second of the server's time.
		w.ok(w.admin.Del(w.Context(), w.key).Err())
		w.granted(successor, grantTTL+afterExpiry)
	})
}
