// Package clock has the time of leases.
package clock

import "time"

// Instant is a reading of the lease clock, which goes on while the machine is suspended.
type Instant time.Duration

// Now reads the lease clock. Tests replace it with a virtual one.
var Now = System

func (t Instant) Add(span time.Duration) Instant { return t + Instant(span) }

func Until(t Instant) time.Duration { return time.Duration(t - Now()) }

// Trusted is how long a holder may rely on a key with this TTL, from before it sent the request.
// It leaves 1 % and 2 ms for clocks that run at different rates, and a margin for late timers.
func Trusted(ttl time.Duration) time.Duration {
	drift := time.Duration((ttl.Milliseconds()+99)/100+2) * time.Millisecond
	validity := ttl - drift
	margin := min(max(50*time.Millisecond, ttl/50), validity/2)
	return validity - margin
}
