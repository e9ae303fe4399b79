// The behaviour that users of the release 4e649d77 rely on in Go, for each name in api.go.
// `cargo xtask compat` runs it against today's modules; do not edit.

package frozen

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"example.com/tenure"
	"github.com/redis/go-redis/v9"
)

func TestOpenURL(t *testing.T) {
	w := newWorld(t)
	url := "redis://" + w.redis.Options().Addr
	w.held(w.opened(tenure.OpenURL(url+"/1?batch=no")).Lock(w.key, tenure.Options{}).Acquire(w.ctx))
	w.equal(w.ttl(w.key), absent)
	w.held(w.opened(tenure.OpenURL(url)).Lock(w.key, tenure.Options{}).Acquire(w.ctx))
	w.equal(w.ttl(w.key), 10*time.Second)

	_, err := tenure.OpenURL(url + "?unknown=1")
	w.errorIs(err, tenure.ErrInvalid)
}

func TestHooksSeeRequestsWithoutBatches(t *testing.T) {
	w := newWorld(t)
	var hook requests
	add := func(client *redis.Client) { client.AddHook(&hook) }
	client := w.opened(tenure.OpenLike(w.redis, tenure.WithHooks(add), tenure.WithoutBatches()))
	w.held(client.Lock(w.key, tenure.Options{}).Acquire(w.ctx))
	w.equal(hook.Load() > 0, true)
}

func TestNoGrantCountsWithoutItsReplicas(t *testing.T) {
	w := newWorld(t)
	client := w.opened(tenure.OpenLike(w.redis, tenure.WithReplicas(1)))
	_, err := client.Lock(w.key, tenure.Options{}).TryAcquire(w.ctx)
	w.errorIs(err, tenure.ErrUnavailable)
}

func TestLogger(t *testing.T) {
	w := newWorld(t)
	w.equal(w.client.Lock(w.key, tenure.Options{}).Logger() == slog.Default(), true)
	logger := slog.New(slog.DiscardHandler)
	client := w.opened(tenure.OpenLike(w.redis, tenure.WithLogger(logger)))
	w.equal(client.Lock(w.key, tenure.Options{}).Logger() == logger, true)
}

func TestAConfirmedHandOverHasItsFullTTL(t *testing.T) {
	w := newWorld(t)
	lock := w.client.Lock(w.key, tenure.Options{TTL: time.Hour, ConfirmHandOver: true})
	holder := w.held(lock.Acquire(w.ctx))
	granted := w.acquireBehind(lock)
	w.errorIs(holder.Release(w.ctx), nil)
	w.equal(<-granted != nil, true)
	w.equal(w.ttl(w.key), time.Hour)
}

func TestDataAtTheKeyIsBadInput(t *testing.T) {
	w := newWorld(t)
	w.redis.HSet(w.ctx, w.key, "stock", 1)
	_, err := w.client.Lock(w.key, tenure.Options{}).TryAcquire(w.ctx)
	w.errorIs(err, tenure.ErrInvalid)
}

func TestAWaitingWriterBlocksLaterReaders(t *testing.T) {
	w := newWorld(t)
	lock := w.client.Lock(w.key, tenure.Options{})
	first := w.held(lock.Reader().TryAcquire(w.ctx))
	second := w.held(lock.Reader().TryAcquire(w.ctx))
	granted := w.acquireBehind(lock)
	_, err := lock.Reader().TryAcquire(w.ctx)
	w.errorIs(err, tenure.ErrBusy)

	w.errorIs(first.Release(w.ctx), nil)
	w.errorIs(second.Release(w.ctx), nil)
	writer := <-granted
	w.equal(writer != nil && writer.FencingToken() > second.FencingToken(), true)
	w.equal(len(writer.Slots()), 0)
}

