// The behaviour that users of the release a829bdd8 rely on in Go, for each name in api.go.
// `cargo xtask compat` runs it against today's modules; do not edit.

package frozen

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"example.com/tenure"
	tenurecron "example.com/tenure/gocron"
	"github.com/redis/go-redis/v9"
)

func TestDefaults(t *testing.T) {
	w := newWorld(t)
	guard := w.held(w.client.Lock(w.key, tenure.Options{}).Acquire(w.ctx))
	w.equal(w.ttl(w.key), 10*time.Second)
	value := w.redis.Get(w.ctx, w.key).Val()
	w.equal(strings.HasSuffix(value, fmt.Sprintf("/%d", os.Getpid())), true)
	w.errorIs(guard.Err(), nil)
	w.errorIs(guard.Release(w.ctx), nil)
	w.equal(w.ttl(w.key), absent)
}

func TestOptions(t *testing.T) {
	w := newWorld(t)
	options := tenure.Options{TTL: time.Hour, MinHold: time.Minute, Label: "ann"}
	guard := w.held(w.client.Lock(w.key, options).Acquire(w.ctx))
	w.equal(w.ttl(w.key), time.Hour)
	w.equal(strings.HasSuffix(w.redis.Get(w.ctx, w.key).Val(), "@ann"), true)
	w.errorIs(guard.Release(w.ctx), nil)
	left := w.ttl(w.key)
	w.equal(0 < left && left < 2*time.Minute, true)
}

func TestMaxHoldEndsTheWork(t *testing.T) {
	w := newWorld(t)
	lock := w.client.Lock(w.key, tenure.Options{MaxHold: time.Second})
	err := lock.Run(w.ctx, func(ctx context.Context, _ *tenure.Guard) error {
		<-ctx.Done()
		w.errorIs(context.Cause(ctx), tenure.ErrLost)
		return nil
	})
	w.errorIs(err, tenure.ErrLost)
}

func TestALeaseIsRenewed(t *testing.T) {
	w := newWorld(t)
	w.held(w.client.Lock(w.key, tenure.Options{TTL: 5 * time.Second}).Acquire(w.ctx))
	w.redis.PExpire(w.ctx, w.key, time.Second)
	w.eventually("the lease is renewed", func() bool { return w.ttl(w.key) == 5*time.Second })
}

func TestAHeldLockIsBusy(t *testing.T) {
	w := newWorld(t)
	lock := w.client.Lock(w.key, tenure.Options{})
	w.held(lock.TryAcquire(w.ctx))
	_, err := lock.TryAcquire(w.ctx)
	w.errorIs(err, tenure.ErrBusy)

	brief, cancel := context.WithTimeout(w.ctx, 50*time.Millisecond)
	defer cancel()
	_, err = lock.Acquire(brief)
	w.errorIs(err, context.DeadlineExceeded)
}

func TestWaitersGetGrowingFencingTokensInOrder(t *testing.T) {
	w := newWorld(t)
	lock := w.client.Lock(w.key, tenure.Options{})
	holder := w.held(lock.Acquire(w.ctx))
	for _, granted := range []<-chan *tenure.Guard{w.acquireBehind(lock), w.acquireBehind(lock)} {
		w.errorIs(holder.Release(w.ctx), nil)
		next := <-granted
		w.equal(next != nil && next.FencingToken() > holder.FencingToken(), true)
		holder = next
	}
}

func TestAGuardOutlivesTheContextOfItsAcquisition(t *testing.T) {
	w := newWorld(t)
	type name struct{}
	ctx, cancel := context.WithCancel(context.WithValue(w.ctx, name{}, "ann"))
	guard := w.held(w.client.Lock(w.key, tenure.Options{}).Acquire(ctx))
	cancel()
	w.errorIs(guard.Context().Err(), nil)
	w.equal(guard.Context().Value(name{}), "ann")

	w.errorIs(guard.Release(ctx), nil)
	w.equal(w.ttl(w.key), absent)
	w.errorIs(guard.Release(ctx), nil)
	w.errorIs(guard.Err(), tenure.ErrLost)
}

func TestExtendNeverShortens(t *testing.T) {
	w := newWorld(t)
	guard := w.held(w.client.Lock(w.key, tenure.Options{}).Acquire(w.ctx))
	w.errorIs(guard.Extend(w.ctx, time.Hour), nil)
	w.errorIs(guard.Extend(w.ctx, time.Second), nil)
	w.equal(w.ttl(w.key) >= time.Hour, true)
}

