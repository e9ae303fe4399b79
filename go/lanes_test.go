package tenure

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/tenure/internal/task"
	"example.com/tenure/internal/transport"
	"example.com/tenure/internal/wire"
)

// together makes the requests of all tasks wait for the only connection, and so share a pipeline.
func (w *world) together(u user, count int, work func(int)) {
	gate := make(chan struct{})
	u.set(first(wire.AcquireScript, func(command) verdict {
		<-gate
		return pass
	}))
	w.wait(w.Context(), u.Lock(w.key+randomHex(8), Options{TTL: ttl}))
	var tasks task.Group
	for i := range count {
		tasks.Start(func() { work(i) })
	}
	awaitIdle()
	close(gate)
	tasks.ShutAndWait()
}

func (w *world) userWithConnections(count int) user {
	server := w.options
	server.MaxActiveConns = count
	return w.userWith(server, Options{TTL: ttl})
}

func (w *world) numbered(u user, i int) *Lock {
	return u.Lock(fmt.Sprint(w.key, ":", i), Options{TTL: ttl})
}

func TestStuckAttemptsDelayNoRenewalAndNoRelease(t *testing.T) {
	for limit, wanted := range map[int]int{0: transport.MaxPipelines + 1, 3: 2} {
		onOneServer(t, func(w *world) {
			u := w.userWithConnections(limit)
			guard := w.hold(u.lock)
			u.set(each(wire.AcquireScript, silence))
			for i := range 50 {
				w.wait(w.Context(), w.numbered(u, i))
			}
			began := time.Now()
			w.ok(guard.Extend(w.Context(), ttl))
			w.ok(guard.Release(w.Context()))
			w.check(time.Since(began) == 0, "they have waited for %v", time.Since(began))
			w.check(len(u.relays()) == wanted, "it has %d connections", len(u.relays()))
		})
	}
}

func TestAQueuedAttemptWhoseCallerHasLeftIsNeverSent(t *testing.T) {
	onOneServer(t, func(w *world) {
		u := w.userWithConnections(1)
		u.set(first(wire.AcquireScript, func(command) verdict {
			time.Sleep(time.Second)
			return pass
		}))
		ahead := w.wait(w.Context(), w.numbered(u, 0))
		_, err := u.lock.TryAcquire(w.deadline(time.Millisecond))
		w.fails(err, ErrUnavailable, context.DeadlineExceeded)
		w.granted(ahead, time.Second)
		awaitIdle()
		w.check(u.countNamed("evalsha") == 1, "it has sent %d scripts", u.countNamed("evalsha"))
	})
}

func TestEachMemberOfABatchGetsItsOwnAnswer(t *testing.T) {
	onOneServer(t, func(w *world) {
		u := w.userWithConnections(1)
		guards := make([]*Guard, 100)
		errs := make([]error, 100)
		onlyFails := func(odd int, kind error) {
			w.Helper()
			w.fails(errs[odd], kind)
			errs[odd] = nil
			w.ok(errors.Join(errs...))
		}
		other := w.hold(w.numbered(w.user(), 7))
		w.together(u, 100, func(i int) { guards[i], errs[i] = w.numbered(u, i).TryAcquire(w.Context()) })
		onlyFails(7, ErrBusy)
		guards[7] = other

		w.ok(w.admin.Del(w.Context(), guards[99].lock.key).Err())
		w.together(u, 100, func(i int) { errs[i] = guards[i].Extend(w.Context(), ttl) })
		onlyFails(99, ErrLost)

		w.ok(w.admin.Del(w.Context(), guards[30].lock.key).Err())
		w.together(u, 99, func(i int) { errs[i] = guards[i].Release(w.Context()) })
		onlyFails(30, ErrLost)
		left := w.admin.Keys(w.Context(), w.key+":*").Val()
		w.check(len(left) == 0, "%q remain", left)
		w.check(u.countNamed("evalsha") < 15, "it has sent %d scripts", u.countNamed("evalsha"))
		w.check(len(u.relays()) == 1, "it has %d connections", len(u.relays()))
	})
}

func TestBatchesNeedASingleServerOnEachConnection(t *testing.T) {
	onOneServer(t, func(w *world) {
		batches := func(u user) bool {
			u.cut()
			w.ok(w.hold(u.lock).Release(w.Context()))
			before := u.count(wire.AcquireBatchScript)
			errs := make([]error, 5)
			w.together(u, 5, func(i int) { _, errs[i] = u.Lock(w.key+randomHex(6), Options{}).TryAcquire(w.Context()) })
			w.ok(errors.Join(errs...))
			return u.count(wire.AcquireBatchScript) > before
		}
		u := w.userWithConnections(1)
		for _, lacking := range []string{"client tracking", "hello"} {
			w.check(batches(u), "a single server gets no batch")
			w.pretend(answering(lacking, wire.Refusal("ERR unsupported command")))
			w.check(!batches(u), "a server without %s gets a batch", lacking)
			w.pretend(nil)
		}
		w.pretend(answering("evalsha "+wire.AcquireBatchScript.Hash, wire.Refusal("CROSSSLOT")))
		w.check(batches(u), "no batch was refused")
		u = w.userWithConnections(1)
		u.apply(WithoutBatches())
		w.check(!batches(u), "the option has no effect")
	})
}

