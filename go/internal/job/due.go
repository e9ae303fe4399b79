package job

import (
	"fmt"
	"math"
	"slices"
	"time"

	"example.com/tenure/internal/calendar"
	"example.com/tenure/internal/invariant"
	"example.com/tenure/internal/wire"
)

// Rules say when a call may run its job.
type Rules struct {
	Periods
	// Former has the schedules from which this one takes over.
	Former   []*calendar.Calendar
	Retries  int64
	IsForced bool
}

// Due is a run that is due.
type Due struct {
	// Periods are those of the call, or those of the last run if this run follows its schedule.
	Periods Periods
	// Replaced is the last run's schedule, if this run replaces it without having named it as a former one.
	Replaced *wire.Schedule

	period, attempt int64
	schedule        *wire.Schedule
	// overridden is the result that this run replaces in its period, if there is one.
	overridden *wire.Record
}

// OtherSchedule is the error of a call whose job last ran by another schedule, which is still in force.
type OtherSchedule string

func (o OtherSchedule) Error() string { return string(o) }

// DueRun returns the run that is due for a call that began at the time called. It returns nil if the last run, which may
// be nil, has settled the call's period, and otherwise may fail with [OtherSchedule].
//
// The decision is final only under the lock, since another client may run the job after the record was read.
func (r Rules) DueRun(last *wire.Record, called, now time.Time) (due *Due, _ error) {
	if invariant.IsChecked {
		defer func() { r.checkDue(last, due) }()
	}
	if last != nil && last.Schedule != nil && r.Calendar != nil && !means(r.Calendar, last.Schedule) {
		return r.dueAfterOther(last, called, now)
	}
	due = r.dueBy(r.Periods, last, called, now)
	if due != nil {
		due.schedule = r.schedule(due.period)
	}
	return due, nil
}

// HasOvertaken reports whether an unfinished run began after the grant with the fencing token granted. If so, the
// caller has lost its lock, and the run may be alive. before, which may be nil, is the record that the caller read
// before its grant. That run is older even if a clock change has given it a greater token.
func HasOvertaken(run *wire.Record, granted int64, before *wire.Record) bool {
	isNew := before == nil || before.FencingToken != run.FencingToken
	return run.State == wire.RunStarted && run.FencingToken > granted && isNew
}

func means(c *calendar.Calendar, recorded *wire.Schedule) bool {
	return c.Means(recorded.Expression, recorded.Zone)
}

// isFormer reports whether this schedule takes over from a recorded one, which may be nil.
func (r Rules) isFormer(recorded *wire.Schedule) bool {
	return recorded != nil && slices.ContainsFunc(r.Former, func(former *calendar.Calendar) bool { return means(former, recorded) })
}

// dueBy is dueIn for the call's period among these periods. The last run, if any, must have had the same schedule.
func (r Rules) dueBy(periods Periods, last *wire.Record, called, now time.Time) *Due {
	number := periods.at(called).number
	if last == nil {
		return r.dueIn(number, nil)
	}
	// A forced run replaces a record from the future, which would keep the job from running until the clock has caught up.
	if r.IsForced && periods.DueAgainIn(last.Period, now) > 0 {
		return &Due{Periods: r.Periods, period: number, attempt: 1, overridden: resultOf(last)}
	}
	if periods.Calendar != nil && covers(last, periods.Scheduled(number)) || r.joins(last, called, now) {
		return r.dueIn(last.Period, last)
	}
	return r.dueIn(number, last)
}

// covers reports whether a run has served a scheduled time of its own schedule.
//
// Versions of tzdata can put one scheduled time an hour or two apart, so a time before the recorded end of the period
// normally belongs to the run. The exception is the next time, which an update has moved before that end. It is more
// than two hours after the run's time, and nearer to the end.
func covers(run *wire.Record, scheduled time.Time) bool {
	if run.Schedule == nil || !scheduled.Before(run.Schedule.Ends) {
		return false
	}
	afterRun := scheduled.Sub(time.Unix(min(run.Period, lastSecond), 0))
	isNextTime := afterRun > 2*time.Hour && run.Schedule.Ends.Sub(scheduled) < afterRun
	return !isNextTime
}

