package tenure

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

func TestAQuorumGrantsRenewsAndReportsALoss(t *testing.T) {
	onQuorum(t, 3, func(w *quorumWorld) {
		m := metered{metrics: &Metrics{}}
		lock := w.user(WithMetrics(m.metrics)).Lock(w.key, Options{TTL: ttl, Class: "stock"})
		guard := w.hold(w.user().lock)
		time.Sleep(3 * ttl)
		w.refused(lock, ErrBusy)
		waiter := w.wait(w.Context(), lock)
		time.Sleep(time.Second)
		w.ok(guard.Release(w.Context()))
		next := w.granted(waiter, 2*shortPoll)
		w.check(next.FencingToken() > guard.FencingToken(), "the fencing token has not grown")

		w.expire(0, 1)
		time.Sleep(ttl / 3)
		w.fails(context.Cause(next.Context()), ErrLost)
		w.hasKeyAt(2)
		w.fails(next.Release(w.Context()), ErrLost)
		w.isFree()
		found := m.counts("stock")
		w.check(found["acquired"] == 1 && found["refused busy"] == 1 && found["lost"] == 1, "counted %v", found)
	})
}

func TestAQuorumHasFixedLeasesAndLimitsOfHolds(t *testing.T) {
	onQuorum(t, 3, func(w *quorumWorld) {
		u := w.user()
		endsAfterAMinute := func(guard *Guard, reason string) {
			time.Sleep(55 * time.Second)
			w.ok(guard.Err())
			time.Sleep(5 * time.Second)
			w.mentions(guard.Release(w.Context()), reason)
			w.isFree()
		}
		outlastsTheTTL := func() {
			awaitIdle()
			for _, admin := range w.admins {
				w.check(admin.PTTL(w.Context(), w.key).Val() > ttl, "a key ends early")
			}
		}
		fixed := w.hold(u.Lock(w.key, Options{TTL: ttl, ManualRenewal: true, MaxTTL: time.Minute}))
		w.ok(fixed.Extend(w.Context(), time.Minute))
		outlastsTheTTL()
		endsAfterAMinute(fixed, "fixed lease")
		endsAfterAMinute(w.hold(u.Lock(w.key, Options{TTL: ttl, MaxHold: time.Minute})), "MaxHold")

		w.ok(w.hold(u.Lock(w.key, Options{TTL: ttl, MinHold: time.Hour, MaxTTL: time.Hour})).Release(w.Context()))
		outlastsTheTTL()
		w.refused(u.lock, ErrBusy)
	})
}

func TestAQuorumGrantsAWholeSetOrNothing(t *testing.T) {
	onQuorum(t, 3, func(w *quorumWorld) {
		set := w.user().LockAll([]string{w.key, w.key + ":b"}, Options{TTL: ttl})
		other := w.user().Lock(w.key+":b", Options{TTL: ttl})
		rival := w.hold(other)
		_, err := set.TryAcquire(w.Context())
		w.fails(err, ErrBusy)
		w.isFree()

		time.AfterFunc(time.Second, func() { rival.Release(w.Context()) })
		guard, err := set.Acquire(w.deadline(ttl))
		w.ok(err)
		w.refused(other, ErrBusy)
		w.ok(guard.Extend(w.Context(), ttl))
		w.hasKeyAt(0, 1, 2)
		w.ok(guard.Release(w.Context()))
		w.isFree()
	})
}

