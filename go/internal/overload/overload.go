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

	"example.com/tenure/internal/invariant"
	"example.com/tenure/internal/wire"
)

// Rule is what one local queue has learnt about overload and the server's speed. Its methods record a timeout when a
// caller's time runs out while it waits for the lock or holds it. A spread is the mean of the random head starts that
// callers get in the queue.
//
// In each method, callers is the number of callers in the local queue, not counting one that is arriving.
type Rule struct {
	// told is the mean head start from the server's last reply that had one. It applies until toldEnd.
	told    time.Duration
	toldEnd time.Time

	// excess is by how many the recent timeouts outnumber twice the grants.
	excess int
	// timeoutsEnd is when the recent timeouts are forgotten. The caller whose timeout last moved timeoutsEnd had waited
	// for timeoutWait.
	timeoutsEnd time.Time
	timeoutWait time.Duration
	// hasCrowdTimedOut says that a recent timeout happened among more than [Crowd] callers, who may have left together
	// and be on their way back.
	hasCrowdTimedOut bool
	// hasDrawn says that the latest caller with a short timeout found the lock crowded, and so drew a random head
	// start. It distinguishes an overload, where callers keep arriving, from a shutdown, where many leave and none
	// arrives.
	hasDrawn bool
	// hiddenTimeoutsUntil is until when callers with a long or no deadline are treated as having a short one, since
	// such a caller has recently given up. A caller whose context can never end is exempt.
	hiddenTimeoutsUntil time.Time

	backoff backoff
}

// Arrival says how a new caller gets its position in the queue.
type Arrival struct {
	// IsPatient says that the caller can wait long, so it keeps the arrival order in any overload.
	IsPatient bool
	// Spread is the caller's mean head start, or zero for none.
	Spread time.Duration
}

// Arrive records a new caller, and returns how to rank it. limit is the caller's timeout from [LimitOf], which may be
// [Unlimited] or [SurelyUnlimited].
func (o *Rule) Arrive(now time.Time, callers int, limit time.Duration) (arrival Arrival) {
	if invariant.IsChecked {
		defer func() { o.checkArrival(now, limit, arrival) }()
	}
	if callers == 0 {
		// Forget the head start that the server has reported. The server ends an overload when its queue empties, and
		// with no waiter here we would not hear of that.
		o.toldEnd = time.Time{}
	}
	if callers == 0 && !o.hasDrawn && !now.Add(o.timeoutWait).Before(o.timeoutsEnd) {
		// All callers have left, and none has come for a whole wait, as after a shutdown. So forget their timeouts.
		o.excess = 0
	}
	if limit == SurelyUnlimited || IsLong(limit) && !now.Before(o.hiddenTimeoutsUntil) {
		return Arrival{IsPatient: true}
	}
	o.hasDrawn = o.isCrowded(now)
	return Arrival{Spread: o.Spread(now)}
}

// IsLong reports whether a caller with this timeout seems able to wait long. If such a caller gives up anyway, [Rule]
// assumes a hidden timeout: one that the context's deadline did not show.
func IsLong(limit time.Duration) bool { return limit > LongWait }

// LimitOf returns the timeout that a context shows: the time until its deadline, or else [Unlimited] or
// [SurelyUnlimited].
func LimitOf(ctx context.Context) time.Duration {
	if deadline, hasDeadline := ctx.Deadline(); hasDeadline {
		return min(time.Until(deadline), Unlimited)
	}
	if ctx.Done() == nil {
		return SurelyUnlimited
	}
	return Unlimited
}

// HeadStart scales the mean head start by a capped random multiple. The multiple must be exponentially distributed, so
// that a caller's chance hardly depends on how long others have waited.
func HeadStart(spread time.Duration, multiple float64) time.Duration {
	return time.Duration(min(multiple, maxMultiple) * float64(spread))
}

// RecordSpread records the mean head start from a server's reply, which is zero without overload.
func (o *Rule) RecordSpread(now time.Time, spread time.Duration) {
	if invariant.IsChecked {
		defer o.checkState()
	}
	if spread > 0 {
		o.told = min(spread, MaxSpread)
		o.toldEnd = now.Add(o.told)
	}
}

func (o *Rule) RecordTimeout(now time.Time, callers int, waited time.Duration, wasHidden bool) {
	if invariant.IsChecked {
		defer o.checkState()
	}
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
	// Remember the timeouts for twice the wait. Callers that give up together come back together, and their next
	// timeouts come only after another whole wait.
	if end := now.Add(2 * waited); end.After(o.timeoutsEnd) {
		o.timeoutsEnd = end
		o.timeoutWait = waited
	}
}

func (o *Rule) RecordGrant() {
	if invariant.IsChecked {
		defer o.checkState()
	}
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

// HasDrawn reports whether the last new caller with a short timeout has found the lock crowded, and so drew a head
// start.
func (o *Rule) HasDrawn() bool { return o.hasDrawn }

// isCrowded reports whether the local queue has recently had many callers, most of which timed out. If they all queued
// in arrival order, each would cost the server an attempt and an undo.
func (o *Rule) isCrowded(now time.Time) bool {
	return o.hasCrowdTimedOut && o.excess >= CrowdTimeouts && now.Before(o.timeoutsEnd)
}

// Report returns the timeouts that a release or an undo reports to the server. timedOutAfter is how long its caller had
// waited if that caller has timed out, or else zero.
func (o *Rule) Report(now time.Time, callers int, timedOutAfter time.Duration) wire.Timeouts {
	// When many callers are timing out and more keep arriving, report a count of CrowdTimeouts. That also tells the
	// server that further callers are about to join.
	if o.hasDrawn && callers > Crowd && o.isCrowded(now) {
		return wire.Timeouts{Count: CrowdTimeouts, Spread: o.timeoutWait}
	}
	if timedOutAfter > 0 {
		// Report twice the wait as the spread, so that the server keeps the overload on for longer. While head starts
		// work, they prevent the wasted grants whose reports would otherwise prolong it.
		return wire.Timeouts{Count: 1, Spread: min(2*timedOutAfter, MaxSpread)}
	}
	return wire.Timeouts{}
}

// RemembersUntil returns until when a local queue without callers must be kept, so that its next callers can use what
// it has learnt. The time may be in the past.
func (o *Rule) RemembersUntil() time.Time {
	ends := [3]time.Time{o.hiddenTimeoutsUntil, o.backoff.slowUntil}
	if o.excess >= CrowdTimeouts {
		ends[2] = o.timeoutsEnd
	}
	return slices.MaxFunc(ends[:], time.Time.Compare)
}

const (
	// Unlimited is the timeout of a caller that has no deadline, but may still be cancelled.
	Unlimited = SurelyUnlimited - 1
	// SurelyUnlimited is the timeout of a caller whose context can never end.
	SurelyUnlimited time.Duration = math.MaxInt64
	// LongWait is the longest timeout that counts as short. It is also how long the rule remembers that a caller with a
	// longer one has given up.
	LongWait = time.Minute

	// Crowd is the number of callers above which a local queue counts as crowded.
	Crowd = 8
)

// These constants have the same values as in the Lua scripts.
const (
	// CrowdTimeouts is the excess of timeouts from which a crowd draws head starts. It is also the count that a crowd
	// reports to the server.
	CrowdTimeouts = 8
	// MaxSpread is the largest mean head start. It limits for how long later callers can overtake a waiter.
	MaxSpread   = 5 * time.Second
	maxMultiple = 11.1
)

// A patient caller can wait for longer than any head start lets others overtake it.
const _ = uint64(LongWait - time.Duration(maxMultiple*float64(MaxSpread)) - 1)
