package tenure

// A miss costs the server an attempt and an undo. If it is slow, those fill its time, and no grant arrives
// before its caller has left. So a local queue that has missed at a slow server spaces out its first attempts.
// A longer route delays answers too, and no pause shortens that. So the pace begins only once the delay leaves a
// caller little time for a hand-over, and it ends if the delay stays constant. Rust has the same names.

import (
	"math/rand/v2"
	"time"

	"example.com/tenure/internal/transport"
)

// pace is what one local queue has learnt about the server's speed.
type pace struct {
	// hasMissed says that a caller has sent an attempt and left without the lock, since the last grant.
	hasMissed bool
	// With a longer delay than tolerance, the round trips of a hand-over would have taken most of its wait.
	tolerance time.Duration
	slowUntil time.Time
	// longest doubles with each paced start, and halves with each grant.
	longest   time.Duration
	lastStart time.Time
	// jitter keeps clients that have slowed down together from starting together.
	jitter float64
}

func (p *pace) recordTimeout(now, began time.Time, backlog transport.Backlog) {
	p.hasMissed = true
	p.tolerance = now.Sub(began) / 4
	p.recordBacklog(now, backlog)
}

func (p *pace) recordGrant() {
	p.hasMissed = false
	p.longest /= 2
}

// isSlow reports whether the delay has lasted, so that it is no single stall of the server or of this process.
func (p *pace) isSlow(now time.Time) bool { return now.Before(p.slowUntil) }

// recordBacklog reports whether the callers must keep a pace.
func (p *pace) recordBacklog(now time.Time, backlog transport.Backlog) bool {
	if backlog.IsSteady || !p.isSlow(now) {
		p.slowUntil = time.Time{}
	}
	isSlow := p.isSlow(now)
	isHarmful := backlog.Delay > max(p.tolerance, transport.LongDelay) && !backlog.IsSteady
	if !isSlow && !isHarmful {
		p.longest = 0
		return false
	}
	// A single stall leaves no memory, so the pause ends with it.
	if p.hasMissed && backlog.Delay > transport.LongDelay && (isSlow || backlog.IsLasting) {
		p.slowUntil = now.Add(slowSpan)
	}
	return true
}

// interval is the mean time between the starts of a single caller after a miss, or zero.
func (p *pace) interval(now time.Time, backlog transport.Backlog) time.Duration {
	delay := backlog.Delay
	if !p.recordBacklog(now, backlog) || delay < minPacedDelay {
		return 0
	}
	p.longest = max(p.longest, minDelays*delay)
	return min(p.longest, maxDelays*delay, maxInterval)
}

// pause is how long the next first attempt has yet to wait. More callers get more starts, up to a limit.
func (p *pace) pause(now time.Time, interval time.Duration, callers int) time.Duration {
	if interval == 0 {
		return 0
	}
	share := interval / time.Duration(min(callers, maxPacedCallers))
	next := p.lastStart.Add(time.Duration(float64(share) * p.jitter))
	return max(0, next.Sub(now))
}

func (p *pace) recordStart(now time.Time, interval time.Duration) {
	p.lastStart = now
	p.jitter = 0.5 + rand.Float64()
	if interval > 0 {
		p.longest = 2 * interval
	}
}

const (
	// slowSpan outlasts the quiet moments that the pauses themselves cause.
	slowSpan = 15 * time.Second
	// Below minPacedDelay, the server has no backlog.
	minPacedDelay = 2 * time.Millisecond
	// An interval is from minDelays to maxDelays times the delay.
	minDelays       = 8
	maxDelays       = 128
	maxInterval     = time.Minute
	maxPacedCallers = 16
)
