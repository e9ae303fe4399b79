package tenure

import (
	"context"
	"testing"
	"time"

	"example.com/tenure/internal/wire"
)

func TestAServerThatIsGoneOrSilentIsNeverBusyOrReleased(t *testing.T) {
	outages := map[string]func(user){
		"gone":   func(u user) { u.setDown(true) },
		"silent": func(u user) { u.set(silence) },
	}
	for name, begin := range outages {
		t.Run(name, func(t *testing.T) {
			everywhere(t, func(w *world) {
				u := w.user()
				guard := w.hold(u.lock)
				waiter := w.wait(w.deadline(500*time.Millisecond), u.lock)
				begin(u)
				w.fails((<-waiter).err, ErrUnavailable, context.DeadlineExceeded)
				_, err := u.lock.TryAcquire(w.Context())
				w.fails(err, ErrUnavailable)
				_, err = u.lock.Acquire(w.deadline(5 * time.Second))
				w.fails(err, ErrUnavailable, context.DeadlineExceeded)
				w.fails(guard.Release(w.Context()), ErrUnavailable)
				w.mentions(w.logged(), `level=WARN msg="tenure: a release was not answered"`)

				u.set(nil)
				u.setDown(false)
				time.Sleep(10 * time.Second)
				w.isFree()
			})
		})
	}
}

func TestAWrongAddressFailsAtOnceAndLeavesNothingToUndo(t *testing.T) {
	everywhere(t, func(w *world) {
		u := w.user()
		u.setDown(true)
		_, err := u.lock.Acquire(w.Context())
		w.fails(err, ErrUnavailable)
		w.mentions(err, "refuses the connection")
		w.ok(u.Close())
	})
}

func TestAWaitOutlastsAnOutage(t *testing.T) {
	everywhere(t, func(w *world) {
		guard := w.hold(w.user().lock)
		u := w.user()
		waiter := w.wait(w.Context(), u.lock)
		u.setDown(true)
		time.Sleep(5 * time.Second)
		w.ok(guard.Release(w.Context()))
		u.setDown(false)
		w.granted(waiter, 2*time.Second)
	})
}

func TestAnAttemptWhoseRepliesAreLostIsRepeatedOnceAndUndone(t *testing.T) {
	everywhere(t, func(w *world) {
		u := w.user()
		u.set(each(wire.AcquireScript, always(loseReply)))
		_, err := u.lock.TryAcquire(w.Context())
		w.fails(err, ErrUnavailable)
		w.check(u.count(wire.AcquireScript) == 2, "the script was sent %d times", u.count(wire.AcquireScript))
		w.check(w.admin.Exists(w.Context(), u.lock.fence).Val() == 1, "the server has granted nothing")
		w.isFree()
	})
}

func TestAnAttemptThatArrivesAfterItsUndoTakesNothing(t *testing.T) {
	for name, timeout := range map[string]time.Duration{"cancelled": time.Second, "timed out": time.Hour} {
		t.Run(name, func(t *testing.T) {
			everywhere(t, func(w *world) {
				u := w.user()
				arrival := w.deadline(10 * time.Second)
				u.set(first(wire.AcquireScript, func(command) verdict {
					<-arrival.Done()
					return pass
				}))
				_, err := u.lock.TryAcquire(w.deadline(timeout))
				w.mentions(err, ErrUnavailable.Error())
				w.check(u.count(wire.ReleaseScript) == 1, "the attempt was not undone")
				<-arrival.Done()
				w.isFree()
			})
		})
	}
}

func TestAnAttemptThatArrivesAfterTheReleaseTakesNothing(t *testing.T) {
	everywhere(t, func(w *world) {
		u := w.user()
		arrival := w.deadline(10 * time.Second)
		u.set(first(wire.AcquireScript, func(command) verdict {
			<-arrival.Done()
			return pass
		}))
		guard, err := u.lock.Acquire(w.deadline(5 * time.Second))
		w.ok(err)
		w.ok(guard.Release(w.Context()))
		<-arrival.Done()
		w.isFree()
	})
}

func TestAReleaseWhoseReplyIsLostIsNoLossAndSparesTheNextHolder(t *testing.T) {
	everywhere(t, func(w *world) {
		u := w.user()
		guard := w.hold(u.lock)
		waiter := w.wait(w.Context(), w.user().lock)
		u.set(first(wire.ReleaseScript, always(loseReply)))
		// The second copy finds the next holder.
		w.ok(guard.Release(w.Context()))
		next := w.granted(waiter, 0)
		w.ok(u.Close())
		w.ok(next.Release(w.Context()))
	})
}

func TestAGrantThatComesTooLateIsNoLease(t *testing.T) {
	onOneServer(t, func(w *world) {
		u := w.user()
		u.set(first(wire.AcquireScript, func(command) verdict {
			w.suspended.Add(int64(ttl))
			return pass
		}))
		_, err := u.lock.TryAcquire(w.Context())
		w.fails(err, ErrUnavailable)
		w.isFree()
	})
}

func TestAServerThatForgetsTheScriptsGetsThemAgain(t *testing.T) {
	everywhere(t, func(w *world) {
		u := w.user()
		w.ok(w.admin.ScriptFlush(w.Context()).Err())
		guard := w.hold(u.lock)
		w.ok(guard.Extend(w.Context(), ttl))
		w.ok(guard.Release(w.Context()))
		awaitIdle()
		w.check(u.count(wire.AcquireScript) == 2, "the hash and the text make %d commands", u.count(wire.AcquireScript))
		w.hold(u.lock)
		w.check(u.count(wire.AcquireScript) == 3, "the text was sent again")
	})
}
