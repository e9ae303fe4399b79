package overload

// A caller that times out costs the server an attempt and an undo. If it is slow, those fill its time, and no grant
// arrives before its caller has left. So a local queue then spaces out its first attempts. A longer route delays
// answers too, and no backoff shortens that. So a caller backs off only if the delay leaves it little time for a
// hand-over, and not if the delay stays constant or the lock is free.

import (
	"time"

	"example.com/tenure/internal/transport"
)

// backoff is the part of [Rule] that concerns the server's speed.
type backoff struct {
	// hasFailed says that a caller has asked the server in vain, and none has got the lock since.
	hasFailed bool
	// slowDelay is the last delay that has lasted and was too long for its caller. It counts until slowUntil.
	slowDelay time.Duration
	slowUntil time.Time
	// interval doubles with each start, and halves with each grant.
	interval  time.Duration
	lastStart time.Time
	// jitter is in percent of the interval, so that clients do not return together.
	jitter int
}

// IsServerSlow reports whether the delay has lasted, so that it is no single stall.
func (o *Rule) IsServerSlow(now time.Time) bool { return now.Before(o.backoff.slowUntil) }

// MayBackOff is false until a caller has asked the server in vain.
func (o *Rule) MayBackOff() bool { return o.backoff.hasFailed }

// LastStart is when the latest caller made its first attempt.
func (o *Rule) LastStart() time.Time { return o.backoff.lastStart }

// RecordFailure is for a caller that has asked the server, and has left without the lock.
func (o *Rule) RecordFailure(began time.Time, random int) {
	o.backoff.hasFailed = true
	if began.After(o.backoff.lastStart) {
		o.backoff.lastStart = began
	}
	o.backoff.jitter = 50 + random%100
}

// RecordStart is for the first attempt of a caller with this limit.
func (o *Rule) RecordStart(now time.Time, backlog transport.Backlog, limit time.Duration) {
	if interval := o.Interval(now, backlog, limit); interval > 0 {
		o.backoff.interval = 2 * interval
	}
	o.backoff.lastStart = now
}

// NextStart is when a caller with this limit may make its first attempt. It is zero if that need not back off.
func (o *Rule) NextStart(now time.Time, backlog transport.Backlog, limit time.Duration) time.Time {
	interval := o.Interval(now, backlog, limit)
	if interval == 0 {
		return time.Time{}
	}
	return o.backoff.lastStart.Add(interval * time.Duration(o.backoff.jitter) / 100)
}

// Interval learns from the backlog, and returns the mean time between two starts, or zero.
func (o *Rule) Interval(now time.Time, backlog transport.Backlog, timeout time.Duration) time.Duration {
	b := &o.backoff
	if !b.hasFailed {
		return 0
	}
	if IsLong(timeout) {
		timeout = o.timeoutWait
	}
	// The round trips of a hand-over would take most of the wait.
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
	// A single stall leaves no memory, so the backoff ends with it.
	if isHarmful(delay) && (isSlow || backlog.IsLasting) {
		b.slowDelay = delay
		b.slowUntil = now.Add(backoffMemory)
	}
	isConcerned := isHarmful(delay) || isSlow && isHarmful(b.slowDelay)
	// Attempts that come too late even for a free lock would keep a saturated server so.
	canSucceed := backlog.FreeAt.After(b.lastStart) && delay < timeout
	if !isConcerned || canSucceed || delay < minBackoffDelay {
		return 0
	}
	b.interval = max(b.interval, minFactor*delay)
	return min(b.interval, maxFactor*delay, maxInterval)
}

const (
	// backoffMemory outlasts the quiet moments that the backoff itself causes.
	backoffMemory = 15 * time.Second
	// Below minBackoffDelay, the server has recovered.
	minBackoffDelay = 2 * time.Millisecond
	// An interval is from minFactor to maxFactor times the delay.
	minFactor   = 8
	maxFactor   = 128
	maxInterval = time.Minute
)
