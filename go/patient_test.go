package tenure

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"example.com/tenure/internal/overload"
)

func (w *world) patientEntries() int {
	return len(slices.DeleteFunc(w.entries(), func(entry string) bool { return !strings.HasPrefix(entry, "ffff") }))
}

// joinsAsPatient begins a wait at a held lock.
func (w *world) joinsAsPatient(ctx context.Context, lock *Lock) bool {
	before := w.patientEntries()
	w.wait(ctx, lock)
	return w.patientEntries() > before
}

func TestPatientCallersNeverOvertakeEachOtherInAnOverload(t *testing.T) {
	const hold, limit, warmUp, span = 50 * time.Millisecond, 300 * time.Millisecond, time.Second, 3 * time.Second
	withVirtualServerClock(t, func(w *world) {
		crowd := w.user()
		locks := []*Lock{crowd.lock, w.user().lock, crowd.lock}
		contexts := []context.Context{context.Background(), w.Context(), w.deadline(time.Hour), w.Context()}
		var jobs ledger
		together(2, func(i int) {
			if i == 0 {
				// The jobs count as grants of the crowd's client, and an overload lasts only while over two
				// thirds of its callers miss. At this rate, nine in ten do.
				arrivals(300, warmUp+span, func(int) { crowd.lock.Run(w.deadline(limit), workFor[*Guard](hold)) })
				return
			}
			time.Sleep(warmUp)
			arrivals(20, span, func(i int) {
				w.check(w.isMarkedOverloaded(), "the mark is missing at job %d", i)
				jobs.run(contexts[i%len(contexts)], locks[i%len(locks)], 0)
			})
		})
		w.wereServedInOrder(&jobs)
	})
}

func TestMorePatientCallersThanEntriesKeepTheirOrderInAnOverload(t *testing.T) {
	const jobCount, limit = maxEntries + 24, 100 * time.Millisecond
	const blocked = jobCount * time.Millisecond
	withVirtualServerClock(t, func(w *world) {
		u, other := w.user(), w.user()
		guard := w.hold(other.lock)
		time.AfterFunc(blocked, func() { guard.Release(w.Context()) })
		var jobs ledger
		together(2, func(i int) {
			if i == 0 {
				arrivals(400, 3*blocked, func(int) { u.lock.RunWithin(w.Context(), limit, workFor[*Guard](0)) })
				return
			}
			// The later ones arrive while entries become free.
			arrivals(1000, blocked+100*time.Millisecond, func(i int) {
				lock := u.lock
				if i > maxEntries && i%8 == 0 {
					lock = other.lock
				}
				jobs.run(w.Context(), lock, time.Millisecond)
			})
		})
		w.check(u.reports() > 0, "the lock was not overloaded")
		w.wereServedInOrder(&jobs)
	})
}

func TestTheFirstPatientCallerOfAnOverloadedCrowdHasAnEntry(t *testing.T) {
	withVirtualServerClock(t, func(w *world) {
		guard := w.hold(w.user().lock)
		u := w.user()
		w.markOverloaded(w.key, overload.MaxSpread)
		w.waitAll(w.deadline(time.Second), u.lock, 2*overload.Crowd)
		first := w.wait(w.Context(), u.lock)
		w.wait(w.Context(), u.lock)
		w.check(w.patientEntries() == 1, "%d patient callers have an entry", w.patientEntries())

		time.Sleep(time.Second)
		awaitIdle()
		w.ok(guard.Release(w.Context()))
		w.granted(first, 0)
	})
}

func TestAnInvisibleLimitIsRememberedForAMinute(t *testing.T) {
	misses := map[string]func(*world, user){
		"wait": func(w *world, u user) {
			guard := w.hold(u.lock)
			u.lock.Acquire(w.cancelledAfter(time.Second))
			w.ok(guard.Release(w.Context()))
		},
		"hold": func(w *world, u user) {
			guard := w.hold(u.lock)
			time.AfterFunc(time.Second/2, func() { guard.Release(w.Context()) })
			w.fails(u.lock.Run(w.cancelledAfter(time.Second), workFor[*Guard](ttl)), context.Canceled)
		},
	}
	for name, miss := range misses {
		t.Run(name, func(t *testing.T) {
			onOneServer(t, func(w *world) {
				u := w.user()
				miss(w, u)
				time.Sleep(overload.LongWait - time.Millisecond)
				w.hold(w.user().lock)
				// Another token begins with the same digits once in 65 536 times.
				w.waitAll(w.Context(), u.lock, 2)
				w.check(w.patientEntries() < 2, "it has not learnt")
				w.check(w.joinsAsPatient(context.Background(), u.lock), "a caller that cannot end is not patient")
				time.Sleep(time.Millisecond)
				w.check(w.joinsAsPatient(w.Context(), u.lock), "it has not forgotten")
			})
		})
	}
}

func TestAnEmptyLocalQueueEndsWithItsMemoryOrWithClose(t *testing.T) {
	ends := map[string]func(user){
		"memory": func(user) { time.Sleep(overload.LongWait) },
		"Close":  func(u user) { u.Close() },
	}
	for name, end := range ends {
		t.Run(name, func(t *testing.T) {
			onOneServer(t, func(w *world) {
				u := w.user()
				w.hold(w.user().lock)
				u.lock.Acquire(w.cancelledAfter(time.Millisecond))
				w.check(u.localQueues() == 1, "the local queue was not kept")
				end(u)
				awaitIdle()
				w.check(u.localQueues() == 0, "the local queue remains")
			})
		})
	}
}

func TestTimeoutsAtManyKeysLeaveOnlyTheLatestLocalQueues(t *testing.T) {
	onOneServer(t, func(w *world) {
		u := w.user()
		w.hold(w.user().lock)
		u.lock.Acquire(w.cancelledAfter(time.Millisecond))
		// Its local queue was idle first, but now has a user.
		w.wait(w.Context(), u.lock)

		for i := range maxIdleQueues + 10 {
			lock := u.Lock(w.key+":"+strconv.Itoa(i), Options{})
			u.queues.report(&release{lock: lock, hasTimedOut: true, wait: &endedWait{limit: overload.Unlimited}})
		}

		w.check(u.localQueues() == maxIdleQueues+1, "%d local queues are left", u.localQueues())
		time.Sleep(overload.LongWait)
		awaitIdle()
		w.check(u.localQueues() == 1, "%d local queues are left after a minute", u.localQueues())
	})
}

func (u user) localQueues() int {
	u.queues.mu.Lock()
	defer u.queues.mu.Unlock()
	return len(u.queues.byLock)
}