func TestRunReturnsTheErrorOfItsWorkAndReleases(t *testing.T) {
	w := newWorld(t)
	for _, result := range []error{nil, errors.New("out of stock")} {
		lock := w.client.Lock(w.key, tenure.Options{})
		err := lock.Run(w.ctx, func(context.Context, *tenure.Guard) error {
			w.equal(w.ttl(w.key), 10*time.Second)
			return result
		})
		w.errorIs(err, result)
		w.equal(w.ttl(w.key), absent)
	}
}

func TestALossIsReportedAndLogged(t *testing.T) {
	w := newWorld(t)
	var log counter
	logger := slog.New(slog.NewTextHandler(&log, nil))
	client := w.opened(tenure.OpenLike(w.redis, tenure.WithLogger(logger)))
	guard := w.held(client.Lock(w.key, tenure.Options{}).Acquire(w.ctx))
	w.redis.Set(w.ctx, w.key, "another", time.Hour)

	w.errorIs(guard.Extend(w.ctx, time.Minute), tenure.ErrLost)
	<-guard.Context().Done()
	w.errorIs(context.Cause(guard.Context()), tenure.ErrLost)
	w.errorIs(guard.Release(w.ctx), tenure.ErrLost)
	w.equal(w.redis.Get(w.ctx, w.key).Val(), "another")
	w.eventually("the loss is logged", func() bool { return log.Load() > 0 })
}

func TestBadInput(t *testing.T) {
	w := newWorld(t)
	_, err := w.client.Lock(w.key, tenure.Options{TTL: time.Millisecond}).Acquire(w.ctx)
	w.errorIs(err, tenure.ErrInvalid)
	_, err = tenure.Open(redis.UniversalOptions{Addrs: []string{"127.0.0.1:1", "127.0.0.1:2"}})
	w.errorIs(err, tenure.ErrInvalid)
}

func TestAMissingServerIsUnavailable(t *testing.T) {
	w := newWorld(t)
	nowhere := redis.NewClient(&redis.Options{Network: "unix", Addr: filepath.Join(t.TempDir(), "s")})
	defer nowhere.Close()
	_, err := w.opened(tenure.OpenLike(nowhere)).Lock(w.key, tenure.Options{}).TryAcquire(w.ctx)
	w.errorIs(err, tenure.ErrUnavailable)
}

func TestCloseReleases(t *testing.T) {
	w := newWorld(t)
	lock := w.client.Lock(w.key, tenure.Options{})
	w.held(lock.Acquire(w.ctx))
	w.errorIs(w.client.Close(), nil)
	w.equal(w.ttl(w.key), absent)
	_, err := lock.Acquire(w.ctx)
	w.errorIs(err, tenure.ErrClosed)
}

func TestLocker(t *testing.T) {
	w := newWorld(t)
	locker := tenurecron.NewLocker(w.client, "jobs:", tenure.Options{TTL: time.Hour})
	run, err := locker.Lock(w.ctx, w.key)
	w.errorIs(err, nil)
	w.equal(w.ttl("jobs:"+w.key), time.Hour)
	_, err = locker.Lock(w.ctx, w.key)
	w.errorIs(err, tenure.ErrBusy)
	w.errorIs(run.Unlock(w.ctx), nil)
	w.equal(w.ttl("jobs:"+w.key), absent)
}

func TestElector(t *testing.T) {
	w := newWorld(t)
	lock := w.client.Lock(w.key, tenure.Options{})
	first := tenurecron.NewElector(lock)
	second := tenurecron.NewElector(lock)
	w.errorIs(first.IsLeader(w.ctx), nil)
	term := first.Term()
	w.errorIs(first.IsLeader(w.ctx), nil)
	w.equal(first.Term() == term, true)
	w.errorIs(second.IsLeader(w.ctx), tenure.ErrBusy)
	w.equal(second.Term() == nil, true)

	w.errorIs(first.Resign(w.ctx), nil)
	w.errorIs(second.IsLeader(w.ctx), nil)
	w.equal(second.Term().FencingToken() > term.FencingToken(), true)
}

// counter counts the writes of a logger.
type counter struct{ atomic.Int64 }

func (c *counter) Write(line []byte) (int, error) {
	c.Add(1)
	return len(line), nil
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