// dueIn returns the run that is due in the period with this number, without its schedule. A run in a later period
// counts as one in this period.
func (r Rules) dueIn(number int64, last *wire.Record) *Due {
	if last == nil || last.Period < number {
		return &Due{Periods: r.Periods, period: number, attempt: 1}
	}
	again := &Due{Periods: r.Periods, period: last.Period, attempt: min(last.Attempt+1, math.MaxUint32)}
	if last.State != wire.RunSucceeded && last.Attempt <= r.Retries {
		return again
	}
	if !r.IsForced {
		return nil
	}
	again.overridden = resultOf(last)
	return again
}

// dueAfterOther is DueRun for a last run that had another schedule.
func (r Rules) dueAfterOther(last *wire.Record, called, now time.Time) (*Due, error) {
	theirs := last.Schedule
	takesOver := r.isFormer(theirs)
	lasts := called.Before(theirs.Ends)
	if lasts && !r.IsForced && !takesOver {
		return nil, OtherSchedule(fmt.Sprintf("the job last ran by %.200q in %.64q, whose period lasts until %s, but this call has %q in %q; "+
			"give all hosts the same schedule, or to change it, name the old one in Was; "+
			`after a rollback, see "Rolling back a schedule" in docs/schedules.md`,
			theirs.Expression, theirs.Zone, theirs.Ends.UTC().Format(time.RFC3339), r.Calendar.Expression(), r.Calendar.Zone()))
	}
	// A run that is forced from another zone, as from a laptop, keeps the recorded schedule. Replacing it would make
	// the job's regular hosts fail.
	if r.IsForced && !takesOver && !r.Calendar.IsIn(theirs.Zone) {
		if periods, isKnown := r.following(theirs); isKnown {
			return r.byScheduleOf(last, r.dueBy(periods, last, called, now)), nil
		}
		return r.byScheduleOf(last, r.dueIn(last.Period, last)), nil
	}
	// A run covers all times up to its own, even those of another schedule.
	number := r.at(called).number
	if !r.IsForced && number <= last.Period {
		return r.byScheduleOf(last, r.dueIn(last.Period, last)), nil
	}
	due := &Due{Periods: r.Periods, period: number, attempt: 1, schedule: r.schedule(number)}
	if lasts {
		due.overridden = resultOf(last)
	}
	if !takesOver {
		due.Replaced = theirs
	}
	return due, nil
}

// byScheduleOf makes a due run, if there is one, follow the schedule of the last run instead of the call's own.
func (r Rules) byScheduleOf(last *wire.Record, due *Due) *Due {
	if due == nil {
		return nil
	}
	due.Periods, _ = r.following(last.Schedule)
	due.schedule = last.Schedule
	if due.period != last.Period {
		due.schedule = due.Periods.schedule(due.period)
	}
	return due
}

// resultOf returns the record if its run has ended, and otherwise nil.
func resultOf(record *wire.Record) *wire.Record {
	if record.State == wire.RunStarted {
		return nil
	}
	return record
}

// Scheduled returns the time that the run is for. It is zero for a named period.
func (d *Due) Scheduled() time.Time { return d.Periods.Scheduled(d.period) }

// IsFirstAttempt reports whether no run has begun in the period.
func (d *Due) IsFirstAttempt() bool { return d.attempt == 1 }

// Start returns the record of the run's start. The holder is a percent-encoded label.
func (d *Due) Start(fencingToken int64, holder string) wire.Record {
	return wire.Record{
		FencingToken: fencingToken,
		Period:       d.period,
		Attempt:      d.attempt,
		State:        wire.RunStarted,
		Holder:       holder,
		Schedule:     d.schedule,
	}
}

// Withdrawal returns the record that replaces the start if the job did not begin after all, so that no attempt is used
// up. For a forced run, that is the earlier result with the new fencing token.
func (d *Due) Withdrawal(start wire.Record) wire.Record {
	if d.overridden != nil {
		restored := *d.overridden
		restored.FencingToken = start.FencingToken
		return restored
	}
	start.Attempt--
	start.State = wire.RunFailed
	return start
}

// Result returns the record that replaces the start when the run has ended.
func Result(start wire.Record, hasSucceeded bool, took time.Duration) wire.Record {
	start.State = wire.RunSucceeded
	start.TookMillis = took.Milliseconds()
	if !hasSucceeded {
		start.State = wire.RunFailed
		// A failure after no time would look like a withdrawal.
		start.TookMillis = max(1, start.TookMillis)
	}
	return start
}
