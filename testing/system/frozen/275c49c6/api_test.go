// The behaviour that the release 275c49c6 introduced in Go, and that its users rely on.
// `cargo xtask compat` runs it against today's modules; do not edit.

package frozen

import (
	"context"
	"crypto/rand"
	"errors"
	"os"
	"testing"
	"time"

	"example.com/tenure"
)

func TestAGrantedBatchTakesTheOrdersOfAnother(t *testing.T) {
	ctx := t.Context()
	client, err := tenure.OpenURL(os.Getenv("TENURE_TEST_URL"))
	expect(t, err, nil)
	defer client.Close()
	key := "275c49c6:" + rand.Text()
	guard, err := client.Lock(key, tenure.Options{}).Acquire(ctx)
	expect(t, err, nil)

	begun := make(chan struct{}, 3)
	sales := &tenure.Batcher[string, int, int]{Wait: time.Minute, MaxSize: 2}
	sales.Lock = func(key string) *tenure.Lock {
		begun <- struct{}{}
		return client.Lock(key, tenure.Options{})
	}
	// Each order's result is the size of its batch.
	sales.Work = func(_ context.Context, _ *tenure.Guard, _ string, orders []tenure.Order[int]) (map[string]int, error) {
		sizes := map[string]int{}
		for _, order := range orders {
			sizes[order.ID] = len(orders)
		}
		return sizes, nil
	}
	ended := make(chan error, 3)
	submit := func(ctx context.Context, id string) {
		size, err := sales.Submit(ctx, key, id, 1)
		if err == nil && size != 2 {
			t.Errorf("the batch of %q had %d orders", id, size)
		}
		ended <- err
	}

	// Once "a" is withdrawn, each of two batches has one order.
	withdrawn, withdraw := context.WithCancel(ctx)
	go submit(withdrawn, "a")
	<-begun
	go submit(ctx, "b")
	go submit(ctx, "c")
	<-begun
	withdraw()
	expect(t, <-ended, context.Canceled)

	expect(t, guard.Release(ctx), nil)
	expect(t, <-ended, nil)
	expect(t, <-ended, nil)
}

func expect(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
}
