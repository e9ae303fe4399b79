package job

import (
	"time"

	"example.com/tenure/internal/invariant"
	"example.com/tenure/internal/wire"
)

// checkDue checks what holds for the run that is due after the last one. Either may be nil.
func (r Rules) checkDue(last *wire.Record, due *Due) {
	if r.IsForced {
		invariant.Check(due != nil, "a forced run is always due")
		return
	}
	if due == nil {
		return
	}
	if last == nil || due.period > last.Period {
		invariant.Check(due.IsFirstAttempt(), "a period begins with its first attempt")
		return
	}
	invariant.Check(due.period == last.Period, "no run goes back to an earlier period")
	invariant.Check(last.State != wire.RunSucceeded, "no run follows a success in its period")
	invariant.Check(due.attempt-1 <= r.Retries, "a period has no more retries than allowed")
}

// checkTry checks what holds for a scheduled time that the loop tries. last may be nil.
func (l *Loop) checkTry(last *wire.Record, scheduled time.Time, shouldTry bool) {
	if !shouldTry || l.IsForced || scheduled.After(l.passed) {
		return
	}
	isRetry := last != nil && last.Attempt > 0 && last.State != wire.RunSucceeded
	invariant.Check(isRetry, "a time that the loop has passed is tried only as a retry")
}
