package tenure

// The guess whether an attempt will be granted. With replicas, WAIT travels only with a likely grant. Any other
// grant takes a second round trip, which repeats the attempt with a WAIT.

import (
	"errors"

	"example.com/tenure/internal/wire"
)

func (a *acquisition) expectsNoGrant() bool {
	if a.announced > 0 {
		return false
	}
	if errors.Is(a.last, ErrBusy) {
		return true
	}
	// A client's waiters have entries ever since it has first met a held lock.
	return a.waiterInfo.Entry != "" && a.lock.client.uncontended.Load() < calmGrants
}

func (a *acquisition) recordContention(answer wire.Kind) {
	client := a.lock.client
	if client.replicas == 0 {
		return
	}
	if answer == wire.Queued || answer == wire.Held {
		client.uncontended.Store(0)
	} else if answer == wire.Granted && a.requests == 1 {
		client.uncontended.Add(1)
	}
}

// calmGrants further round trips of a millisecond cost about as much as one stall of 40 ms on Valkey.
const calmGrants = 32
