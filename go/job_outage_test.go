package tenure

// For how long a job repeats its records during an outage.

import (
	"context"
	"fmt"
	"testing"
	"time"

	"example.com/tenure/internal/wire"
)

// failoverTTL is the TTL that docs/production.md advises for a failover with the default detection.
const failoverTTL = 70 * time.Second

func (w *jobWorld) hostWithTTL(ttl time.Duration) user {
	u := w.userWith(w.options, Options{TTL: ttl})
	u.apply(WithReplicas(w.replicas))
	return u
}

// endingInOutage returns work that takes its host off the network for a span, and ends with this result.
func endingInOutage(u user, span time.Duration, result error) jobWork {
	return func(context.Context, *JobRun) error {
		u.setDown(true)
		time.AfterFunc(span, func() { u.setDown(false) })
		return result
	}
}

func TestAResultOutlastsAnOutageWhileItsLeaseLasts(t *testing.T) {
	forJobs(t, func(w *jobWorld) {
		u := w.hostWithTTL(failoverTTL)
		ctx, cancel := context.WithCancel(w.Context())
		running := w.begin(ctx, u, nightlyTwice, 0, endingInOutage(u, time.Minute, nil))
		waiting := w.begin(w.Context(), w.host(), nightlyTwice, time.Hour, w.forbidden)
		cancel()
		w.ends(running, JobRan)
		w.ends(waiting, JobDone)
	})
}

func TestAFailureIsGivenUpAfterTenSecondsAndItsRunIsRetried(t *testing.T) {
	forJobsOnOneServer(t, func(w *jobWorld) {
		u := w.hostWithTTL(failoverTTL)
		began := time.Now()
		w.calls(u, nightlyTwice, endingInOutage(u, time.Minute, errOfJob), JobRan, errOfJob, ErrUnavailable)
		w.check(time.Since(began) < 2*shortOutage, "the call took %v", time.Since(began))

		w.ends(w.begin(w.Context(), w.host(), nightlyTwice, time.Hour, succeeding), JobRan)
		w.hasRecorded("2 succeeded")
	})
}

func TestAStopWaitsForTheResultThroughAnOutage(t *testing.T) {
	forJobs(t, func(w *jobWorld) {
		log := w.at("2024-05-10 03:59 +00")
		u := w.hostWithTTL(failoverTTL)
		a := log.startOn(u, hourlyTwice, endingInOutage(u, failoverTTL/2, nil))
		log.after(time.Minute, "10 04:00")
		log.start(hourlyTwice, w.forbidden)
		a.stop()
		w.ok(<-a.ended)
		w.hasRecorded("1 succeeded")
		log.after(time.Minute)
	})
}

func TestARecordThatAloneIsRefusedIsGivenUpAtItsLimit(t *testing.T) {
	for _, story := range []struct {
		state      wire.RunState
		ttl, limit time.Duration
		outcome    JobOutcome
	}{
		{wire.RunSucceeded, failoverTTL, failoverTTL, JobRan},
		{wire.RunSucceeded, 5 * time.Second, 10 * time.Second, JobRan},
		{wire.RunStarted, failoverTTL, 10 * time.Second, 0},
	} {
		forJobsOnOneServer(t, func(w *jobWorld) {
			w.pretend(func(_ string, c command) any {
				if writing(story.state, silence)(c) == swallow {
					return noReplicas
				}
				return nil
			})
			began := time.Now()
			w.calls(w.hostWithTTL(story.ttl), nightly, succeeding, story.outcome, ErrUnavailable)
			took := time.Since(began)
			w.check(took >= story.limit && took <= story.limit+shortPoll, "%+v took %v", story, took)
		})
	}
}

func TestAResultIsGivenUpWithItsLease(t *testing.T) {
	forJobsOnOneServer(t, func(w *jobWorld) {
		u := w.userWith(w.options, Options{TTL: failoverTTL, MaxHold: 20 * time.Second})
		began := time.Now()
		w.calls(u, nightly, endingInOutage(u, time.Minute, nil), JobRan, ErrUnavailable)
		w.check(time.Since(began).Truncate(time.Second) == 20*time.Second, "the call took %v", time.Since(began))
	})
}

func TestCloseDoesNotWaitForTheEndOfAnOutageToRecordAResult(t *testing.T) {
	for name, begin := range map[string]func(user){
		"down":   func(u user) { u.setDown(true) },
		"silent": func(u user) { u.set(silence) },
	} {
		// During a short outage, Close waits for the write that is under way, and then for the release.
		for after, limit := range map[time.Duration]time.Duration{time.Second: 2 * maxLimit, 15 * time.Second: maxLimit} {
			t.Run(fmt.Sprint(name, " for ", after), func(t *testing.T) {
				forJobsOnOneServer(t, func(w *jobWorld) {
					u := w.hostWithTTL(failoverTTL)
					running := w.begin(w.Context(), u, nightly, 0, func(context.Context, *JobRun) error {
						begin(u)
						return nil
					})
					time.Sleep(after)
					began := time.Now()
					// Ignore the error, which depends on whether the release has begun by the end of Close.
					_ = u.Close()
					w.check(time.Since(began) <= limit, "Close took %v", time.Since(began))
					w.ends(running, JobRan, ErrUnavailable)
					// The client stays connected for its last release.
					time.Sleep(2 * maxLimit)
				})
			})
		}
	}
}

func TestNoStartIsSentUnderALeaseThatHasEnded(t *testing.T) {
	forJobsOnOneServer(t, func(w *jobWorld) {
		u := w.host()
		u.set(atStep(readOfLastUnderLock, func(command) verdict {
			w.suspended.Add(int64(ttl))
			return pass
		}))
		w.ends(w.begin(w.Context(), u, nightly, time.Hour, succeeding), JobRan)
		w.hasRecorded("1 succeeded")
		w.check(u.count(wire.WriteRecordScript) == 2, "the call has written %d records", u.count(wire.WriteRecordScript))
	})
}
