package tenure

import "time"

// instant is a reading of the lease clock, which goes on while the machine is suspended.
type instant time.Duration

// now reads the lease clock. Tests replace it with a virtual one.
var now = systemClock

func (t instant) add(span time.Duration) instant { return t + instant(span) }

func until(t instant) time.Duration { return time.Duration(t - now()) }

// trusted is how long a holder may rely on a key with this TTL, from before it sent the request.
// It leaves 1 % and 2 ms for clocks that run at different rates, and a margin for late timers.
func trusted(ttl time.Duration) time.Duration {
	drift := time.Duration((ttl.Milliseconds()+99)/100+2) * time.Millisecond
	validity := ttl - drift
	margin := min(max(50*time.Millisecond, ttl/50), validity/2)
	return validity - margin
}
