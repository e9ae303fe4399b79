// Package job decides from the record of a job's last run whether the job is due, by the rules of docs/schedules.md.
// It sends nothing and reads no clock: all its times are the server's. The tables in testing/jobs keep it equal to the
// Rust library.
package job

import (
	"fmt"
	"time"

	"example.com/tenure/internal/calendar"
	"example.com/tenure/internal/wire"
)

// Periods divide time by a Calendar or into a Length, or they are one period with a Name.
type Periods struct {
	Calendar *calendar.Calendar
	// Tolerance is how early a call may be for a time of the Calendar.
	Tolerance time.Duration
	Length    time.Duration
	Name      string
	// Keep is how long the run in the named period is remembered.
	Keep time.Duration
}

// interval is one period. It is zero for a named one.
type interval struct {
	// number identifies the period in a record.
	number       int64
	begins, ends time.Time
}

// RecordName returns the name of the job's record. All calendars share one, so that hosts with different schedules find
// out.
func (p Periods) RecordName() string {
	switch {
	case p.Calendar != nil:
		return "cron"
	case p.Length > 0:
		return fmt.Sprintf("every.%d", p.Length.Milliseconds())
	default:
		return "period." + wire.EncodeLabel(p.Name)
	}
}

// at returns the period that contains a moment.
func (p Periods) at(moment time.Time) interval {
	switch {
	case p.Calendar != nil:
		scheduled := p.Calendar.ScheduledFor(moment, p.Tolerance)
		return interval{
			number: scheduled.Unix(),
			begins: p.Calendar.OpensAt(scheduled, p.Tolerance),
			ends:   p.Calendar.OpensAt(p.Calendar.Next(scheduled), p.Tolerance),
		}
	case p.Length > 0:
		length := p.Length.Microseconds()
		number := (moment.UnixMicro() + length/2) / length
		begins := number*length - length/2
		return interval{number: number, begins: time.UnixMicro(begins), ends: time.UnixMicro(begins + length)}
	default:
		return interval{}
	}
}

// Scheduled returns the time that the period with this number is for. It is zero for a named period.
func (p Periods) Scheduled(number int64) time.Time {
	switch {
	case p.Calendar != nil:
		return p.Calendar.In(time.Unix(min(number, lastSecond), 0))
	case p.Length > 0:
		length := p.Length.Microseconds()
		return time.UnixMicro(min(number, lastSecond*1e6/length) * length).UTC()
	default:
		return time.Time{}
	}
}

// schedule returns the schedule for the record of a run in the period with this number, or nil without a calendar.
func (p Periods) schedule(number int64) *wire.Schedule {
	if p.Calendar == nil {
		return nil
	}
	return &wire.Schedule{Ends: p.at(p.Scheduled(number)).ends, Zone: p.Calendar.Zone(), Expression: p.Calendar.Expression()}
}

// following returns the periods of a recorded schedule, and reports false if this host cannot read that.
func (p Periods) following(recorded *wire.Schedule) (Periods, bool) {
	theirs, err := calendar.New(recorded.Expression, recorded.Zone)
	if err != nil {
		return p, false
	}
	p.Calendar = theirs
	return p, true
}

// KeepFor returns how long from now on the record of the period with this number is kept, and how long its copy as
// the job's last run.
func (p Periods) KeepFor(number int64, now time.Time) (record, last time.Duration) {
	if p.Name != "" {
		return p.Keep, max(p.Keep, keepRun)
	}
	next := p.at(p.at(p.Scheduled(number)).ends)
	left := min(max(0, next.ends.Sub(now)), maxLeft)
	if p.Calendar != nil {
		left += keepMissed
	}
	return max(left, keepRun), max(left, keepRun)
}

// DueAgainIn detects a clock that was set back by more than a period since the run in the period with this number. It
// then returns the time until the job is due again, and otherwise zero.
func (p Periods) DueAgainIn(number int64, now time.Time) time.Duration {
	ran := p.at(p.Scheduled(number))
	if !ran.begins.After(p.at(now).ends) {
		return 0
	}
	return ran.ends.Sub(now)
}

// OffSchedule returns the scheduled time of a call, and reports whether the call is so late for it that its scheduler
// probably has another expression or zone.
func (p Periods) OffSchedule(call time.Time) (scheduled time.Time, isFar bool) {
	if p.Calendar == nil {
		return time.Time{}, false
	}
	scheduled = p.Calendar.ScheduledFor(call, p.Tolerance)
	return p.Calendar.In(scheduled), call.Sub(scheduled) >= max(far, p.Tolerance)
}

const (
	// keepRun is the shortest time for which a run is remembered, unless its period has a name. It is long so that no
	// run is repeated if a clock is wrong for a while.
	keepRun = 7 * 24 * time.Hour
	// keepMissed is how long a run by a calendar is remembered after the next period. A job that has stopped running
	// can be noticed only while its record exists.
	keepMissed = 366 * 24 * time.Hour
	// far is longer than a container takes to start, and shorter than the 15 minutes by which zones differ at least.
	far = 5 * time.Minute

	// lastSecond, in the year 5000, and maxLeft keep the sums from overflowing for a record of any period.
	lastSecond = 95_617_584_000
	maxLeft    = 100 * keepMissed
)

// The smallest difference between two zones counts as far.
const _ = uint64(15*time.Minute - far - 1)
