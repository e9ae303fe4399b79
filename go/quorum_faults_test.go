package tenure

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
	"weak"

	"example.com/tenure/internal/wire"
)

func TestAnEmptyRestartBesideAMissedGrantGivesNoSecondHolder(t *testing.T) {
	onQuorum(t, 3, func(w *quorumWorld) {
		w.useVirtualServerClock()
		u := w.user()
		u.to[2].setDown(true)
		guard := w.hold(u.lock)
		w.wipe(1)
		rival := w.user()
		for guard.Err() == nil {
			w.mentions(w.refused(rival.lock, ErrUnavailable), w.sockets[1]+": it is new")
			time.Sleep(ttl / 5)
		}
		w.granted(w.wait(w.Context(), rival.lock), ttl)
	})
}

func TestAClosedServerThatHasTheKeyRenewsNoLease(t *testing.T) {
	onQuorum(t, 3, func(w *quorumWorld) {
		u := w.user()
		guard := w.hold(u.lock)
		w.hasKeyAt(0, 1, 2)
		u.to[2].setDown(true)
		w.ok(guard.Extend(w.Context(), ttl))

		w.ok(w.admins[1].Del(w.Context(), wire.MarkerKey).Err())

		err := guard.Extend(w.Context(), ttl)
		w.fails(err, ErrUnavailable)
		w.mentions(err, w.sockets[1]+": it is new")
	})
}

func TestALeaseSurvivesServersThatFailInTurn(t *testing.T) {
	onQuorum(t, 3, func(w *quorumWorld) {
		w.useVirtualServerClock()
		u := w.user()
		guard := w.hold(u.lock)
		for server, n := range u.to {
			n.setDown(true)
			w.wipe(server)
			time.Sleep(ttl)
			n.setDown(false)
			time.Sleep(ttl/3 + defaultMaxTTL + time.Second)
			w.ok(guard.Err())
			w.hasKeyAt(0, 1, 2)
		}
		w.ok(guard.Release(w.Context()))
		w.isFree()
	})
}

func TestARepairedKeyCountsOnlyAfterAMajorityHasConfirmedTheLease(t *testing.T) {
	onQuorum(t, 3, func(w *quorumWorld) {
		u := w.user()
		guard := w.hold(u.lock)
		w.expire(2)
		u.to[2].set(first(wire.CheckedAcquire, heldUpFor(10*time.Millisecond)))
		w.ok(guard.Extend(w.Context(), ttl))
		w.expire(1)
		w.ok(w.hold(w.user().lock).Release(w.Context()))
		time.Sleep(time.Second)
		w.hasKeyAt(0, 2)
		w.fails(guard.Extend(w.Context(), ttl), ErrLost)
	})
}

func TestALateGrantCountsOnlyAfterAMajorityHasConfirmedTheLease(t *testing.T) {
	// A grant is late after a twentieth of the TTL, which is 800 ms.
	const shortTTL, delay = 16 * time.Second, 900 * time.Millisecond
	onQuorum(t, 3, func(w *quorumWorld) {
		u := w.connectedUser()
		u.to[2].set(first(wire.CheckedAcquire, heldUpFor(delay)))
		guard := w.hold(u.Lock(w.key, Options{TTL: shortTTL}))
		w.expire(1)
		w.ok(w.hold(w.user().lock).Release(w.Context()))
		time.Sleep(2 * delay)
		w.hasKeyAt(0, 2)
		w.fails(guard.Extend(w.Context(), shortTTL), ErrLost)
	})
}

func TestRepairsDoNotProlongAnAbandonedLease(t *testing.T) {
	onQuorum(t, 5, func(w *quorumWorld) {
		for _, admin := range w.admins[3:] {
			w.ok(admin.Set(w.Context(), w.key, "theirs", time.Hour).Err())
		}
		u := w.user()
		w.hold(u.Lock(w.key, Options{TTL: time.Hour, ManualRenewal: true}))
		time.Sleep(30 * time.Minute)
		w.expire(3)
		time.Sleep(40 * time.Minute)
		left := w.admins[3].PTTL(w.Context(), w.key).Val()
		w.check(left > 0 && left <= 30*time.Minute, "the repaired key got %v", left)

		before := u.requests()
		time.Sleep(time.Hour)
		w.check(u.requests() == before, "the repairs go on")
	})
}

