package tenure

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"example.com/tenure/internal/task"
	"example.com/tenure/internal/wire"
)

func TestAHolderExcludesOthersUntilItReleases(t *testing.T) {
	everywhere(t, func(w *world) {
		guard := w.hold(w.userWith(w.options, Options{TTL: ttl, Label: "web 1"}).lock)
		w.mentions(w.value(), "@web%201")
		rival := w.user()
		_, err := rival.lock.TryAcquire(w.Context())
		w.fails(err, ErrBusy)
		w.mentions(err, `"web 1"`)

		w.ok(guard.Err())
		w.ok(guard.Release(w.Context()))
		w.isFree()
		w.fails(guard.Err(), ErrLost)
		w.fails(context.Cause(guard.Context()), ErrLost)
		w.check(w.hold(rival.lock).FencingToken() > guard.FencingToken(), "the fencing token has not grown")
	})
}

// On real time and real sockets.
func TestWorkersNeverOverlap(t *testing.T) {
	for name, options := range topologies {
		t.Run(name, func(t *testing.T) {
			key := "order:" + randomHex(12)
			var inside, last atomic.Int64
			work := func(_ context.Context, guard *Guard) error {
				defer inside.Add(-1)
				if inside.Add(1) != 1 || last.Swap(guard.FencingToken()) >= guard.FencingToken() {
					return errors.New("two holders overlap")
				}
				return guard.Extend(t.Context(), ttl)
			}
			var workers task.Group
			for range 3 {
				client, err := Open(options())
				if err != nil {
					t.Fatal(err)
				}
				defer client.Close()
				for range 30 {
					workers.Start(func() {
						if err := client.Lock(key, Options{TTL: ttl}).Run(t.Context(), work); err != nil {
							t.Error(err)
						}
					})
				}
			}
			workers.ShutAndWait()
		})
	}
}

func TestOneLockAcquiredTwiceHasTwoLeases(t *testing.T) {
	everywhere(t, func(w *world) {
		u := w.user()
		earlier := w.hold(u.lock)
		waiter := w.wait(w.Context(), u.lock)
		w.check(len(waiter) == 0, "the second caller does not wait")
		w.ok(earlier.Release(w.Context()))
		later := w.granted(waiter, 0)

		w.ok(earlier.Release(w.Context()))
		w.check(u.count(wire.ReleaseScript) == 1, "a second Release was sent")
		w.ok(later.Release(w.Context()))
	})
}

func TestAReleaseWithACancelledContextFreesTheLock(t *testing.T) {
	everywhere(t, func(w *world) {
		ctx, cancel := context.WithCancel(w.Context())
		guard, err := w.user().lock.Acquire(ctx)
		cancel()
		w.ok(err)
		w.ok(guard.Context().Err())
		w.ok(guard.Release(ctx))
		w.isFree()
	})
}

func TestRunReleasesAfterAPanic(t *testing.T) {
	onOneServer(t, func(w *world) {
		defer func() {
			w.check(recover() == "boom", "the panic is gone")
			w.isFree()
		}()
		w.user().lock.Run(w.Context(), func(context.Context, *Guard) error { panic("boom") })
	})
}

func TestRunJoinsTheLossToTheErrorOfItsWork(t *testing.T) {
	onOneServer(t, func(w *world) {
		err := w.user().lock.Run(w.deadline(ttl), func(ctx context.Context, _ *Guard) error {
			w.ok(w.admin.Del(ctx, w.key).Err())
			<-ctx.Done()
			w.fails(context.Cause(ctx), ErrLost)
			return ctx.Err()
		})
		w.fails(err, ErrLost, context.Canceled)
	})
}

func TestRunHoldsTheLockUntilCancelledWorkReturns(t *testing.T) {
	onOneServer(t, func(w *world) {
		err := w.user().lock.Run(w.deadline(time.Second), func(ctx context.Context, guard *Guard) error {
			<-ctx.Done()
			awaitIdle()
			w.ok(guard.Err())
			w.check(w.value() != "", "the key is gone")
			return ctx.Err()
		})
		w.fails(err, context.DeadlineExceeded)
		w.isFree()
	})
}

func TestMinHoldKeepsAReleasedLock(t *testing.T) {
	everywhere(t, func(w *world) {
		u := w.userWith(w.options, Options{TTL: ttl, MinHold: time.Hour})
		guard := w.hold(u.lock)
		time.Sleep(10 * time.Minute)
		w.ok(guard.Release(w.Context()))
		_, err := u.lock.TryAcquire(w.Context())
		w.fails(err, ErrBusy)
		w.mentions(err, "cooling down")
		left := w.admin.PTTL(w.Context(), w.key).Val()
		w.check(left > 49*time.Minute && left <= 50*time.Minute+time.Millisecond, "the key stays for %v", left)
	})
}

func TestALongerHoldThanMinHoldEndsAtItsRelease(t *testing.T) {
	onOneServer(t, func(w *world) {
		guard := w.hold(w.userWith(w.options, Options{TTL: ttl, MinHold: time.Minute}).lock)
		time.Sleep(time.Minute)
		w.ok(guard.Release(w.Context()))
		w.isFree()
	})
}

func TestALostLockGetsNoMinHold(t *testing.T) {
	onOneServer(t, func(w *world) {
		guard := w.hold(w.userWith(w.options, Options{TTL: ttl, MinHold: time.Hour}).lock)
		w.suspended.Add(int64(ttl))
		w.fails(guard.Release(w.Context()), ErrLost)
		w.isFree()
	})
}
