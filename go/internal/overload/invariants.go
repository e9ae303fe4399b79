package overload

import (
	"time"

	"example.com/tenure/internal/invariant"
	"example.com/tenure/internal/transport"
)

// checkState checks what holds after any transition.
func (o *Rule) checkState() {
	invariant.Check(0 <= o.excess && o.excess <= 2*CrowdTimeouts, "the excess of timeouts is bounded")
	invariant.Check(max(o.told, o.timeoutWait) <= MaxSpread, "no spread exceeds the largest")
	invariant.Check(!o.backoff.hasFailed || o.backoff.jitter > 0, "a backoff has a jitter")
}

// checkArrival checks what holds after a caller with this timeout has arrived.
func (o *Rule) checkArrival(now time.Time, limit time.Duration, arrival Arrival) {
	o.checkState()
	if arrival.IsPatient {
		invariant.Check(IsLong(limit) && arrival.Spread == 0, "a patient caller can wait long, and gets no head start")
	} else {
		invariant.Check(limit != SurelyUnlimited, "a caller that cannot give up is patient")
	}
	invariant.Check(!o.isCrowded(now) || o.RemembersUntil().After(now), "a crowded queue is remembered")
}

// checkInterval checks what holds after the backoff was updated.
func (o *Rule) checkInterval(now time.Time, backlog transport.Backlog, interval time.Duration) {
	o.checkState()
	invariant.Check(0 <= interval && interval <= maxInterval, "a backoff is bounded")
	if interval > 0 {
		invariant.Check(o.MayBackOff(), "only a failure begins a backoff")
		invariant.Check(!backlog.IsSteady, "a steady delay causes no backoff")
	}
	invariant.Check(!o.IsServerSlow(now) || o.RemembersUntil().After(now), "a slow server is remembered")
}