func TestATryAndAReleaseOutlastClosedIdleConnections(t *testing.T) {
	everywhere(t, func(w *world) {
		u := w.user()
		guard := w.hold(u.lock)
		// As with TLS, go-redis cannot see that a pipe is closed.
		u.cut()
		w.ok(guard.Release(w.Context()))
		u.cut()
		w.hold(u.lock)
	})
}

func TestOneSilentConnectionDiscardsAllIdleOnes(t *testing.T) {
	onOneServer(t, func(w *world) {
		u := w.user()
		u.set(each(wire.AcquireScript, func(command) verdict {
			time.Sleep(time.Millisecond)
			return pass
		}))
		for i := range transport.MaxPipelines {
			w.wait(w.Context(), w.numbered(u, i))
		}
		guard := w.hold(u.lock)
		old := len(u.relays())
		u.set(func(command) verdict {
			if len(u.relays()) == old {
				return swallow
			}
			return pass
		})
		w.ok(guard.Release(w.Context()))
	})
}

func TestTheFirstCopyOfARepeatedTryTakesNothingAfterTheRelease(t *testing.T) {
	everywhere(t, func(w *world) {
		u := w.user()
		w.ok(w.hold(u.lock).Release(w.Context()))
		arrival := w.deadline(10 * time.Second)
		u.set(first(wire.AcquireScript, func(command) verdict {
			<-arrival.Done()
			return pass
		}))
		w.ok(w.hold(u.lock).Release(w.Context()))
		<-arrival.Done()
		w.isFree()
	})
}

func TestARequestIsRepeatedOnANewConnectionAfterReadOnly(t *testing.T) {
	onOneServer(t, func(w *world) {
		u := w.user()
		guard := w.hold(u.lock)
		var once sync.Once
		w.pretend(func(string, command) (reply any) {
			once.Do(func() { reply = wire.Refusal("READONLY You can't write against a read only replica.") })
			return reply
		})
		w.ok(guard.Release(w.Context()))
		w.check(len(u.relays()) == 2, "it has used %d connections", len(u.relays()))
	})
}

func TestAWritableReplicaNeitherRenewsNorGrants(t *testing.T) {
	onOneServer(t, func(w *world) {
		u := w.user()
		guard := w.hold(u.lock)
		w.pretend(answering("hello", []any{"mode", "standalone", "role", "replica"}))
		w.fails(guard.Extend(w.Context(), ttl), ErrUnavailable)
		_, err := w.numbered(u, 0).TryAcquire(w.Context())
		w.mentions(err, "is a replica")
		w.pretend(nil)
	})
}

func TestRefusedFeaturesAreTriedAgain(t *testing.T) {
	onOneServer(t, func(w *world) {
		login := w.account("+@all ~* resetchannels -evalsha")
		u := w.userWith(login, Options{TTL: ttl})
		guard := w.hold(w.user().lock)
		waiter := w.wait(w.Context(), u.lock)
		time.Sleep(time.Second)
		w.ok(w.admin.ACLSetUser(w.Context(), login.Username, "allchannels", "+evalsha").Err())
		time.Sleep(time.Second)
		w.ok(guard.Release(w.Context()))
		guard = w.granted(waiter, 0)
		time.Sleep(transport.RefusedPause)
		texts := u.countNamed("eval")
		w.ok(guard.Release(w.Context()))
		w.check(u.countNamed("eval") == texts, "it still sends whole scripts")
	})
}

func TestOnlyWhatTheReplicasHaveCounts(t *testing.T) {
	everywhere(t, func(w *world) {
		var acknowledged atomic.Int64
		w.pretend(func(address string, c command) any {
			return answering("wait 2", fmt.Sprint(acknowledged.Load()))(address, c)
		})
		u := w.user()
		u.apply(WithReplicas(2))
		_, err := u.lock.TryAcquire(w.Context())
		w.fails(err, ErrUnavailable)
		w.mentions(err, "0 of 2 replicas")
		w.isFree()

		acknowledged.Store(2)
		guard := w.hold(u.lock)
		w.ok(guard.Extend(w.Context(), ttl))
		acknowledged.Store(1)
		w.fails(guard.Extend(w.Context(), ttl), ErrUnavailable)
		w.ok(w.admin.Del(w.Context(), w.key).Err())
		w.fails(guard.Extend(w.Context(), ttl), ErrLost)
	})
}

func TestRenewalsAndReleasesShareTheOpenConnectionAtTheClientLimit(t *testing.T) {
	onOneServer(t, func(w *world) {
		const shortTTL = 5 * time.Second
		u := w.user()
		guard := w.hold(u.Lock(w.key, Options{TTL: shortTTL}))
		w.pretend(func(_ string, c command) any {
			if c[0] == "hello" && u.connections.Load() > 1 {
				return wire.Refusal("ERR max number of clients reached")
			}
			return nil
		})
		u.setLatency(50 * time.Millisecond)
		// These attempts keep the only connection in use.
		crowding, stop := context.WithCancel(w.Context())
		attempts := inBackground(func() error {
			for crowding.Err() == nil {
				u.lock.TryAcquire(crowding)
			}
			return nil
		})
		defer func() { <-attempts }()
		defer stop()

		time.Sleep(2 * shortTTL)
		w.ok(guard.Release(w.Context()))
	})
}
