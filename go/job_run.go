package tenure

import (
	"context"
	"errors"
	"time"

	"github.com/redis/go-redis/v9"
)

// JobRun is the run of a job, which [Lock.RunScheduled] and [Lock.Once] give to the work. It guards writes as a [Guard]
// does, but it cannot be released, since the result must be recorded first.
type JobRun struct {
	// Scheduled is the time that the run is for, however late it began: a time of [Period].Cron in its zone, or the
	// middle of a period of Every in UTC. It is zero for a named period.
	Scheduled time.Time
	// Attempt counts the runs in this period, from 1.
	Attempt int

	guard *Guard
}

// Context ends when the lease does, and not with the context of [Lock.Once], whose values it has. Use it for work that
// should finish at a shutdown. See [Guard.Context].
func (r *JobRun) Context() context.Context { return watchedContext{r.guard.Context(), r.guard} }

// FencingToken is [Guard.FencingToken] for the run's lease.
func (r *JobRun) FencingToken() int64 { return r.guard.FencingToken() }

// Err is [Guard.Err] for the run's lease.
func (r *JobRun) Err() error { return r.telling(r.guard.Err()) }

// Extend is [Guard.Extend] for the run's lease.
func (r *JobRun) Extend(ctx context.Context, ttl time.Duration) error {
	return r.telling(r.guard.Extend(ctx, ttl))
}

// Data is [Guard.Data] for the run's lease.
func (r *JobRun) Data() Data { return r.guard.Data() }

// Read is [Guard.Read] for the run's lease.
func (r *JobRun) Read(ctx context.Context, rdb redis.UniversalClient, command ...any) *redis.Cmd {
	return r.guard.Read(ctx, rdb, command...)
}

// Commit is [Guard.Commit] for the run's lease.
func (r *JobRun) Commit(ctx context.Context, rdb redis.UniversalClient, queue func(redis.Pipeliner)) error {
	return r.guard.Commit(ctx, rdb, queue)
}

// Fence is [Guard.Fence] for the run's lease.
func (r *JobRun) Fence(ctx context.Context, tx any, dialect Dialect) error {
	return r.guard.Fence(ctx, tx, dialect)
}

// telling returns an error for the work, and notes if that tells it of a loss.
func (r *JobRun) telling(err error) error {
	if errors.Is(err, ErrLost) {
		r.guard.isWatched.Store(true)
	}
	return err
}

// watchedContext is a context of a job's work. It notes when it tells the work of a loss, or hands out its channel,
// which can do so unseen.
type watchedContext struct {
	context.Context
	guard *Guard
}

// unwatched returns the context for a guarded call. Such a call can stop the work only by failing, so one that
// succeeds must not make a finished job run again.
func unwatched(ctx context.Context) context.Context {
	if watched, isWatched := ctx.(watchedContext); isWatched {
		return watched.Context
	}
	return ctx
}

func (c watchedContext) Done() <-chan struct{} {
	c.guard.isWatched.Store(true)
	return c.Context.Done()
}

func (c watchedContext) Err() error {
	err := c.Context.Err()
	// While the lease lasts, the error is that of a shutdown, which never changes a job's result.
	if err != nil && c.guard.Err() != nil {
		c.guard.isWatched.Store(true)
	}
	return err
}