func TestAQuorumRefusesWhatItLacksBeforeAnyRequest(t *testing.T) {
	onQuorum(t, 3, func(w *quorumWorld) {
		ctx := w.Context()
		u := w.user()
		guard := w.hold(u.lock)
		set, err := u.LockAll([]string{"a", "b"}, Options{TTL: ttl}).TryAcquire(ctx)
		w.ok(err)
		rdb := redis.NewClient(&redis.Options{Addr: w.sockets[0], Dialer: u.to[0].dial, MaintNotificationsConfig: withoutLookup()})
		defer rdb.Close()
		before := u.requests()
		write := func(p redis.Pipeliner) { p.Set(ctx, "stock", 1, 0) }
		failure := func(_ any, err error) error { return err }
		for advice, refusals := range map[string][]error{
			"use the exclusive lock": {failure(u.lock.Reader().Acquire(ctx)), failure(u.lock.Permits(1, 2).TryAcquire(ctx))},
			"keep the guard":         {failure(guard.Detach(ctx)), failure(u.lock.Resume(ctx, w.value()))},
			"tenure status":          {failure(u.lock.Inspect(ctx))},
			"MaxTTL":                 {guard.Extend(ctx, time.Hour), failure(u.Lock("c", Options{MaxTTL: time.Second}).Acquire(ctx))},
			"at most MaxTTL":         {failure(u.Lock("d", Options{MinHold: time.Hour}).TryAcquire(ctx))},
			"use Fence": {
				guard.Data().Read(ctx, "GET", "stock").Err(), guard.Data().Commit(ctx, write),
				guard.Read(ctx, rdb, "GET", "stock").Err(), guard.Commit(ctx, rdb, write),
				set.Data().Commit(ctx, write), set.Commit(ctx, rdb, write),
			},
		} {
			for _, err := range refusals {
				w.fails(err, ErrInvalid)
				w.mentions(err, advice)
			}
		}
		w.check(u.requests() == before, "it has sent a request")
		w.ok(guard.Release(ctx))
	})
}

func TestFencingTokensIncreaseDespiteUnequalCounters(t *testing.T) {
	onQuorum(t, 3, func(w *quorumWorld) {
		last := w.admin.Time(w.Context()).Val().Add(10 * time.Minute).UnixMicro()
		w.ok(w.admin.Set(w.Context(), w.user().lock.fence, last, 0).Err())
		for _, absent := range []int{2, 0, 1} {
			u := w.user()
			u.to[absent].setDown(true)
			token := w.hold(u.lock).FencingToken()
			w.check(token > last, "the token %d follows %d", token, last)
			last = token
			// A release would make the counters equal too.
			w.expire(0, 1, 2)
		}
	})
}

func TestOneOfSimultaneousTriesWins(t *testing.T) {
	for servers := 3; servers <= 5; servers++ {
		for state, cause := range serverStates {
			t.Run(fmt.Sprint(servers, " with one ", state), func(t *testing.T) {
				onQuorum(t, servers, func(w *quorumWorld) {
					took := w.splitTheVote(3, time.Millisecond, cause)
					w.check(took < maxLimit, "the tries took %v", took)
				})
			})
		}
	}
}

func TestOneOfManyFarTriesWinsBesideAFrozenServer(t *testing.T) {
	onQuorum(t, 3, func(w *quorumWorld) {
		for range 5 {
			w.key += "+"
			w.splitTheVote(6, 100*time.Millisecond, serverStates["frozen"])
		}
	})
}

func TestBesideAStrayKeyTheThirdServerDecides(t *testing.T) {
	onQuorum(t, 3, func(w *quorumWorld) {
		w.ok(w.admin.Set(w.Context(), w.key, "theirs", time.Hour).Err())
		for _, state := range []string{"dead", "frozen"} {
			u := w.connectedUser()
			serverStates[state](u.to[2])
			err := w.refused(u.lock, ErrUnavailable)
			w.mentions(err, w.sockets[0]+": its key belongs to")
			w.mentions(err, w.sockets[2])
		}
		u := w.connectedUser()
		u.to[2].setLatency(50 * time.Millisecond)
		w.hold(u.lock)
	})
}

// splitTheVote lets each client be the first at some of the servers.
func (w *quorumWorld) splitTheVote(clients int, distance time.Duration, atLastServer func(*network)) (took time.Duration) {
	var users []quorumUser
	for i := range clients {
		u := w.connectedUser()
		users = append(users, u)
		for server, n := range u.to {
			if server%3 != i%3 {
				n.set(heldUpFor(distance / 2))
				n.setLatency(distance / 2)
			}
		}
		atLastServer(u.to[len(u.to)-1])
	}
	began := time.Now()
	winners := 0
	for _, err := range concurrently(len(users), func(i int) error {
		_, err := users[i].lock.TryAcquire(w.Context())
		return err
	}) {
		if err == nil {
			winners++
		} else {
			w.fails(err, ErrBusy)
		}
	}
	w.check(winners == 1, "%d have won", winners)
	return time.Since(began)
}
