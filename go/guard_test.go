package tenure

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"example.com/tenure/internal/clock"
	"example.com/tenure/internal/wire"
)

// lossAfter waits for the end of the guard's context, and returns how long that took.
func (w *world) lossAfter(guard *Guard) time.Duration {
	w.Helper()
	began := time.Now()
	select {
	case <-guard.Context().Done():
	case <-time.After(24 * time.Hour):
		w.Fatal("the lease does not end")
	}
	w.fails(context.Cause(guard.Context()), ErrLost)
	return time.Since(began)
}

func TestRenewalsKeepTheLockAndItsFencingToken(t *testing.T) {
	everywhere(t, func(w *world) {
		guard := w.hold(w.user().lock)
		fence := wire.FenceKey(w.key)
		w.ok(w.admin.PExpire(w.Context(), w.key, ttl/3).Err())
		w.ok(w.admin.PExpire(w.Context(), fence, ttl/3).Err())
		time.Sleep(3 * ttl)
		w.ok(guard.Err())
		w.check(w.admin.PTTL(w.Context(), w.key).Val() > ttl/2, "the key was not renewed")
		w.check(w.admin.PTTL(w.Context(), fence).Val() > wire.FenceRetention, "the fence key was not renewed")
	})
}

func TestAtASilentServerTheContextEndsBeforeTheKeyCanExpire(t *testing.T) {
	everywhere(t, func(w *world) {
		u := w.user()
		guard := w.hold(u.lock)
		u.set(silence)
		lasted := w.lossAfter(guard)
		w.check(lasted < ttl*99/100 && lasted > ttl*9/10, "the lease has lasted %v", lasted)
		w.fails(guard.Release(w.Context()), ErrLost)
		w.mentions(w.logged(), `level=WARN msg="tenure: a renewal failed" key=`+w.key)
		synctest.Wait()
		w.mentions(w.logged(), `level=ERROR msg="tenure: lost the lock" key=`+w.key)
	})
}

func TestALeaseCountsFromBeforeItsRequest(t *testing.T) {
	slow := func(command) verdict {
		time.Sleep(1900 * time.Millisecond)
		return pass
	}
	for name, s := range map[string]*wire.Script{"grant": wire.AcquireScript, "renewal": wire.RenewScript} {
		t.Run(name, func(t *testing.T) {
			onOneServer(t, func(w *world) {
				u := w.user()
				sent := make(chan time.Time, 1)
				u.set(first(s, func(c command) verdict {
					sent <- time.Now()
					u.set(each(wire.RenewScript, silence))
					return slow(c)
				}))
				w.lossAfter(w.hold(u.lock))
				lasted := time.Since(<-sent)
				w.check(lasted == clock.Trusted(ttl), "the lease has lasted %v", lasted)
			})
		})
	}
}

func TestALeaseOutlastsAShortOutage(t *testing.T) {
	everywhere(t, func(w *world) {
		u := w.user()
		guard := w.hold(u.lock)
		u.setDown(true)
		time.Sleep(ttl * 3 / 4)
		u.setDown(false)
		time.Sleep(ttl)
		w.ok(guard.Err())
	})
}

func TestAfterASuspendNoRenewalWaitsForAnother(t *testing.T) {
	onOneServer(t, func(w *world) {
		u := w.user()
		var guards []*Guard
		for _, name := range []string{":a", ":b", ":c"} {
			guards = append(guards, w.hold(u.Lock(w.key+name, Options{TTL: time.Hour})))
		}
		// The start of the watch would also notice the suspend, so let that pass.
		time.Sleep(2 * watchAfter)
		u.set(each(wire.RenewScript, silence))

		w.suspended.Add(int64(time.Hour / 2))
		time.Sleep(suspendCheck + suspendCheck/2)

		for _, guard := range guards {
			guard.mu.Lock()
			isRenewing := guard.isRenewing
			guard.mu.Unlock()
			w.check(isRenewing, "the renewal of %s has not begun", guard.lock.key)
		}
		u.set(nil)
	})
}

