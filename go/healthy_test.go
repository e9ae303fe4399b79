package tenure

// A lock is healthy if the arrival order serves all callers that stay. No call may fail there, or be passed.

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// ledger has the calls that must be served in the order of their arrival.
type ledger struct {
	mu       sync.Mutex
	arrivals []time.Time
	failures atomic.Int64
}

func (l *ledger) run(ctx context.Context, lock *Lock, hold time.Duration) {
	began := time.Now()
	err := lock.Run(ctx, func(ctx context.Context, guard *Guard) error {
		l.mu.Lock()
		l.arrivals = append(l.arrivals, began)
		l.mu.Unlock()
		return workFor[*Guard](hold)(ctx, guard)
	})
	if err != nil {
		l.failures.Add(1)
	}
}

func (w *world) wereServedInOrder(l *ledger) {
	w.Helper()
	w.check(l.failures.Load() == 0, "%d calls have failed, and %d were served", l.failures.Load(), len(l.arrivals))
	w.check(len(l.arrivals) > 0, "no call was served")
	w.check(slices.IsSortedFunc(l.arrivals, time.Time.Compare), "the order is not that of arrival")
}

// cancelledAfter shows no deadline.
func (w *world) cancelledAfter(span time.Duration) context.Context {
	ctx, cancel := context.WithCancel(w.Context())
	timer := time.AfterFunc(span, cancel)
	w.Cleanup(func() { timer.Stop() })
	return ctx
}

// These workers wait and work for 80 % of their limit.
const (
	busyWorkers = 16
	busyHold    = 20 * time.Millisecond
	busyLimit   = 400 * time.Millisecond
)

// keepBusy has each worker make one call after another, for this long.
func (w *world) keepBusy(workers int, span time.Duration, call func(lock *Lock)) {
	users := []user{w.user(), w.user()}
	end := time.Now().Add(span)
	together(workers, func(i int) {
		time.Sleep(time.Duration(i) * time.Millisecond)
		for time.Now().Before(end) {
			call(users[i%2].lock)
		}
	})
}

func TestCancelledCallsFailNoOthers(t *testing.T) {
	withVirtualServerClock(t, func(w *world) {
		var others ledger
		var calls atomic.Int64
		w.keepBusy(busyWorkers, 6*busyLimit, func(lock *Lock) {
			if calls.Add(1)%4 == 0 {
				lock.RunWithin(w.cancelledAfter(busyLimit/2+time.Millisecond/3), busyLimit, workFor[*Guard](0))
				return
			}
			others.run(w.deadline(busyLimit), lock, busyHold)
		})
		w.wereServedInOrder(&others)
	})
}

func TestProbesThatTimeOutFailNoOthers(t *testing.T) {
	const span = 6 * busyLimit
	withVirtualServerClock(t, func(w *world) {
		var others ledger
		together(3, func(i int) {
			if i == 0 {
				w.keepBusy(busyWorkers, span, func(lock *Lock) { others.run(w.deadline(busyLimit), lock, busyHold) })
				return
			}
			probe := w.user().lock
			arrivals(6, span, func(int) { probe.RunWithin(w.Context(), busyLimit/2, workFor[*Guard](0)) })
		})
		w.wereServedInOrder(&others)
	})
}

func TestWaitersThatLeaveBehindALongHolderChangeNoOrder(t *testing.T) {
	const stay, span = time.Second, 3 * time.Second
	leavers := map[string]func(*world){
		"monitors": func(w *world) {
			monitor := w.user().lock
			arrivals(5, span-stay, func(int) { monitor.Acquire(w.deadline(stay)) })
		},
		"shutdown": func(w *world) { w.waitAll(w.cancelledAfter(stay), w.user().lock, 30) },
		"restarting candidates": func(w *world) {
			arrivals(8, span-stay, func(int) {
				candidate := w.user()
				candidate.lock.Acquire(w.cancelledAfter(stay))
				w.ok(candidate.Close())
			})
		},
	}
	limits := map[string]time.Duration{"short": time.Minute, "patient": time.Hour}
	for name, leave := range leavers {
		for kind, limit := range limits {
			t.Run(name+"/"+kind, func(t *testing.T) {
				withVirtualServerClock(t, func(w *world) {
					users := []user{w.user(), w.user()}
					guard := w.hold(users[0].lock)
					time.AfterFunc(span, func() { guard.Release(w.Context()) })
					var jobs ledger
					together(2, func(i int) {
						if i == 0 {
							leave(w)
							return
						}
						arrivals(10, span, func(i int) { jobs.run(w.deadline(limit), users[i%2].lock, 0) })
					})
					w.wereServedInOrder(&jobs)
				})
			})
		}
	}
}

func TestNoCallFailsSoonAfterAStall(t *testing.T) {
	// With many workers and little spare time, the draws cause timeouts of their own.
	const workers, hold, limit = 45, 10 * time.Millisecond, 500 * time.Millisecond
	// The draws end two waits after the last wasted grant, and those who have drawn leave within another.
	const stall, recovery = 2 * limit, 6 * limit
	withVirtualServerClock(t, func(w *world) {
		guard := w.hold(w.user().lock)
		time.AfterFunc(stall, func() { guard.Release(w.Context()) })
		calm := time.Now().Add(stall + recovery)
		var early, late ledger
		w.keepBusy(workers, stall+recovery+2*limit, func(lock *Lock) {
			calls := &late
			if time.Now().Before(calm) {
				calls = &early
			}
			calls.run(w.deadline(limit), lock, hold)
		})
		w.check(early.failures.Load() >= workers, "the stall has failed only %d calls", early.failures.Load())
		w.wereServedInOrder(&late)
	})
}
