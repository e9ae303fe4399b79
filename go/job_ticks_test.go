package tenure

// Calls whose period does not say whether the job has run: on a boundary, in another interval, or after a wrong clock.

import (
	"testing"
	"time"

	"example.com/tenure/internal/wire"
)

var (
	eachHour     = Period{Every: time.Hour}
	eachHalfHour = Period{Every: 30 * time.Minute}
)

func TestATickOnABoundaryRunsOnce(t *testing.T) {
	forJobs(t, func(w *jobWorld) {
		time.Sleep(30*time.Minute - 2*time.Second)
		for range 2 {
			w.calls(w.host(), eachHour, succeeding, JobRan)
			time.Sleep(4 * time.Second)
			w.calls(w.host(), eachHour, w.forbidden, JobDone)
			time.Sleep(time.Hour - 4*time.Second)
		}
	})
}

func TestATickThatHasRunInAnotherIntervalIsRefused(t *testing.T) {
	forJobs(t, func(w *jobWorld) {
		w.calls(w.host(), eachHour, succeeding, JobRan)
		for _, period := range []Period{eachHalfHour, hourly} {
			u := w.host()
			w.mentions(w.calls(u, period, w.forbidden, 0, ErrInvalid), "each interval a key of its own")
			for _, sent := range u.commands() {
				w.check(!sent.calls(wire.AcquireScript), "the refused call has sent %q", sent)
			}
		}
		w.calls(w.host(), Period{Cron: "@hourly", Zone: "UTC", Force: true}, succeeding, JobRan)
		time.Sleep(30 * time.Minute)
		w.calls(w.host(), eachHalfHour, succeeding, JobRan)
	})
}

func TestARunInAnotherIntervalIsSeenUnderTheLock(t *testing.T) {
	forJobsOnOneServer(t, func(w *jobWorld) {
		u := w.host()
		u.set(atStep(attemptAtLock, during(func() { _, _ = w.host().lock.Once(w.Context(), eachHour, 0, succeeding) })))
		w.calls(u, eachHalfHour, w.forbidden, 0, ErrInvalid)
		w.isFree()
	})
}

func TestARunThatBeginsBetweenTheReadsIsNotInAnotherInterval(t *testing.T) {
	forJobsOnOneServer(t, func(w *jobWorld) {
		time.Sleep(30*time.Minute - 50*time.Millisecond)
		u := w.host()
		u.set(atStep(firstReadOfLast, during(func() {
			time.Sleep(60 * time.Millisecond)
			_, _ = w.host().lock.Once(w.Context(), eachHour, 0, succeeding)
		})))
		w.calls(u, eachHour, w.forbidden, JobDone)
	})
}

func TestLoopsWithTwoIntervalsRunEachTickOnce(t *testing.T) {
	forJobsOnOneServer(t, func(w *jobWorld) {
		log := w.at("2024-05-10 03:45 +00")
		old := log.start(eachHour, succeeding)
		log.start(eachHalfHour, succeeding)
		log.after(30*time.Minute, "10 04:00")
		log.hasLogged("another interval", 1)
		old.stop()
		log.after(time.Hour, "10 04:30", "10 05:00")
	})
}

func TestACallFailsAfterTheClockWasSetBackUntilARunIsForced(t *testing.T) {
	forJobsOnOneServer(t, func(w *jobWorld) {
		u := w.host()
		w.setClock("2024-06-10 00:00 +00")
		w.calls(u, nightly, succeeding, JobRan)
		w.setClock("2024-05-10 00:00 +00")
		w.mentions(w.calls(u, nightly, w.forbidden, 0, ErrInvalid), "with Force")

		forced := nightly
		forced.Force = true
		w.calls(u, forced, succeeding, JobRan)
		w.calls(u, nightly, w.forbidden, JobDone)
		w.setClock("2024-05-11 00:00 +00")
		w.calls(u, nightly, succeeding, JobRan)
	})
}
