package overload

// A caller that times out costs the server an attempt and an undo. A slow server can spend all its time on those, so
// that no grant arrives before its caller has left. A local queue then backs off: it spaces out its callers' first
// attempts.
//
// A caller backs off only if the server's delay leaves it little time for a hand-over. A constant delay causes no
// backoff, since it suggests a long network route, which no backoff shortens. There is also no backoff if the lock was
// seen free, and an answer can arrive in time.

import (
	"time"

	"example.com/tenure/internal/invariant"
	"example.com/tenure/internal/transport"
)

// backoff is the part of [Rule] that concerns the server's speed.
type backoff struct {
	// hasFailed says that a caller has asked the server in vain, and none has got the lock since.
	hasFailed bool
	// slowDelay is the server's last delay that was persistent, and too long for a caller's timeout. It applies until
	// slowUntil.
	slowDelay time.Duration
	slowUntil time.Time
	// interval is the mean time between two first attempts, before its bounds apply. It doubles with each such attempt,
	// and halves with each grant.
	interval  time.Duration
	lastStart time.Time
	// jitter scales the interval by a random percentage, so that clients do not return together.
	jitter int
}

// IsServerSlow reports whether the server has recently had a long delay that persisted, unlike a single stall.
func (o *Rule) IsServerSlow(now time.Time) bool { return now.Before(o.backoff.slowUntil) }

// MayBackOff reports whether a backoff is possible: a caller has asked the server in vain, and none has got the lock
// since.
func (o *Rule) MayBackOff() bool { return o.backoff.hasFailed }

// LastStart is when the latest caller made its first attempt.
func (o *Rule) LastStart() time.Time { return o.backoff.lastStart }

// RecordFailure records that a caller has asked the server, and has left without the lock.
func (o *Rule) RecordFailure(began time.Time, random int) {
	if invariant.IsChecked {
		defer o.checkState()
	}
	o.backoff.hasFailed = true
	if began.After(o.backoff.lastStart) {
		o.backoff.lastStart = began
	}
	o.backoff.jitter = 50 + random%100
}

// RecordStart records the first attempt of a caller with this timeout. During a backoff, it doubles the interval.
func (o *Rule) RecordStart(now time.Time, backlog transport.Backlog, limit time.Duration) {
	if interval := o.Interval(now, backlog, limit); interval > 0 {
		o.backoff.interval = 2 * interval
	}
	o.backoff.lastStart = now
}

// NextStart returns when a caller with this timeout may make its first attempt, or the zero time if it need not back
// off.
func (o *Rule) NextStart(now time.Time, backlog transport.Backlog, limit time.Duration) time.Time {
	interval := o.Interval(now, backlog, limit)
	if interval == 0 {
		return time.Time{}
	}
	return o.backoff.lastStart.Add(interval * time.Duration(o.backoff.jitter) / 100)
}

// Interval updates the backoff from the server's backlog. It returns the mean time between two first attempts, or zero
// if a caller with this timeout need not back off.
func (o *Rule) Interval(now time.Time, backlog transport.Backlog, timeout time.Duration) (interval time.Duration) {
	if invariant.IsChecked {
		defer func() { o.checkInterval(now, backlog, interval) }()
	}
	b := &o.backoff
	if !b.hasFailed {
		return 0
	}
	if IsLong(timeout) {
		timeout = o.timeoutWait
	}
	// A delay is harmful if the round trips of a hand-over would take most of the caller's timeout.
	isHarmful := func(delay time.Duration) bool { return delay > max(transport.LongDelay, timeout/4) }
	delay := backlog.Delay
	if backlog.IsSteady {
		b.slowUntil = time.Time{}
	}
	isSlow := o.IsServerSlow(now)
	if !isSlow && (backlog.IsSteady || delay <= transport.LongDelay) {
		b.interval = 0
		return 0
	}
	// Remember only a delay that persists, so that the backoff for a single stall ends with the stall.
	if isHarmful(delay) && (isSlow || backlog.IsLasting) {
		b.slowDelay = delay
		b.slowUntil = now.Add(backoffMemory)
	}
	isConcerned := isHarmful(delay) || isSlow && isHarmful(b.slowDelay)
	// A lock that was seen free needs no backoff, unless the delay exceeds the timeout. Attempts would then fail
	// anyway, and keep the server saturated.
	canSucceed := backlog.FreeAt.After(b.lastStart) && delay < timeout
	if !isConcerned || canSucceed || delay < minBackoffDelay {
		return 0
	}
	b.interval = max(b.interval, minFactor*delay)
	return min(b.interval, maxFactor*delay, maxInterval)
}

const (
	// backoffMemory is how long a server counts as slow after a persistent delay. It outlasts the quiet moments that
	// the backoff itself causes.
	backoffMemory = 15 * time.Second
	// minBackoffDelay is the delay below which the server counts as recovered.
	minBackoffDelay = 2 * time.Millisecond
	// The backoff's interval is from minFactor to maxFactor times the server's delay.
	minFactor   = 8
	maxFactor   = 128
	maxInterval = time.Minute
)
