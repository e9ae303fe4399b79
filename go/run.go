package tenure

import (
	"context"
	"fmt"
	"time"
)

// Run acquires the lock, runs the work, and releases the lock, even if the work panics. The work's
// context ends with ctx, and when the lease is lost; [context.Cause] says why.
//
// It returns the work's error, joined with [ErrLost] if the lease was lost. So the error matches
// [ErrRefused] only if the work's does. A release that is not confirmed is only logged, since the client
// repeats it. [Lock.SplitError] tells the lock's error from the work's.
func (l *Lock) Run(ctx context.Context, work func(context.Context, *Guard) error) error {
	return runLocked(ctx, l, l.Acquire, work)
}

// TryRun is [Lock.Run] with one attempt. It returns [ErrBusy], and skips the work, if
// [Lock.TryAcquire] would.
func (l *Lock) TryRun(ctx context.Context, work func(context.Context, *Guard) error) error {
	return runLocked(ctx, l, l.TryAcquire, work)
}

// RunWithin is [Lock.Run] with a timeout for the acquisition alone, which ends it as a deadline ends
// [Lock.Acquire]. With a wait of zero, it is [Lock.TryRun].
func (l *Lock) RunWithin(ctx context.Context, wait time.Duration, work func(context.Context, *Guard) error) error {
	return runLocked(ctx, l, limitWait(wait, l.acquire), work)
}

// Run is [Lock.Run] for all locks. The work's context ends when any lease is lost.
func (s *LockSet) Run(ctx context.Context, work func(context.Context, *SetGuard) error) error {
	return runLocked(ctx, s, s.Acquire, work)
}

// TryRun is [Lock.TryRun] for all locks.
func (s *LockSet) TryRun(ctx context.Context, work func(context.Context, *SetGuard) error) error {
	return runLocked(ctx, s, s.TryAcquire, work)
}

// RunWithin is [Lock.RunWithin] for all locks, with one wait for the whole set.
func (s *LockSet) RunWithin(ctx context.Context, wait time.Duration, work func(context.Context, *SetGuard) error) error {
	return runLocked(ctx, s, limitWait(wait, s.acquire), work)
}

// anyGuard is a [Guard] or a [SetGuard].
type anyGuard interface {
	Err() error
	Release(context.Context) error
	atEnd(context.CancelCauseFunc)
}

type acquirer[G anyGuard] func(context.Context) (G, error)

func runLocked[G anyGuard](ctx context.Context, lock anyLock, acquire acquirer[G], work func(context.Context, G) error) (err error) {
	if work == nil {
		return &runError{lock: lock, ofLock: fmt.Errorf("tenure: running: %w: the work is nil", ErrInvalid)}
	}
	guard, err := acquire(ctx)
	if err != nil {
		return &runError{lock: lock, ofLock: err}
	}
	defer func() { err = resultOfRun(lock, err, guard.Release(ctx)) }()
	return work(bind(ctx, guard), guard)
}

func limitWait[G anyGuard](wait time.Duration, acquire func(ctx context.Context, waits bool) (G, error)) acquirer[G] {
	return func(ctx context.Context) (none G, _ error) {
		if wait < 0 {
			return none, fmt.Errorf("tenure: running: %w: the wait is %v; it must not be negative", ErrInvalid, wait)
		}
		if wait == 0 {
			return acquire(ctx, false)
		}
		ctx, cancel := context.WithTimeout(ctx, wait)
		defer cancel()
		return acquire(ctx, true)
	}
}
