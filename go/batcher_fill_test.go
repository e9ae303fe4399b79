package tenure

// A granted batch fills its vacant seats from the other waiting batches.

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"
)

// rush has orders that wait behind another client's guard.
type rush struct {
	*batchWorld
	guard   *Guard
	answers map[string]<-chan receipt
	hangUps map[string]context.CancelFunc
}

// beginRush submits an order for each letter, in batches of three.
func (w *batchWorld) beginRush(letters string) rush {
	w.batcher.MaxSize = 3
	r := rush{batchWorld: w, guard: w.block(), answers: map[string]<-chan receipt{}, hangUps: map[string]context.CancelFunc{}}
	for _, id := range strings.Split(letters, "") {
		ctx, cancel := context.WithCancel(w.Context())
		r.hangUps[id] = cancel
		r.answers[id] = w.submit(ctx, id, int(id[0]))
	}
	return r
}

func (r rush) hangUp(letters string) {
	for _, id := range strings.Split(letters, "") {
		r.hangUps[id]()
		r.fails((<-r.answers[id]).err, ErrUnavailable, context.Canceled)
	}
}

func (r rush) serves(letters string) {
	r.Helper()
	for _, id := range strings.Split(letters, "") {
		r.gets(r.answers[id], int(id[0]))
	}
}

func TestBatcherFillsVacantSeatsAndCancelsTheBatchesThatItEmpties(t *testing.T) {
	withBatcher(t, func(w *batchWorld) {
		w.during = workFor[*Guard](100 * time.Millisecond)
		r := w.beginRush("abcdefghi")
		r.hangUp("bcef")
		w.ok(r.guard.Release(w.Context()))
		w.hasRun("[[a d g]]")
		// Only a waiter's entry names a channel.
		waiters := strings.Count(strings.Join(w.entries(), ""), " tenure:")
		w.check(waiters == 1, "the queue has %d batches", waiters)
		r.serves("adghi")
		w.hasRun("[[a d g] [h i]]")
		w.check(w.batcher.open == nil, "a map with %d keys remains", len(w.batcher.open))
	})
}

func TestBatcherFillsNoSeatWithAnIDThatItHas(t *testing.T) {
	withBatcher(t, func(w *batchWorld) {
		w.batcher.MaxSize = 3
		for i, answer := range w.submitTogether("a", "a", "b", "b", "c", "d") {
			w.gets(answer, i)
		}
		w.hasRun("[[a b c] [b d a]]")
	})
}

func TestAMovedOrderIsACallerOfItsNewBatchOnly(t *testing.T) {
	withBatcher(t, func(w *batchWorld) {
		w.during = workFor[*Guard](100 * time.Millisecond)
		r := w.beginRush("abcdef")
		r.hangUp("bc")
		w.ok(r.guard.Release(w.Context()))
		w.hasRun("[[a d e]]")
		// The only original caller leaves, and so does one from the batch of "f".
		r.hangUp("ad")
		r.serves("ef")
		w.hasRun("[[a d e] [f]]")
	})
}

func TestBatcherCancelsItsWorkWithItsLastMovedCaller(t *testing.T) {
	withBatcher(t, func(w *batchWorld) {
		w.during = workFor[*Guard](time.Hour)
		r := w.beginRush("abcd")
		r.hangUp("bc")
		w.ok(r.guard.Release(w.Context()))
		w.hasRun("[[a d]]")
		r.hangUp("ad")
		w.isFree()
	})
}

func TestABatchFillsFromLaterBatchesAndThenFromTheNearestEarlierOnes(t *testing.T) {
	var open []*orderBatch[int, int]
	for range 5 {
		open = append(open, &orderBatch[int, int]{})
	}
	var positions []int
	for _, donor := range donorsOf(open[2], open) {
		positions = append(positions, slices.Index(open, donor))
	}
	if !slices.Equal(positions, []int{3, 4, 1, 0}) {
		t.Errorf("the donors are %v", positions)
	}
	if cancelled := (&orderBatch[int, int]{}); donorsOf(cancelled, open) != nil {
		t.Error("a cancelled batch has donors")
	}
}

func TestAnOrderBehindItsOwnProcessIsFirstToldToWaitLonger(t *testing.T) {
	withBatcher(t, func(w *batchWorld) {
		w.during = workFor[*Guard](2 * time.Second)
		first := w.submit(w.Context(), "a", 1)
		err := (<-w.submit(w.Context(), "b", 2)).err
		w.fails(err, ErrBusy, context.DeadlineExceeded)
		w.mentions(err, `"; wait longer, or if`)
		w.gets(first, 1)
	})
}