func TestPermitsGetTheLowestSlots(t *testing.T) {
	w := newWorld(t)
	lock := w.client.Lock(w.key, tenure.Options{})
	w.equal(w.held(lock.Permits(2, 3).TryAcquire(w.ctx)).Slots(), []int{0, 1})
	_, err := lock.Permits(2, 3).TryAcquire(w.ctx)
	w.errorIs(err, tenure.ErrBusy)
	w.equal(w.held(lock.Permits(1, 3).TryAcquire(w.ctx)).Slots(), []int{2})
	_, err = lock.Permits(4, 3).TryAcquire(w.ctx)
	w.errorIs(err, tenure.ErrInvalid)
}

func TestADetachedLeaseIsResumed(t *testing.T) {
	w := newWorld(t)
	other := w.opened(tenure.OpenLike(w.redis))
	detached := w.held(other.Lock(w.key, tenure.Options{}).Acquire(w.ctx))
	token, err := detached.Detach(w.ctx)
	w.errorIs(err, nil)
	w.errorIs(detached.Release(w.ctx), nil)
	w.errorIs(other.Close(), nil)
	w.equal(w.ttl(w.key), 10*time.Second)

	lock := w.client.Lock(w.key, tenure.Options{})
	resumed := w.held(lock.Resume(w.ctx, token))
	w.equal(resumed.FencingToken(), detached.FencingToken())
	w.errorIs(resumed.Release(w.ctx), nil)
	_, err = lock.Resume(w.ctx, token)
	w.errorIs(err, tenure.ErrLost)
}

func TestWorkRunsOnlyUnderTheLock(t *testing.T) {
	w := newWorld(t)
	lock := w.client.Lock(w.key, tenure.Options{})
	runs := 0
	work := func(ctx context.Context, guard *tenure.Guard) error {
		runs++
		return errors.Join(ctx.Err(), guard.Err())
	}
	w.errorIs(lock.TryRun(w.ctx, work), nil)
	w.errorIs(lock.RunWithin(w.ctx, time.Minute, work), nil)

	w.held(lock.TryAcquire(w.ctx))
	w.errorIs(lock.TryRun(w.ctx, work), tenure.ErrBusy)
	w.errorIs(lock.RunWithin(w.ctx, 0, work), tenure.ErrBusy)
	w.errorIs(lock.RunWithin(w.ctx, 50*time.Millisecond, work), context.DeadlineExceeded)
	w.equal(runs, 2)
}

func TestASetIsAcquiredWholeOrNotAtAll(t *testing.T) {
	w := newWorld(t)
	first, second := w.key+":1", w.key+":2"
	set := w.client.LockAll([]string{second, first}, tenure.Options{})
	runs := 0
	work := func(_ context.Context, guard *tenure.SetGuard) error {
		runs++
		w.equal(w.ttl(first), 10*time.Second)
		w.equal(w.ttl(second), 10*time.Second)
		return guard.Err()
	}
	w.errorIs(set.Run(w.ctx, work), nil)
	w.errorIs(set.TryRun(w.ctx, work), nil)
	w.errorIs(set.RunWithin(w.ctx, time.Minute, work), nil)

	w.held(w.client.Lock(second, tenure.Options{}).TryAcquire(w.ctx))
	_, err := set.TryAcquire(w.ctx)
	w.errorIs(err, tenure.ErrBusy)
	w.errorIs(set.TryRun(w.ctx, work), tenure.ErrBusy)
	w.eventually("the first key is free", func() bool { return w.ttl(first) == absent })
	w.equal(runs, 3)
}

func TestASetIsLostWithOneOfItsLocks(t *testing.T) {
	w := newWorld(t)
	first, second := w.key+":1", w.key+":2"
	permit := w.client.Lock(second, tenure.Options{}).Permits(1, 3)
	guard, err := tenure.SetOf(w.client.Lock(first, tenure.Options{}), permit, permit).Acquire(w.ctx)
	w.errorIs(err, nil)
	w.equal(guard.Guard(second).Slots(), []int{0, 1})
	w.equal(guard.Guard(w.key) == nil, true)
	w.errorIs(guard.Extend(w.ctx, time.Hour), nil)
	w.equal(w.ttl(first) >= time.Hour, true)

	w.redis.Set(w.ctx, first, "another", time.Hour)
	w.errorIs(guard.Extend(w.ctx, 2*time.Hour), tenure.ErrLost)
	<-guard.Context().Done()
	w.errorIs(context.Cause(guard.Context()), tenure.ErrLost)
	w.errorIs(guard.Err(), tenure.ErrLost)
	w.errorIs(guard.Guard(second).Err(), nil)
	w.errorIs(guard.Release(w.ctx), tenure.ErrLost)
	w.equal(w.ttl(second), absent)
}

