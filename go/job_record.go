package tenure

// The run of a job, from the record of its start to that of its result.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"example.com/tenure/internal/clock"
	"example.com/tenure/internal/job"
	"example.com/tenure/internal/wire"
)

// startedRun is a run that holds its job's lock.
type startedRun struct {
	guard   *Guard
	periods job.Periods
	start   wire.Record
	// readAt is the time by the server's clock at the moment began.
	readAt time.Time
	began  clock.Instant
}

func (r *startedRun) elapsed() time.Duration { return time.Duration(clock.Now() - r.began) }

// run does the work, and then records its result and releases the lock, even if the work panics.
func (r *startedRun) run(ctx context.Context, work func(context.Context, *JobRun) error) (err error) {
	lock := r.guard.lock
	hasSucceeded := false
	r.guard.setWorking(true)
	var seenLoss error
	defer func() {
		recorded := r.finish(hasSucceeded)
		// Ignore the error: only the holder can write the record, so a loss after it is harmless.
		_ = r.guard.Release(r.guard.values)
		if errors.Is(recorded, ErrUnavailable) {
			err = &runError{lock: lock, ofLock: recorded, ofWork: err}
		} else {
			err = resultOfRun(lock, err, cmp.Or(recorded, seenLoss))
		}
	}()
	run := &JobRun{Scheduled: r.periods.Scheduled(r.start.Period), Attempt: int(r.start.Attempt), guard: r.guard}
	err = work(watchedContext{bind(ctx, r.guard), r.guard}, run)
	if err != nil {
		return err
	}
	// Work that watches its lease may have stopped at the loss. Any other work has finished, and must not run again.
	if r.guard.isWatched.Load() {
		seenLoss = r.guard.Err()
	}
	err = r.guard.awaitCommits()
	hasSucceeded = err == nil && seenLoss == nil
	return err
}

// finish records the result. It also tries that after the lease has ended, since the key may still be there.
func (r *startedRun) finish(hasSucceeded bool) error {
	guard := r.guard
	client := guard.lock.client
	// If Close has begun, it waits for this record as a part of the work.
	holdsUpClose := client.results.Enter()
	loss := guard.Err()
	result := job.Result(r.start, hasSucceeded, r.elapsed())
	end := clock.Now().Add(guard.lock.options.TTL)
	err := r.insistOn(guard.values, result, shortOutage, ignoreFailure)
	// A release without the record of a success would let the job run again, so keep trying for as long as the lease can
	// outlast an outage. The limit is for a server that renews the lease, and refuses only the record. A failed run is
	// retried alike with or without its record, so work that ctx has interrupted need not wait.
	goesOn := hasSucceeded && isOutage(err) && guard.Err() == nil && client.closing.Err() == nil && clock.Until(end) > 0
	if holdsUpClose {
		// Once the result is recorded, Close may release the lock, and has no loss to report. Further tries count as work,
		// for which Close waits only briefly.
		guard.setWorking(goesOn)
		client.results.Leave()
	}
	if goesOn {
		err = r.insistOn(guard.values, result, clock.Until(end), ignoreFailure)
	}
	if err != nil && loss != nil {
		return loss
	}
	return err
}

// insistOn writes a record, and repeats that through an outage for up to limit, or until the lease, ctx or the client
// ends. A job whose start is not recorded runs nowhere, and one whose success is not recorded may run again. onFailure
// gets each error after which the write is repeated.
func (r *startedRun) insistOn(ctx context.Context, record wire.Record, limit time.Duration, onFailure func(error)) error {
	closing := r.guard.lock.client.closing
	end := clock.Now().Add(limit)
	for {
		err := r.write(record)
		if !isOutage(err) || r.guard.Err() != nil || clock.Until(end) <= 0 {
			return err
		}
		onFailure(err)
		select {
		case <-time.After(jittered(shortPoll)):
		case <-ctx.Done():
			return err
		case <-closing.Done():
			return err
		}
	}
}

// write writes a record if the guard's token holds the lock. No context ends it, so that the next record or the release
// does not overtake it.
func (r *startedRun) write(record wire.Record) error {
	lock := r.guard.lock
	request := wire.WriteRecord{Lock: lock.key, Name: r.periods.RecordName(), Token: r.guard.storedToken, Record: record}
	request.Keep, request.KeepLast = r.periods.KeepFor(r.start.Period, r.readAt.Add(r.elapsed()))
	result, err := lock.client.primary.Do(r.guard.values, request, maxLimit)
	if err != nil {
		return lock.failure(recordingRun, ErrUnavailable, fmt.Errorf("the record is not confirmed: %w", err))
	}
	switch result.Kind {
	case wire.Written:
		return nil
	case wire.Gone, wire.Held, wire.WrongType:
		return lock.failure(recordingRun, ErrLost, lossOf(result.Answer))
	default:
		return lock.failure(recordingRun, ErrUnavailable, result.Unexpected())
	}
}

// ignoreFailure stands in for an observer of failed requests.
func ignoreFailure(error) {}

// shortOutage is how long any record is repeated: long enough for a restart of the server. A start is then given up,
// since another instance may fare better.
const shortOutage = 10 * time.Second
