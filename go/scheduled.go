package tenure

// A job that keeps its own schedule.

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"example.com/tenure/internal/clock"
	"example.com/tenure/internal/job"
	"example.com/tenure/internal/wire"
)

// RunScheduled runs the work at each scheduled time of the period, on one of the instances that call it. It needs no
// scheduler, and shares the job with [Lock.Once] and the other languages. The period needs Cron or Every.
//
// The server's clock says when a time has come. If the server or the lock is unavailable then, the job may begin late,
// up to the following time. A run that fails is retried at once, here or elsewhere, if [Period].Retries allows it.
//
// When the server first answers, the call catches up on the latest scheduled time if the job has run before, and that
// time was missed less than catchUp ago. Ten minutes cover a restart of all instances, and zero turns this off.
//
// ctx ends only the waiting: a running job finishes and is recorded, and the result is then nil. The work's context has
// the values of ctx, and ends with the lease. Call [Client.Close] afterwards, since it ends the lease of a running job.
//
// An error or a panic of the work is recorded as a failure. The client's logger gets those, and every 10 s an error of
// the lock, such as an outage or a wrong password. None of them ends the call. It returns [ErrInvalid] at once for bad
// arguments and on a quorum, and [ErrClosed] if the client is closed before ctx has ended.
func (l *Lock) RunScheduled(ctx context.Context, period Period, catchUp time.Duration, work func(context.Context, *JobRun) error) error {
	rules, err := l.checkScheduledJob(period, catchUp, work != nil)
	if err != nil {
		return l.failure(beginningJob, ErrInvalid, err)
	}
	loop := &jobLoop{lock: l, began: clock.Now()}
	loop.Loop = job.Loop{Rules: rules, CatchUp: catchUp, Holder: wire.EncodeLabel(l.options.Label)}
	for {
		started, err := loop.awaitRun(ctx)
		switch {
		case started != nil:
			loop.run(ctx, started, work)
		case ctx.Err() != nil:
			return nil
		case l.client.closing.Err() != nil:
			return l.closedError()
		default:
			loop.report(ctx, err)
		}
	}
}

// checkScheduledJob returns the rules of a job's loop, or what is wrong with the call.
func (l *Lock) checkScheduledJob(period Period, catchUp time.Duration, hasWork bool) (job.Rules, error) {
	switch {
	case catchUp < 0:
		return job.Rules{}, fmt.Errorf("the catch-up is %v; it must not be negative", catchUp)
	case period.Name != "":
		return job.Rules{}, errors.New("a period with a Name has no scheduled times; set Cron or Every, or call Once")
	case period.Force:
		return job.Rules{}, errors.New("with Force, each instance would run the job; force a single run with Once")
	}
	return l.checkJob(period, 0, hasWork)
}

// jobLoop is one call of [Lock.RunScheduled].
type jobLoop struct {
	job.Loop
	lock  *Lock
	began clock.Instant
}

// awaitRun waits until the job has started here. Otherwise it returns an error.
func (l *jobLoop) awaitRun(ctx context.Context) (*startedRun, error) {
	for {
		call := &jobCall{lock: l.lock, rules: l.Rules, began: l.began}
		if err := l.read(ctx, call); err != nil {
			return nil, err
		}
		now := call.read.Now
		latest, next := l.Around(now)
		if !l.ShouldTry(call.read, latest, call.called) {
			l.Pass(now)
			l.lock.client.pause(ctx, min(next.Sub(now), maxJobSleep))
			continue
		}
		call.began = clock.Now()
		call.called = latest
		outcome, err := call.settle(ctx, next.Sub(now))
		// After any other error, the scheduled time stays open for the next try.
		if err == nil || errors.As(err, new(job.OtherSchedule)) || errors.Is(err, job.ErrOtherInterval) {
			l.Pass(now)
		}
		if err != nil || outcome == JobRan {
			return call.started, err
		}
		call.warnOfWrongTime(ctx)
	}
}

// read reads the job's record, and retries through an outage for up to jobErrorInterval.
func (l *jobLoop) read(ctx context.Context, call *jobCall) error {
	end := clock.Now().Add(jobErrorInterval)
	var err error
	for pause := minJobPause; !call.isInterrupted(ctx); pause = min(2*pause, maxJobPause) {
		err = call.readRecord(ctx)
		if !isOutage(err) || clock.Until(end) <= 0 {
			return err
		}
		l.lock.client.pause(ctx, min(jittered(pause), clock.Until(end)))
	}
	return call.interruption(ctx, err)
}

// run does the work, which the end of ctx does not interrupt.
func (l *jobLoop) run(ctx context.Context, started *startedRun, work func(context.Context, *JobRun) error) {
	l.lock.meter.count(callGranted)
	err := started.run(context.WithoutCancel(ctx), func(ctx context.Context, run *JobRun) (err error) {
		// A panic would also crash each instance that retries the job.
		defer func() {
			if cause := recover(); cause != nil {
				err = fmt.Errorf("panic: %v\n%s", cause, debug.Stack())
			}
		}()
		return work(ctx, run)
	})
	if err != nil {
		l.lock.client.logger.ErrorContext(ctx, "tenure: a run of the job has failed",
			"key", l.lock.key, "attempt", started.start.Attempt, "error", err)
	}
}

// report logs an error of the lock, and pauses unless the loop has already waited through an outage.
func (l *jobLoop) report(ctx context.Context, err error) {
	l.lock.meter.countCall(err)
	l.lock.client.logger.ErrorContext(ctx, "tenure: the job cannot begin", "key", l.lock.key, "error", err)
	if !isOutage(err) {
		l.lock.client.pause(ctx, jobErrorInterval)
	}
}

const (
	// maxJobSleep is the longest sleep before the server's time is read again, so that a change of its clock is noticed.
	maxJobSleep = time.Minute
	// jobErrorInterval is the time between two errors that a loop reports. A restart of a server is over sooner, and so
	// causes none.
	jobErrorInterval = 10 * time.Second
)