// requests is a hook that counts commands and pipelines.
type requests struct{ atomic.Int64 }

func (*requests) DialHook(next redis.DialHook) redis.DialHook { return next }

func (r *requests) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, command redis.Cmder) error {
		r.Add(1)
		return next(ctx, command)
	}
}

func (r *requests) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, commands []redis.Cmder) error {
		r.Add(1)
		return next(ctx, commands)
	}
}

// world is a client, and a connection of go-redis that shows what the client has stored. The
// server's clock stands still, so each TTL is exact.
type world struct {
	*testing.T
	client *tenure.Client
	redis  *redis.Client
	// ctx ends only a test that would hang.
	ctx context.Context
	key string
}

func newWorld(t *testing.T) *world {
	t.Parallel()
	options, err := redis.ParseURL(os.Getenv("TENURE_TEST_URL"))
	if err != nil {
		t.Fatalf("TENURE_TEST_URL: %v; run `cargo xtask compat`", err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	t.Cleanup(cancel)
	w := &world{T: t, redis: redis.NewClient(options), ctx: ctx, key: t.Name()}
	t.Cleanup(func() { w.redis.Close() })
	w.client = w.opened(tenure.Open(redis.UniversalOptions{Addrs: []string{options.Addr}}))
	return w
}

func (w *world) opened(client *tenure.Client, err error) *tenure.Client {
	w.Helper()
	w.errorIs(err, nil)
	w.Cleanup(func() { client.Close() })
	return client
}

func (w *world) held(guard *tenure.Guard, err error) *tenure.Guard {
	w.Helper()
	w.errorIs(err, nil)
	return guard
}

// errorIs also requires that the error has no other of the release's five kinds.
func (w *world) errorIs(err, want error) {
	w.Helper()
	if !errors.Is(err, want) {
		w.Fatalf("got the error %v, want %v", err, want)
	}
	kinds := []error{
		tenure.ErrBusy, tenure.ErrClosed, tenure.ErrInvalid, tenure.ErrLost, tenure.ErrUnavailable,
	}
	for _, kind := range kinds {
		if slices.Contains(kinds, want) && kind != want && errors.Is(err, kind) {
			w.Fatalf("the error %v also matches %v", err, kind)
		}
	}
}

func (w *world) equal(got, want any) {
	w.Helper()
	if !reflect.DeepEqual(got, want) {
		w.Fatalf("got %v, want %v", got, want)
	}
}

// ttl is that of a key on the server, or absent.
func (w *world) ttl(key string) time.Duration {
	w.Helper()
	ttl, err := w.redis.PTTL(w.ctx, key).Result()
	w.errorIs(err, nil)
	return ttl
}

const absent = time.Duration(-2)

func (w *world) eventually(what string, condition func() bool) {
	w.Helper()
	for !condition() {
		select {
		case <-w.ctx.Done():
			w.Fatalf("timeout while waiting until %s", what)
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// acquireBehind starts an acquisition, and returns once it is in the queue of w.key.
func (w *world) acquireBehind(lock *tenure.Lock) <-chan *tenure.Guard {
	w.Helper()
	queue := "{" + w.key + "}:tenure.queue"
	before := w.redis.ZCard(w.ctx, queue).Val()
	granted := make(chan *tenure.Guard, 1)
	go func() {
		guard, _ := lock.Acquire(w.ctx)
		granted <- guard
	}()
	w.eventually("the waiter has queued", func() bool {
		return w.redis.ZCard(w.ctx, queue).Val() > before
	})
	return granted
}
