// The behaviour that the release 87965c7b introduced in Go, and that its users rely on.
// `cargo xtask compat` runs it against today's modules; do not edit.

package frozen

import (
	"context"
	"crypto/rand"
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/tenure"
	"github.com/redis/go-redis/v9"
)

type (
	batcher = tenure.Batcher[string, int, int]
	orders  = []tenure.Order[int]
	results = map[string]int
)

func TestReadAllHasAReplyForEachCommand(t *testing.T) {
	ctx := t.Context()
	key := newKey()
	guard, err := lockOf(t)(key + ":lock").Acquire(ctx)
	expect(t, err, nil)
	data := guard.Data()
	expect(t, data.Commit(ctx, func(p redis.Pipeliner) { p.HSet(ctx, key, "left", 9) }), nil)

	replies, err := data.ReadAll(ctx, []any{"HGET", key, "left"}, []any{"HGET", key, "sold"}, []any{"HLEN", key})
	expect(t, err, nil)
	equal(t, len(replies), 3)
	equal[any](t, replies[0].Val(), "9")
	expect(t, replies[1].Err(), redis.Nil)
	equal[any](t, replies[2].Val(), int64(1))

	replies, err = data.ReadAll(ctx, []any{"HGETALL", key})
	expect(t, err, nil)
	equal(t, len(replies), 1)

	_, err = data.ReadAll(ctx)
	expect(t, err, tenure.ErrInvalid)
	_, err = data.ReadAll(ctx, []any{"HLEN", key}, []any{"DEL", key})
	expect(t, err, tenure.ErrInvalid)
	remove(t, key+":lock")
	_, err = data.ReadAll(ctx, []any{"HLEN", key})
	expect(t, err, tenure.ErrRefused)
}

func TestEachCallGetsItsOwnResultAndNoBatchHasAnIDTwice(t *testing.T) {
	key := newKey()
	var served atomic.Int64
	sales := &batcher{Lock: lockOf(t), Wait: time.Minute, MaxSize: 3}
	sales.Work = func(ctx context.Context, guard *tenure.Guard, given string, batch orders) (results, error) {
		doubled := results{}
		for _, order := range batch {
			doubled[order.ID] = 2 * order.Value
		}
		if given != key || len(batch) > 3 || len(doubled) != len(batch) {
			t.Errorf("the work got the key %q and the orders %v", given, batch)
		}
		served.Add(int64(len(batch)))
		return doubled, guard.Data().Read(ctx, "EXISTS", key+":stock").Err()
	}
	ids := []string{"a", "a", "b", "c", "d", "e", "f"}
	var callers sync.WaitGroup
	for quantity, id := range ids {
		callers.Add(1)
		go func() {
			defer callers.Done()
			result, err := sales.Submit(t.Context(), key, id, quantity)
			if err != nil || result != 2*quantity {
				t.Errorf("the order %d got %d and %v", quantity, result, err)
			}
		}()
	}
	callers.Wait()
	equal(t, int(served.Load()), len(ids))
}

func TestBusyMeansThatTheWorkNeverGotTheOrder(t *testing.T) {
	key := newKey()
	sales := &batcher{Lock: lockOf(t), Wait: time.Second}
	sales.Work = func(context.Context, *tenure.Guard, string, orders) (results, error) {
		t.Error("the work has run")
		return nil, nil
	}
	_, err := sales.Lock(key).Acquire(t.Context())
	expect(t, err, nil)
	_, err = sales.Submit(t.Context(), key, "a", 1)
	expect(t, err, tenure.ErrBusy)
}

func TestAFailureOfTheWorkIsABatchErrorAndIsNotRepeated(t *testing.T) {
	for name, c := range map[string]struct {
		work  func() error
		cause error
	}{
		"another lock is busy": {func() error { return tenure.ErrBusy }, tenure.ErrBusy},
		"a panic":              {func() error { panic("a bug") }, nil},
		"no result":            {func() error { return nil }, nil},
	} {
		t.Run(name, func(t *testing.T) {
			runs := 0
			sales := &batcher{Lock: lockOf(t), Wait: time.Minute}
			sales.Work = func(context.Context, *tenure.Guard, string, orders) (results, error) {
				runs++
				return results{}, c.work()
			}
			_, err := sales.Submit(t.Context(), newKey(), "a", 1)
			var failure *tenure.BatchError
			if !errors.As(err, &failure) || errors.Is(err, tenure.ErrBusy) {
				t.Fatalf("got %v, want only a BatchError", err)
			}
			if c.cause != nil {
				expect(t, failure.Cause, c.cause)
			}
			equal(t, runs, 1)
		})
	}
}

func TestALossDuringTheWorkReachesTheCaller(t *testing.T) {
	sales := &batcher{Lock: lockOf(t), Wait: time.Minute}
	sales.Work = func(ctx context.Context, guard *tenure.Guard, key string, _ orders) (results, error) {
		remove(t, key)
		return results{"a": 1}, guard.Data().Read(ctx, "EXISTS", key+":stock").Err()
	}
	_, err := sales.Submit(t.Context(), newKey(), "a", 1)
	expect(t, err, tenure.ErrLost)
}

func TestABatcherNeedsAWaitAndAnOrderNeedsAnID(t *testing.T) {
	work := func(context.Context, *tenure.Guard, string, orders) (results, error) { return nil, nil }
	withoutWait := &batcher{Lock: lockOf(t), Work: work}
	_, err := withoutWait.Submit(t.Context(), newKey(), "a", 1)
	expect(t, err, tenure.ErrInvalid)
	sales := &batcher{Lock: lockOf(t), Work: work, Wait: time.Minute}
	_, err = sales.Submit(t.Context(), newKey(), "", 1)
	expect(t, err, tenure.ErrInvalid)
}

func newKey() string { return "87965c7b:" + rand.Text() }

// lockOf returns a function that gives the locks of a new client.
func lockOf(t *testing.T) func(key string) *tenure.Lock {
	client, err := tenure.OpenURL(os.Getenv("TENURE_TEST_URL"))
	expect(t, err, nil)
	t.Cleanup(func() { client.Close() })
	return func(key string) *tenure.Lock { return client.Lock(key, tenure.Options{}) }
}

// remove ends a key as its TTL would. It may run on any goroutine.
func remove(t *testing.T, key string) {
	options, err := redis.ParseURL(os.Getenv("TENURE_TEST_URL"))
	if err != nil {
		t.Error(err)
		return
	}
	server := redis.NewClient(options)
	defer server.Close()
	if err := server.Del(t.Context(), key).Err(); err != nil {
		t.Error(err)
	}
}

func expect(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func equal[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("got %v, want %v", got, want)
	}
}