func TestASuspendedMachineLosesItsLease(t *testing.T) {
	onOneServer(t, func(w *world) {
		u := w.user()
		asking := w.hold(u.lock)
		waiting := w.hold(u.Lock(w.key+":other", Options{TTL: ttl})).Context().Done()
		synctest.Wait()
		w.suspended.Add(int64(ttl))
		w.check(asking.Context().Err() != nil, "the context relies on its timer")
		select {
		case <-waiting:
		case <-time.After(time.Second):
			w.Fatal("the timers were not set anew")
		}
	})
}

func TestAHolderLeavesTheKeyOfItsSuccessorAlone(t *testing.T) {
	onOneServer(t, func(w *world) {
		u := w.user()
		renewing := w.hold(u.lock)
		w.ok(w.admin.Del(w.Context(), w.key).Err())
		releasing := w.hold(u.lock)
		// "more" is also a word of the release script.
		w.ok(w.admin.Set(w.Context(), w.key, "more", ttl).Err())

		w.fails(releasing.Release(w.Context()), ErrLost)
		w.check(u.count(wire.ReleaseScript) == 1, "%d releases were sent", u.count(wire.ReleaseScript))
		w.check(w.lossAfter(renewing) <= ttl/3, "the first renewal has not noticed")
		w.fails(renewing.Release(w.Context()), ErrLost)
		synctest.Wait()
		w.check(w.value() == "more", "the key holds %q", w.value())
	})
}

func TestMaxHoldEndsTheLeaseAndLeavesTheKeyUntilTheRelease(t *testing.T) {
	everywhere(t, func(w *world) {
		u := w.userWith(w.options, Options{TTL: ttl, MaxHold: 2 * ttl})
		guard := w.hold(u.lock)
		w.check(w.lossAfter(guard) == 2*ttl, "the lease has not ended at MaxHold")
		w.mentions(guard.Err(), "its MaxHold of 1m0s")
		renewals := u.count(wire.RenewScript)
		time.Sleep(ttl / 2)
		w.check(u.count(wire.RenewScript) == renewals, "the renewals go on")
		w.check(w.value() != "", "the work had no time to stop")
		w.fails(guard.Release(w.Context()), ErrLost)
		w.isFree()
	})
}

func TestExtendOutlastsFailedRenewals(t *testing.T) {
	everywhere(t, func(w *world) {
		u := w.user()
		guard := w.hold(u.lock)
		w.ok(guard.Extend(w.Context(), 3*ttl))
		w.ok(guard.Extend(w.Context(), time.Second))
		w.check(w.admin.PTTL(w.Context(), w.key).Val() > 2*ttl, "the key is not extended")

		u.set(silence)
		began := time.Now()
		w.fails(guard.Extend(w.Context(), time.Hour), ErrUnavailable)
		w.fails(guard.Extend(w.deadline(time.Second), time.Hour), ErrUnavailable, context.DeadlineExceeded)
		w.lossAfter(guard)
		w.check(time.Since(began) == clock.Trusted(3*ttl), "the lease has lasted %v", time.Since(began))
		w.fails(guard.Extend(w.Context(), time.Hour), ErrLost)
	})
}

func TestAContextThatIsFirstAskedForAfterTheLossHasEnded(t *testing.T) {
	onOneServer(t, func(w *world) {
		guard := w.hold(w.user().lock)
		w.suspended.Add(int64(ttl))
		// The guard must record its loss before the context exists.
		w.fails(guard.Err(), ErrLost)
		ctx := guard.Context()
		w.fails(ctx.Err(), context.Canceled)
		w.fails(context.Cause(ctx), ErrLost)
		w.check(guard.Context() == ctx, "the guard has two contexts")
	})
}

func TestTheRetentionOfALongLeaseBeginsAtItsRelease(t *testing.T) {
	onOneServer(t, func(w *world) {
		lock := w.userWith(w.options, Options{TTL: 365 * 24 * time.Hour}).lock
		for _, kind := range []*Lock{lock, lock.Reader()} {
			w.ok(w.hold(kind).Release(w.Context()))
			left, err := w.admin.PTTL(w.Context(), lock.keys().Fence).Result()
			w.ok(err)
			w.check(left > wire.FenceRetention/2 && left < 2*wire.FenceRetention, "the fence key lasts for %v", left)
		}
	})
}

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