func TestALateGrantOrRepairDoesNotOutliveTheRelease(t *testing.T) {
	// The request is answered, is sent again, or outlasts its time limit.
	for _, delay := range []time.Duration{maxLimit / 20, maxLimit * 9 / 10, 5 * maxLimit} {
		for _, late := range []string{"grant", "repair"} {
			t.Run(fmt.Sprint(late, " after ", delay), func(t *testing.T) {
				onQuorum(t, 3, func(w *quorumWorld) {
					u := w.connectedUser()
					lateness := first(wire.CheckedAcquire, heldUpFor(delay))
					if late == "grant" {
						u.to[2].set(lateness)
					}
					guard := w.hold(u.lock)
					w.expire(2)
					u.to[2].set(lateness)
					w.ok(guard.Extend(w.Context(), ttl))
					w.hasKeyAt(0, 1)
					w.ok(guard.Release(w.Context()))
					time.Sleep(delay + time.Second)
					w.isFree()
				})
			})
		}
	}
}

func TestAFailedMinorityDelaysNoCallAndFillsNoMemory(t *testing.T) {
	for _, state := range []string{"dead", "frozen"} {
		t.Run(state, func(t *testing.T) {
			onQuorum(t, 3, func(w *quorumWorld) {
				u := w.connectedUser()
				serverStates[state](u.to[0])
				// Whatever remains of a call refers to the values of its context.
				type value [64]byte
				var values []weak.Pointer[value]
				for range 200 {
					own := new(value)
					values = append(values, weak.Make(own))
					began := time.Now()
					guard, err := u.lock.Acquire(context.WithValue(w.Context(), w, own))
					w.ok(err)
					w.refused(u.lock, ErrBusy)
					w.ok(guard.Extend(w.Context(), ttl))
					w.ok(guard.Release(w.Context()))
					w.check(time.Since(began) == 0, "the calls took %v", time.Since(began))
					time.Sleep(100 * time.Millisecond)
				}
				runtime.GC()
				kept := slices.DeleteFunc(values[:100], func(p weak.Pointer[value]) bool { return p.Value() == nil })
				w.check(len(kept) <= 20, "%d of the first 100 calls are still in memory", len(kept))

				u.to[0].set(nil)
				u.to[0].setDown(false)
				time.Sleep(2 * maxLimit)
				w.hold(u.lock)
				w.hasKeyAt(0, 1, 2)
			})
		})
	}
}

func TestAnIdleClientForgetsWhichServerWasDown(t *testing.T) {
	onQuorum(t, 3, func(w *quorumWorld) {
		u := w.user()
		u.to[0].setDown(true)
		w.ok(u.Ping(w.Context()))
		time.Sleep(time.Minute)
		u.to[0].setDown(false)
		u.to[0].setLatency(time.Millisecond)
		u.to[1].set(silence)
		for _, err := range concurrently(3, func(job int) error {
			_, err := u.Lock(fmt.Sprint(w.key, job), Options{TTL: ttl}).TryAcquire(w.Context())
			return err
		}) {
			w.ok(err)
		}
	})
}

func TestCancellationAndCloseLeaveNoKeyAtAQuorum(t *testing.T) {
	onQuorum(t, 5, func(w *quorumWorld) {
		u := w.connectedUser()
		for _, n := range u.to[1:] {
			n.set(each(wire.CheckedAcquire, heldUpFor(50*time.Millisecond)))
		}
		u.to[4].set(silence)
		_, err := u.lock.Acquire(w.deadline(10 * time.Millisecond))
		w.fails(err, ErrUnavailable, context.DeadlineExceeded)
		w.isFree()

		guard := w.hold(u.lock)
		waiter := w.wait(w.Context(), u.lock)
		// The majority has answered long before this server.
		u.to[3].set(heldUpFor(20 * time.Millisecond))
		w.ok(u.Close())
		w.fails((<-waiter).err, ErrClosed)
		w.fails(guard.Err(), ErrLost)
		w.isFree()
		stacks := make([]byte, 1<<20)
		stacks = stacks[:runtime.Stack(stacks, true)]
		w.check(!strings.Contains(string(stacks), "tenure/internal/quorum"), "a goroutine remains:\n%s", stacks)
	})
}
