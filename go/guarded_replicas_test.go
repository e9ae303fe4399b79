package tenure

// Guarded calls with replicas, in a migrating slot, and through hooks.

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/wire"
)

// holdWithReplica pretends that this many replicas acknowledge each write.
func (w *world) holdWithReplica(acknowledged *atomic.Int64, other func(string, command) any) (user, *Guard) {
	acknowledged.Store(1)
	w.pretend(func(address string, c command) any {
		if c[0] == "wait" {
			return fmt.Sprint(acknowledged.Load())
		}
		return other(address, c)
	})
	u := w.user()
	u.apply(WithReplicas(1))
	return u, w.hold(u.lock)
}

func nothingElse(string, command) any { return nil }

func TestACommitSucceedsOnlyOnceTheReplicasHaveIt(t *testing.T) {
	everywhere(t, func(w *world) {
		var acknowledged atomic.Int64
		s := w.shop()
		_, guard := w.holdWithReplica(&acknowledged, nothingElse)
		w.ok(s.sell(w.Context(), guard))

		acknowledged.Store(0)
		err := s.sell(w.Context(), guard)
		w.fails(err, ErrUnavailable)
		w.mentions(err, "may have been applied")
		w.mentions(err, "0 of 1 replicas")
		failing := guard.Commit(w.Context(), s.rdb, func(p redis.Pipeliner) { p.LPush(w.Context(), s.stock, 1) })
		w.fails(failing, ErrUnavailable)
		s.has(8)
		w.ok(guard.Err())
	})
}

func TestWithoutReplicasACommitIsOneRequest(t *testing.T) {
	onOneServer(t, func(w *world) {
		s, u := w.shop(), w.user()
		w.ok(s.sell(w.Context(), w.hold(u.lock)))
		w.check(u.count(wire.TouchReceiptScript) == 0, "the receipt was touched")
	})
}

func TestACommitThatThePrimaryLacksIsUnknownAlthoughTheLeaseGoesOn(t *testing.T) {
	onOneServer(t, func(w *world) {
		s := w.shop()
		// The user's client is at a former primary.
		_, guard := w.holdWithReplica(new(atomic.Int64), answering("evalsha "+wire.GuardedScript.Hash, ""))
		err := s.sell(w.Context(), guard)
		w.fails(err, ErrUnavailable)
		w.mentions(err, "primary does not have it")
		w.ok(guard.Extend(w.Context(), ttl))
	})
}

func TestTheTouchOfAReceiptFollowsNoRedirection(t *testing.T) {
	for _, redirection := range []string{"ASK", "MOVED"} {
		runWorld(t, cluster(), func(w *world) {
			s := w.shop()
			u, guard := w.holdWithReplica(new(atomic.Int64), func(address string, c command) any {
				if c.calls(wire.TouchReceiptScript) {
					return wire.Refusal(redirection + " 1 " + address)
				}
				return nil
			})
			err := s.sell(w.Context(), guard)
			w.fails(err, ErrUnavailable)
			w.mentions(err, "has migrated")
			w.check(u.count(wire.TouchReceiptScript) == 1, "it has followed %s", redirection)
		})
	}
}

func TestACommitIsRepeatedDuringAMigrationAndThenNamesIt(t *testing.T) {
	onOneServer(t, func(w *world) {
		s, guard := w.shop(), w.hold(w.user().lock)
		var refusals atomic.Int64
		w.pretend(func(_ string, c command) any {
			if c.calls(wire.GuardedScript) && refusals.Add(-1) >= 0 {
				return wire.Refusal("TRYAGAIN Multiple keys request during rehashing of slot")
			}
			return nil
		})
		// More than go-redis retries.
		refusals.Store(10)
		w.ok(s.sell(w.Context(), guard))
		refusals.Store(1_000_000)
		err := s.sell(w.Context(), guard)
		w.fails(err, ErrUnavailable)
		w.mentions(err, "slot migrates")
		s.has(9)
	})
}

func TestACommitHasAtMostTenThousandCommands(t *testing.T) {
	onOneServer(t, func(w *world) {
		s, guard := w.shop(), w.hold(w.user().lock)
		err := guard.Commit(w.Context(), s.rdb, func(p redis.Pipeliner) {
			for range 10_001 {
				p.Decr(w.Context(), s.stock)
			}
		})
		w.fails(err, ErrInvalid)
		w.mentions(err, "the limit is 10000")
		w.check(s.count(wire.GuardedScript) == 0, "it was sent")
	})
}

// wrappingErrors is a hook, as for tracing.
type wrappingErrors struct{}

func (wrappingErrors) DialHook(next redis.DialHook) redis.DialHook { return next }

func (wrappingErrors) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (wrappingErrors) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if err := next(ctx, cmd); err != nil {
			return fmt.Errorf("traced %s: %w", cmd.Name(), err)
		}
		return nil
	}
}

func TestAHookThatWrapsErrorsChangesNoOutcome(t *testing.T) {
	onOneServer(t, func(w *world) {
		s, guard := w.shop(), w.hold(w.user().lock)
		// The connection is open before the hook can wrap the errors of its handshake.
		w.ok(s.rdb.Ping(w.Context()).Err())
		s.rdb.AddHook(wrappingErrors{})
		missing := guard.Read(w.Context(), s.rdb, "GET", s.stock+":none").Err()
		w.check(missing == redis.Nil, "a missing value gives %v", missing)
		w.fails(guard.Read(w.Context(), s.rdb, "KEYS", s.stock).Err(), ErrInvalid)
		w.expire(w.key)
		w.fails(s.sell(w.Context(), guard), ErrLost, ErrRefused)
	})
}
