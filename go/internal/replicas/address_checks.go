package replicas

// When a client at a single address checks where that address leads.
//
// A replica that was given up may be promoted, and the address may move to it at any later time. If the former primary
// keeps running, only a new connection shows that. So the client opens one now and then. The interval grows with time,
// since a failover is likeliest soon after the replica has failed, and the replica may never return.

import (
	"time"

	"example.com/tenure/internal/clock"
)

// AddressChecks is the schedule of the checks. The zero value has none.
type AddressChecks struct {
	givenUpAt, next clock.Instant
}

// Restart begins the schedule anew, since a replica was given up.
func (a *AddressChecks) Restart(now clock.Instant) {
	a.givenUpAt = now
	a.next = now.Add(shortestCheckPause)
}

// HaveBegun reports whether any replica was given up.
func (a *AddressChecks) HaveBegun() bool { return a.next != 0 }

// TakeDue reports whether a check is due, and if so, plans the one after it.
func (a *AddressChecks) TakeDue(now clock.Instant) bool {
	isDue := a.HaveBegun() && now >= a.next
	if isDue {
		pause := time.Duration(now-a.givenUpAt) / 10
		a.next = now.Add(min(max(pause, shortestCheckPause), longestCheckPause))
	}
	return isDue
}

const (
	// A check goes with a look, and looks are a second apart. So each of the first looks has one.
	shortestCheckPause = 500 * time.Millisecond
	longestCheckPause  = 10 * time.Second
)
