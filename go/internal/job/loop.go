package job

import (
	"cmp"
	"time"

	"example.com/tenure/internal/invariant"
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

// ShouldTry returns the scheduled time that the loop's call is for, and whether to try to run it. That is the latest
// one, unless the loop is done with it and the last run had a former schedule. began is when the loop began.
//
// Only the first read can lead to a catch-up. If a later one shows a missed time that the loop has passed, the server
// has lost that run's record.
func (l *Loop) ShouldTry(read wire.Reading, latest, began time.Time) (scheduled time.Time, shouldTry bool) {
	if invariant.IsChecked {
		defer func() { l.checkTry(read.Record, scheduled, shouldTry) }()
	}
	if l.passed.IsZero() {
		l.passed = began
		if read.Now.Sub(latest) < l.CatchUp && l.wasMissed(read.Record, latest) {
			l.passed = latest.Add(-time.Microsecond)
		}
	}
	if latest.After(l.passed) {
		return latest, true
	}
	scheduled = l.timeForRetry(read, latest)
	return scheduled, l.hasRetryLeft(read.Record, scheduled)
}

// timeForRetry returns the latest scheduled time up to that of the last run, if that run had a former schedule and its
// period lasts, and otherwise latest. A call for that time can only retry the run, whereas one for a later time would
// run the job even after a success.
func (l *Loop) timeForRetry(read wire.Reading, latest time.Time) time.Time {
	last := read.Record
	if last == nil || !l.isFormer(last.Schedule) || !read.Now.Before(last.Schedule.Ends) || last.Period >= latest.Unix() {
		return latest
	}
	covered, _ := l.Around(l.Scheduled(last.Period))
	return covered
}

// Pass leaves all scheduled times up to that of a read behind. If the server's clock was set back, the loop follows it,
// and the job's record prevents a second run.
func (l *Loop) Pass(now time.Time) { l.passed = now }

// Skip leaves the scheduled times before the latest one behind, since no run begins for them any longer. It returns the
// first and the last of those that the loop had not passed, unless the record shows that they had a run. began is when
// the loop began. Call it before [Loop.ShouldTry].
func (l *Loop) Skip(read wire.Reading, latest, began time.Time) (first, last time.Time, areThere bool) {
	_, first = l.Around(cmp.Or(l.passed, began))
	if !first.Before(latest) {
		return first, last, false
	}
	l.passed = latest.Add(-time.Microsecond)
	last, _ = l.Around(l.passed)
	hadRun := first.Equal(last) && read.Record != nil && read.Record.Period == l.at(last).number && read.Record.Attempt > 0
	return first, last, !hadRun
}

// IsOvertaken reports whether a read came too late for a scheduled time, and shows the run for a later one.
func (l *Loop) IsOvertaken(read wire.Reading, scheduled, next time.Time) bool {
	return !read.Now.Before(next) && read.Record != nil && read.Record.Period > l.at(scheduled).number
}

// IsLastAttempt reports whether the last run has no result yet, and leaves no run due for a scheduled time.
func (l *Loop) IsLastAttempt(last *wire.Record, scheduled time.Time) bool {
	if last == nil || last.State != wire.RunStarted {
		return false
	}
	due, err := l.DueRun(last, scheduled, scheduled)
	return due == nil && err == nil
}

// hasRetryLeft reports whether the run for a scheduled time has begun, and this instance may try it again. An instance
// that has withdrawn a retry may not. A run by a former schedule counts for as long as it covers the scheduled time.
func (l *Loop) hasRetryLeft(last *wire.Record, scheduled time.Time) bool {
	// After a withdrawn first attempt, Attempt is 0.
	if last == nil || last.Attempt == 0 {
		return false
	}
	hasWithdrawn := last.State == wire.RunFailed && last.TookMillis == 0 && last.Holder == l.Holder
	due := l.dueFor(last, scheduled)
	if hasWithdrawn || due == nil {
		return false
	}
	return last.Period == l.at(scheduled).number || l.isFormer(last.Schedule) && due.period == last.Period
}

// wasMissed reports whether the job has run before, and is due for a scheduled time. After a change of schedule, nothing
// is missed while the period of the last run lasts.
func (l *Loop) wasMissed(last *wire.Record, scheduled time.Time) bool {
	if last == nil {
		return false
	}
	lasts := last.Schedule != nil && scheduled.Before(last.Schedule.Ends)
	return (last.Period == l.at(scheduled).number || !lasts) && l.dueFor(last, scheduled) != nil
}

// dueFor returns the run that is due for a scheduled time, or nil.
func (l *Loop) dueFor(last *wire.Record, scheduled time.Time) *Due {
	// Ignore the error, which says that another schedule is in force. No run is due then.
	due, _ := l.DueRun(last, scheduled, scheduled)
	return due
}
