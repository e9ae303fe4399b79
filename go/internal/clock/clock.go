// Package clock has the clock by which leases are timed, and the allowance for its drift.
package clock

import "time"

// Instant is a reading of the lease clock, which goes on while the machine is suspended.
type Instant time.Duration

// Now reads the lease clock. Tests replace it with a virtual one.
var Now = System

func (t Instant) Add(span time.Duration) Instant { return t + Instant(span) }

func Until(t Instant) time.Duration { return time.Duration(t - Now()) }

// Drift is the allowance for clocks that run at different rates during a TTL: 1 % and 2 ms.
func Drift(ttl time.Duration) time.Duration {
	return time.Duration((ttl.Milliseconds()+99)/100+2) * time.Millisecond
}

// Trusted returns how long a holder may rely on a key with this TTL, measured from just before it sent the request.
// That is the TTL less the [Drift] and a margin for late timers.
func Trusted(ttl time.Duration) time.Duration {
	validity := ttl - Drift(ttl)
	margin := min(max(50*time.Millisecond, ttl/50), validity/2)
	return validity - margin
}
