package tenure

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"example.com/tenure/internal/clock"
	"example.com/tenure/internal/task"
)

// SetGuard has the held locks of a [LockSet]. It is lost with the first of their leases; the others stay
// held until its release. Goroutines may share it.
type SetGuard struct {
	// guards are in the order of their keys.
	guards []*Guard
	ctx    leaseContext
	// checkAt is an instant before which no lease expires. It saves asking each guard each time.
	checkAt atomic.Int64
}

func newSetGuard(ctx context.Context, locks []*Lock, guards []*Guard) *SetGuard {
	for i, guard := range guards {
		guard.mu.Lock()
		// Otherwise Close may be releasing it.
		if guard.loss == nil {
			guard.beginHolds(locks[i].options)
			guard.setTimer()
		}
		guard.mu.Unlock()
	}
	s := &SetGuard{guards: guards}
	s.ctx = bind(context.WithoutCancel(ctx), s)
	return s
}

// Guard returns the guard of one key, which has its fencing token and its slots. It returns nil for a
// key outside the set. To release or detach that guard ends the set's context.
func (s *SetGuard) Guard(key string) *Guard {
	compare := func(guard *Guard, key string) int { return strings.Compare(guard.lock.key, key) }
	if i, isThere := slices.BinarySearchFunc(s.guards, key, compare); isThere {
		return s.guards[i]
	}
	return nil
}

// Context is [Guard.Context] for the first lease that ends.
func (s *SetGuard) Context() context.Context { return s.ctx }

// Err is [Guard.Err] for the first lease that has ended.
func (s *SetGuard) Err() error {
	if clock.Now() >= clock.Instant(s.checkAt.Load()) {
		earliest := never
		for _, guard := range s.guards {
			guard.mu.Lock()
			// A loss ends s.ctx.
			_ = guard.checkClock()
			earliest = min(earliest, guard.trustedUntil, guard.holdEnd)
			guard.mu.Unlock()
		}
		s.checkAt.Store(int64(earliest))
	}
	return context.Cause(s.ctx.Context)
}

// Extend is [Guard.Extend] for all locks. Of several errors it returns one, and prefers [ErrLost].
func (s *SetGuard) Extend(ctx context.Context, ttl time.Duration) error {
	return lossFirst(concurrently(len(s.guards), func(i int) error { return s.guards[i].Extend(ctx, ttl) }))
}

// Release is [Guard.Release] for all locks. Of several errors it returns one, and prefers [ErrLost].
func (s *SetGuard) Release(ctx context.Context) error {
	if s == nil {
		return nil
	}
	return lossFirst(concurrently(len(s.guards), func(i int) error { return s.guards[i].Release(ctx) }))
}

func (s *SetGuard) atEnd(cancel context.CancelCauseFunc) {
	for _, guard := range s.guards {
		guard.atEnd(cancel)
	}
}

// concurrently makes a call for each index, so that their requests share round trips.
func concurrently(count int, call func(i int) error) []error {
	failures := make([]error, count)
	var others task.Group
	for i := 1; i < count; i++ {
		others.Start(func() { failures[i] = call(i) })
	}
	failures[0] = call(0)
	others.ShutAndWait()
	return failures
}

func lossFirst(failures []error) error {
	for _, err := range failures {
		if errors.Is(err, ErrLost) {
			return err
		}
	}
	return cmp.Or(failures...)
}
