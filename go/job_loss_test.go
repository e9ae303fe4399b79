package tenure

// What a job records if its lease ends before its work, while the server still has its key.

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

var heldForASecond = Options{MaxHold: time.Second}

// sending returns work that takes steps for three seconds, and returns nil as soon as a step says to stop.
func sending(mustStop func(context.Context, *JobRun) bool) jobWork {
	return func(ctx context.Context, run *JobRun) error {
		for step := 0; step < 10 && !mustStop(ctx, run); step++ {
			time.Sleep(300 * time.Millisecond)
		}
		return nil
	}
}

func TestAJobThatStopsAtALossHasFailed(t *testing.T) {
	background := context.Background()
	for name, mustStop := range map[string]func(context.Context, *JobRun) bool{
		"the error of ctx":  func(ctx context.Context, _ *JobRun) bool { return ctx.Err() != nil },
		"the cause of ctx":  func(ctx context.Context, _ *JobRun) bool { return context.Cause(ctx) != nil },
		"the run's context": func(_ context.Context, run *JobRun) bool { return run.Context().Err() != nil },
		"the run's error":   func(_ context.Context, run *JobRun) bool { return run.Err() != nil },
		"an extension":      func(_ context.Context, run *JobRun) bool { return run.Extend(background, ttl) != nil },
		"the end of ctx": func(ctx context.Context, _ *JobRun) bool {
			<-ctx.Done()
			return true
		},
		"a read with ctx": func(ctx context.Context, run *JobRun) bool {
			return run.Data().Read(ctx, "EXISTS", run.guard.lock.key+":sent").Err() != nil
		},
		"a commit": func(_ context.Context, run *JobRun) bool {
			increment := func(p redis.Pipeliner) { p.Incr(background, run.guard.lock.key+":sent") }
			return run.Data().Commit(background, increment) != nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			forJobsOnOneServer(t, func(w *jobWorld) {
				u := w.hostWith(heldForASecond)
				ofLock, ofWork := u.lock.SplitError(w.calls(u, nightly, sending(mustStop), JobRan, ErrLost))
				w.mentions(ofLock, "MaxHold")
				w.ok(ofWork)
				w.hasRecorded("1 failed")
				w.isFree()
			})
		})
	}
}

func TestAJobThatFinishesUnawareOfItsLossHasSucceeded(t *testing.T) {
	forJobs(t, func(w *jobWorld) {
		w.calls(w.hostWith(heldForASecond), nightly, func(ctx context.Context, run *JobRun) error {
			// None of these can make the work stop later.
			_ = ctx.Value("user")
			_ = run.Context()
			err := errors.Join(run.Err(), ctx.Err(), context.Cause(ctx), run.Context().Err())
			time.Sleep(2 * time.Second)
			return err
		}, JobRan)
		w.hasRecorded("1 succeeded")
		w.isFree()
	})
}

func TestAJobThatHoldsTheChannelOfItsContextFailsAtALoss(t *testing.T) {
	forJobsOnOneServer(t, func(w *jobWorld) {
		w.calls(w.hostWith(heldForASecond), nightly, func(ctx context.Context, _ *JobRun) error {
			done := ctx.Done()
			w.ok(ctx.Err())
			<-done
			return nil
		}, JobRan, ErrLost)
		w.hasRecorded("1 failed")
	})
}

func TestAJobThatFinishesDuringAShutdownRunsOnce(t *testing.T) {
	for name, finish := range map[string]func(context.Context){
		"it has used the channel": func(ctx context.Context) { <-ctx.Done() },
		"it then outlasts its lease": func(ctx context.Context) {
			if ctx.Err() != nil {
				time.Sleep(2 * time.Second)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			forJobsOnOneServer(t, func(w *jobWorld) {
				service, shutDown := context.WithCancel(w.Context())
				defer shutDown()
				period := Period{Name: "tonight", Retries: 1}
				work := func(ctx context.Context, _ *JobRun) error {
					shutDown()
					finish(ctx)
					return nil
				}
				w.ends(w.begin(service, w.hostWith(heldForASecond), period, 0, work), JobRan)
				w.calls(w.host(), period, w.forbidden, JobDone)
			})
		})
	}
}

func TestGuardedCallsThatSucceedLeaveAJobUnawareOfItsLoss(t *testing.T) {
	forJobsOnOneServer(t, func(w *jobWorld) {
		w.calls(w.hostWith(heldForASecond), nightly, func(ctx context.Context, run *JobRun) error {
			sent := run.guard.lock.key + ":sent"
			w.ok(run.Data().Commit(ctx, func(p redis.Pipeliner) { p.Incr(ctx, sent) }))
			w.ok(run.Data().Read(run.Context(), "GET", sent).Err())
			time.Sleep(2 * time.Second)
			return nil
		}, JobRan)
		w.hasRecorded("1 succeeded")
	})
}

func TestALossAfterAJobHasReturnedLeavesItsSuccess(t *testing.T) {
	forJobsOnOneServer(t, func(w *jobWorld) {
		u := w.hostWith(heldForASecond)
		u.set(atStep(writeOfResult, during(func() {})))
		w.calls(u, nightly, func(ctx context.Context, _ *JobRun) error {
			time.Sleep(950 * time.Millisecond)
			return ctx.Err()
		}, JobRan)
		w.hasRecorded("1 succeeded")
	})
}

func TestAScheduledRunThatStopsAtALossIsReportedAndRetried(t *testing.T) {
	forJobsOnOneServer(t, func(w *jobWorld) {
		log := w.at("2024-05-10 03:59 +00")
		log.startOn(w.hostWith(heldForASecond), Period{Every: time.Hour, Retries: 1}, untilLost)
		log.after(2*time.Minute, "10 04:00", "10 04:00 #2")
		log.hasLogged("a run of the job has failed", 2)
		w.hasRecorded("2 failed")
	})
}
