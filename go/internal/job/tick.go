package job

// Recognizes a run for the same tick of the hosts' schedulers as a call, although the two fall into different periods.

import (
	"errors"
	"time"

	"example.com/tenure/internal/wire"
)

// ErrOtherInterval is the error of a call whose tick a run in another interval, or another kind of period, has served.
var ErrOtherInterval = errors.New("the job has just run in another interval or kind of period; " +
	"give all hosts the same period, or each interval a key of its own; Force runs the job anyway")

// joins reports whether a call belongs to the period of a run in the job's own record, because only a boundary between
// periods of a length has come between them.
//
// That never holds for a loop, whose calls are for the middle of a period.
func (r Rules) joins(run *wire.Record, called, now time.Time) bool {
	if r.Length == 0 || r.IsForced {
		return false
	}
	window := windowOf(r.Length)
	return run.Period == r.at(called.Add(-window)).number && hasServed(run, called, now, window)
}

// CanClash reports whether a run in another interval can keep a call from running the job. With a name or by force, the
// caller has said which run it wants.
func (r Rules) CanClash() bool { return r.Name == "" && !r.IsForced }

// Clashes reports whether last, the job's last run of any kind, has served a call's tick in another interval, or in
// another kind of period. own is the record of the call's own kind. Either may be nil.
func (r Rules) Clashes(last, own *wire.Record, called, now time.Time) bool {
	if !r.CanClash() || last == nil {
		return false
	}
	period := r.at(called)
	isNamed := last.Period == 0
	// The number of its period identifies a run whose own record is lost.
	isOwn := own != nil && own.FencingToken >= last.FencingToken || last.Period == period.number
	if isNamed || isOwn {
		return false
	}
	length := period.ends.Sub(period.begins)
	// The previous tick of a shorter interval is not this tick.
	if micros := last.FencingToken / last.Period; micros >= minLength.Microseconds() && micros < length.Microseconds() {
		length = time.Duration(micros) * time.Microsecond
	}
	return hasServed(last, called, now, windowOf(length))
}

// hasServed reports whether a run began within the window before a call, or since. Its fencing token gives that time,
// unless the token has run ahead of the clock.
func hasServed(run *wire.Record, called, now time.Time, window time.Duration) bool {
	began := time.UnixMicro(run.FencingToken)
	return run.Attempt > 0 && began.After(called.Add(-window)) && !began.After(now.Add(window))
}

// windowOf returns how far apart two calls for one tick may be, in periods of this length. A sixteenth is far less than
// the time between two ticks.
func windowOf(length time.Duration) time.Duration { return min(length/16, maxWindow) }

const (
	// maxWindow is the resolution of cron, whose next tick is never sooner.
	maxWindow = time.Minute
	// minLength is the shortest length that is estimated from a record, as its start divided by the number of its period.
	// A schedule numbers its periods in seconds, and so would seem to have a length of one second.
	minLength = 1500 * time.Millisecond
)
