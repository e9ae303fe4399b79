package job

import (
	"time"

	"example.com/tenure/internal/wire"
)

// Loop decides which scheduled times a job's loop tries to run. Its periods must have a calendar or a length.
type Loop struct {
	Rules
	// CatchUp is how late the loop's first read may be for a missed time.
	CatchUp time.Duration
	// Holder is the percent-encoded label under which this instance records its runs.
	Holder string
	// passed is the time up to which the loop is done with all scheduled times. It is zero before the first read.
	passed time.Time
}

// Around returns the latest scheduled time up to a moment, and the one after it.
func (l *Loop) Around(moment time.Time) (latest, next time.Time) {
	if l.Calendar != nil {
		return l.Calendar.Latest(moment), l.Calendar.Next(moment)
	}
	micros := moment.UnixMicro()
	latest = time.UnixMicro(micros - micros%l.Length.Microseconds())
	return latest, latest.Add(l.Length)
}

// ShouldTry reports whether the loop should try to run the latest scheduled time. began is when the loop began.
//
// Only the first read can lead to a catch-up. If a later one shows a missed time that the loop has passed, the server
// has lost that run's record.
func (l *Loop) ShouldTry(read wire.Reading, latest, began time.Time) bool {
	if l.passed.IsZero() {
		l.passed = began
		if read.Now.Sub(latest) < l.CatchUp && l.wasMissed(read.Record, latest) {
			l.passed = latest.Add(-time.Microsecond)
		}
	}
	return latest.After(l.passed) || l.hasRetryLeft(read.Record, latest)
}

// Pass leaves all scheduled times up to that of a read behind. If the server's clock was set back, the loop follows it,
// and the job's record prevents a second run.
func (l *Loop) Pass(now time.Time) { l.passed = now }

// hasRetryLeft reports whether the run for a scheduled time has begun, and this instance may try it again. An instance
// that has withdrawn a retry may not.
func (l *Loop) hasRetryLeft(last *wire.Record, scheduled time.Time) bool {
	// After a withdrawn first attempt, Attempt is 0.
	if last == nil || last.Period != l.at(scheduled).number || last.Attempt == 0 {
		return false
	}
	hasWithdrawn := last.State == wire.RunFailed && last.TookMillis == 0 && last.Holder == l.Holder
	return !hasWithdrawn && l.isDue(last, scheduled)
}

// wasMissed reports whether the job has run before, and is due for a scheduled time. After a change of schedule, nothing
// is missed while the period of the last run lasts.
func (l *Loop) wasMissed(last *wire.Record, scheduled time.Time) bool {
	if last == nil {
		return false
	}
	lasts := last.Schedule != nil && scheduled.Before(last.Schedule.Ends)
	return (last.Period == l.at(scheduled).number || !lasts) && l.isDue(last, scheduled)
}

func (l *Loop) isDue(last *wire.Record, scheduled time.Time) bool {
	// Ignore the error, which says that another schedule is in force. No run is due then.
	due, _ := l.DueRun(last, scheduled, scheduled)
	return due != nil
}
