package replicas

// When a client at a single address must follow that address again.
//
// A replica that has left may be promoted, and the address may move to it at any later time. If the former primary
// keeps running, only a new connection shows that. So the client reconnects after each departure, and then checks the
// address with a new connection now and then. The interval grows with time, since a failover is likeliest soon after the
// departure, and the replica may never return.
//
// A replica may also come and leave between two looks. Only the server's statistics show that, so the client counts the
// departures. Neither mechanism replaces the other: a check runs beside the request, too late for an idle client's first
// commit, and the count shows nothing if the replica never returns.

import (
	"time"

	"example.com/tenure/internal/clock"
	"example.com/tenure/internal/wire"
)

// Address is what a client has learnt about the servers behind a single address. The zero value has had no look.
type Address struct {
	// leftAt is when a replica was last found gone. nextCheck is zero until then.
	leftAt, nextCheck clock.Instant

	// lookedAt is when a look last showed a primary, or zero.
	lookedAt   clock.Instant
	hasBacklog bool
	// departures is how often a replica had left the primary at the last count, if hasDepartures.
	departures    int64
	hasDepartures bool
	nextCount     clock.Instant

	// replacedID is the history of a primary whose successor the client has met. It is refused until replacedUntil.
	replacedID    string
	replacedUntil clock.Instant
}

// RecordLook notes what any look at a primary shows.
func (a *Address) RecordLook(now clock.Instant, listing wire.Listing) {
	a.lookedAt = now
	a.hasBacklog = listing.HasBacklog
	if listing.FormerID != "" {
		a.replacedID = listing.FormerID
		a.replacedUntil = now.Add(longestSwitch)
	}
	// Such a server has never had a follower.
	if listing.Offset == 0 && !listing.HasBacklog {
		a.departures = 0
		a.hasDepartures = true
	}
}

// IsReplaced reports whether a look shows a primary whose successor the client has met.
func (a *Address) IsReplaced(now clock.Instant, listing wire.Listing) bool {
	return listing.ID == a.replacedID && now < a.replacedUntil
}

// TakeDueCount reports whether the departures must be counted now, and if so, plans the next count. After the first,
// none is needed while replicas confirm, or if a recent look has shown no backlog.
func (a *Address) TakeDueCount(now clock.Instant, doReplicasConfirm bool) bool {
	mayHaveHadFollower := a.hasBacklog || now > a.lookedAt.Add(patience)
	isNeeded := !a.hasDepartures || mayHaveHadFollower && !doReplicasConfirm
	isDue := a.lookedAt != 0 && isNeeded && now >= a.nextCount
	if isDue {
		a.nextCount = now.Add(lookInterval)
	}
	return isDue
}

// RecordCount reports whether a replica has left since the last count.
func (a *Address) RecordCount(now clock.Instant, departures int64) (hasLeft bool) {
	hasLeft = a.hasDepartures && departures > a.departures
	// Nothing dates the departures before the first count, so the address may be about to move.
	if hasLeft || !a.hasDepartures && departures > 0 && a.hasBacklog {
		a.RecordDeparture(now)
	}
	a.departures = departures
	a.hasDepartures = true
	return hasLeft
}

// ForgetCount forgets the count, since the address leads to another server.
func (a *Address) ForgetCount() {
	a.hasDepartures = false
	a.nextCount = 0
}

// RecordDeparture begins the checks anew.
func (a *Address) RecordDeparture(now clock.Instant) {
	a.leftAt = now
	a.nextCheck = now.Add(shortestCheckPause)
}

// IsChecked reports whether the checks have begun.
func (a *Address) IsChecked() bool { return a.nextCheck != 0 }

// TakeDueCheck reports whether a check is due, and if so, plans the one after it.
func (a *Address) TakeDueCheck(now clock.Instant) bool {
	isDue := a.IsChecked() && now >= a.nextCheck
	if isDue {
		pause := time.Duration(now-a.leftAt) / 10
		a.nextCheck = now.Add(min(max(pause, shortestCheckPause), longestCheckPause))
	}
	return isDue
}

const (
	// A check goes with a look, and looks are at most a second apart. So each of the first seconds has one.
	shortestCheckPause = 500 * time.Millisecond
	longestCheckPause  = 10 * time.Second
)

// Each of the first looks after a departure brings a check.
const _ = uint64(lookInterval - shortestCheckPause)
