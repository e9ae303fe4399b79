package tenure

// A caller's rank is its arrival, less a random head start under overload. Its ticket in the server's queue
// is the same time.

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"example.com/tenure/internal/overload"
)

// intent is what a call brings to the local queue of a key.
type intent struct {
	waits bool
	// limit is the one that the call showed when it began.
	limit time.Duration
	// rank, unless it is zero, is the best with which a set has won an earlier key.
	rank time.Time
}

func intentOf(ctx context.Context, waits bool) intent {
	if !waits {
		return intent{}
	}
	return intent{waits: true, limit: overload.LimitOf(ctx)}
}

// carry keeps the rank of a guard that has waited, if that is better.
func (i *intent) carry(guard *Guard) {
	wait := guard.release.wait
	if wait != nil && (i.rank.IsZero() || wait.rank.Before(i.rank)) {
		i.rank = wait.rank
	}
}

// takeRank needs queue.mu.
func (c *caller) takeRank(how overload.Arrival, carried time.Time) {
	c.isPatient = how.IsPatient
	c.rank = c.began
	if how.Spread > 0 {
		c.rank = c.began.Add(-overload.HeadStart(how.Spread, rand.ExpFloat64()))
		c.isPlaced = true
	}
	// With a worse place here, a set would keep an earlier key that it has won by chance, and not use it.
	if !c.isPatient && !carried.IsZero() && carried.Before(c.rank) {
		c.rank = carried
		c.isPlaced = true
	}
}

func (c *caller) hasHeadStart() bool { return c.rank.Before(c.began) }

// isAhead needs queue.mu. A coarse clock gives many callers the same rank.
func (c *caller) isAhead(other *caller) bool {
	if c.rank.Equal(other.rank) {
		return c.number < other.number
	}
	return c.rank.Before(other.rank)
}

// backdate is how long before now the caller's place is. It is zero if the server decides, which is cheaper.
func (c *caller) backdate() time.Duration {
	backdate := time.Since(c.rank)
	if c.isPlaced || backdate >= minDelay && c.mustKeepRank() {
		return backdate
	}
	return 0
}

// mustKeepRank is for a caller that joins late, as after a subscription or an outage. One that is alone
// leaves its place to the server, so it cannot pass a waiter that has already joined.
func (c *caller) mustKeepRank() bool {
	c.queue.mu.Lock()
	defer c.queue.mu.Unlock()
	return c.queue.callers() > 1
}

// byRank is a heap of callers, with the best one first.
type byRank []*caller

// first is nil if there is no caller.
func (h byRank) first() *caller {
	if len(h) == 0 {
		return nil
	}
	return h[0]
}

func (h byRank) Len() int           { return len(h) }
func (h byRank) Less(i, j int) bool { return h[i].isAhead(h[j]) }

func (h byRank) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index = i
	h[j].index = j
}

func (h *byRank) Push(value any) {
	who := value.(*caller)
	who.heap = h
	who.index = len(*h)
	*h = append(*h, who)
}

func (h *byRank) Pop() any {
	last := len(*h) - 1
	who := (*h)[last]
	who.heap = nil
	*h = slices.Delete(*h, last, last+1)
	return who
}

// minDelay is about how much the ways of two requests to the server differ anyway.
const minDelay = time.Millisecond
