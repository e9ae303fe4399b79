// Package overload decides how the callers of a local queue wait at a crowded lock or a slow server. It does no I/O.
//
// When waiters time out, the arrival order serves whoever is about to leave. So at an overloaded lock,
// each caller with a short timeout draws a head start. This is the client's half of that rule, and the scripts have
// the other. Rust has the same names, and runs the same cases from testing/overload.
package overload

import (
	"context"
	"math"
	"slices"
	"time"

	"example.com/tenure/internal/wire"
)

// Rule is what one local queue has learnt. A timeout is a caller whose time has run out while it waited
// or held the lock.
//
// In each method, callers is how many wait in the local queue, without one that arrives.
type Rule struct {
	// told is the spread in the server's last reply that had one. It applies until toldEnd.
	told    time.Duration
	toldEnd time.Time

	// excess is by how many the recent timeouts outnumber twice the grants.
	excess int
	// The recent timeouts count until timeoutsEnd. timeoutWait is the wait of the one that counts the longest.
	timeoutsEnd time.Time
	timeoutWait time.Duration
	// hasCrowdTimedOut says that one of them happened in a crowd, which may have left together and be on its way back.
	hasCrowdTimedOut bool
	// hasDrawn says that the last newcomer with a short timeout has found a crowd. In a shutdown, many leave and nobody comes.
	hasDrawn bool
	// Until hiddenTimeoutsUntil, callers that show no limit are taken to have an invisible one.
	hiddenTimeoutsUntil time.Time

	backoff backoff
}

// Arrival is how a new caller takes its place.
type Arrival struct {
	// A patient caller can wait long, so it keeps the arrival order in any overload.
	IsPatient bool
	// Spread is its mean head start, or zero.
	Spread time.Duration
}

// Arrive takes the limit that the caller shows, which may be [Unlimited] or [SurelyUnlimited].
func (o *Rule) Arrive(now time.Time, callers int, limit time.Duration) Arrival {
	if callers == 0 {
		// The server ends an overload when its queue empties, and tells only waiters.
		o.toldEnd = time.Time{}
	}
	if callers == 0 && !o.hasDrawn && !now.Add(o.timeoutWait).Before(o.timeoutsEnd) {
		// They have all left, and nobody has come for a whole wait, as after a shutdown.
		o.excess = 0
	}
	if limit == SurelyUnlimited || IsLong(limit) && !now.Before(o.hiddenTimeoutsUntil) {
		return Arrival{IsPatient: true}
	}
	o.hasDrawn = o.isCrowded(now)
	return Arrival{Spread: o.Spread(now)}
}

// IsLong reports whether a caller with this limit seems able to wait long. Its timeout is a hidden one.
func IsLong(limit time.Duration) bool { return limit > LongWait }

// LimitOf is the limit that a caller with this context shows.
func LimitOf(ctx context.Context) time.Duration {
	if deadline, hasDeadline := ctx.Deadline(); hasDeadline {
		return min(time.Until(deadline), Unlimited)
	}
	if ctx.Done() == nil {
		return SurelyUnlimited
	}
	return Unlimited
}

// HeadStart takes a multiple with an exponential distribution, so that a caller's chance hardly depends on how long others have waited.
func HeadStart(spread time.Duration, multiple float64) time.Duration {
	return time.Duration(min(multiple, maxMultiple) * float64(spread))
}

// RecordSpread takes the spread of a reply, which is zero without overload.
func (o *Rule) RecordSpread(now time.Time, spread time.Duration) {
	if spread > 0 {
		o.told = min(spread, MaxSpread)
		o.toldEnd = now.Add(o.told)
	}
}

func (o *Rule) RecordTimeout(now time.Time, callers int, waited time.Duration, wasHidden bool) {
	if wasHidden {
		o.hiddenTimeoutsUntil = now.Add(LongWait)
	}
	if !now.Before(o.timeoutsEnd) {
		o.excess = 0
		o.hasCrowdTimedOut = false
	}
	o.hasCrowdTimedOut = o.hasCrowdTimedOut || callers > Crowd
	o.excess = min(o.excess+1, 2*CrowdTimeouts)
	waited = min(waited, MaxSpread)
	// Callers that give up together come back together, and time out again only after a whole wait.
	if end := now.Add(2 * waited); end.After(o.timeoutsEnd) {
		o.timeoutsEnd = end
		o.timeoutWait = waited
	}
}

func (o *Rule) RecordGrant() {
	o.excess = max(0, o.excess-2)
	o.backoff.hasFailed = false
	o.backoff.interval /= 2
}

// Spread is the mean head start of a newcomer with a short timeout, or zero.
func (o *Rule) Spread(now time.Time) time.Duration {
	if now.Before(o.toldEnd) {
		return o.told
	}
	if o.isCrowded(now) {
		return o.timeoutWait
	}
	return 0
}

// HasDrawn reports whether the last newcomer with a short timeout has found a crowd.
func (o *Rule) HasDrawn() bool { return o.hasDrawn }

// isCrowded reports whether many callers mostly time out. In arrival order, each would cost two scripts.
func (o *Rule) isCrowded(now time.Time) bool {
	return o.hasCrowdTimedOut && o.excess >= CrowdTimeouts && now.Before(o.timeoutsEnd)
}

// Report is for a release or an undo. timedOutAfter is the wait of its caller if that has timed out, or else zero.
func (o *Rule) Report(now time.Time, callers int, timedOutAfter time.Duration) wire.Timeouts {
	// A crowd's report also says that further callers are about to join.
	if o.hasDrawn && callers > Crowd && o.isCrowded(now) {
		return wire.Timeouts{Count: CrowdTimeouts, Spread: o.timeoutWait}
	}
	if timedOutAfter > 0 {
		// Twice, since draws prevent the wasted grants that would prolong such an overload.
		return wire.Timeouts{Count: 1, Spread: min(2*timedOutAfter, MaxSpread)}
	}
	return wire.Timeouts{}
}

// RemembersUntil is how long a local queue without callers must be kept. It may be in the past.
func (o *Rule) RemembersUntil() time.Time {
	ends := [3]time.Time{o.hiddenTimeoutsUntil, o.backoff.slowUntil}
	if o.excess >= CrowdTimeouts {
		ends[2] = o.timeoutsEnd
	}
	return slices.MaxFunc(ends[:], time.Time.Compare)
}

const (
	// Unlimited is the limit of a caller that shows none, but may still be cancelled.
	Unlimited = SurelyUnlimited - 1
	// SurelyUnlimited is the limit of a caller whose wait cannot run out.
	SurelyUnlimited time.Duration = math.MaxInt64
	// LongWait is the longest timeout that is short, and how long a hidden one counts.
	LongWait = time.Minute

	// More callers than this are a crowd.
	Crowd = 8
)

// These are as in the scripts.
const (
	// CrowdTimeouts is the excess from which a crowd draws, and the count in its report.
	CrowdTimeouts = 8
	// MaxSpread limits for how long later callers can overtake a waiter.
	MaxSpread   = 5 * time.Second
	maxMultiple = 11.1
)
