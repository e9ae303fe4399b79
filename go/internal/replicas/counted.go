package replicas

// One replica that must confirm each write.

import (
	"time"

	"example.com/tenure/internal/clock"
	"example.com/tenure/internal/wire"
)

// Name is a replica, as its primary lists it. The zero value stands for one that the client has not seen.
type Name = wire.FollowerName

type counted struct {
	name Name
	// hasMissed says that this replica has missed the last write. failingSince is when the first of those was sent that
	// it has missed in a row.
	hasMissed    bool
	failingSince clock.Instant
	// unheardSince is when the first of the looks was answered that have shown it gone or silent in a row, or zero.
	unheardSince clock.Instant
	// isAbsent says that the looks have shown enough to give it up, so that no WAIT asks for it.
	isAbsent bool
	// isOnTrial says that it may still load its copy, or lag, and so must answer the next WAIT at once.
	isOnTrial bool
	// wasHeardHere says that it has followed the server that the client now reaches, and not only an earlier one.
	wasHeardHere bool
}

func (c counted) isFailing() bool { return c.hasMissed }

// recordLook notes whether a look shows this replica. hasGap says that the look before it is over 3 s older.
func (c *counted) recordLook(now clock.Instant, listing wire.Listing, hasGap bool) {
	follower, isListed := find(listing.Followers, c.name)
	// One that has left may have been promoted, so it must not be excused after one WAIT.
	c.isOnTrial = c.isOnTrial && isListed
	if isListed && isHeardReplica(follower) {
		// Its first acknowledgement ends the trial of a replica that was loading.
		c.isOnTrial = c.isOnTrial && c.unheardSince == 0
		c.unheardSince = 0
		c.wasHeardHere = listing.ID != ""
		return
	}
	// After a gap, nothing shows that a replica has stayed away. But one that has missed a write keeps its time, or calls
	// that are all short and far apart would never give it up.
	if c.unheardSince == 0 || hasGap && !c.hasMissed {
		c.unheardSince = now
	}
}

// isOverdue reports whether the replica has failed for long enough to be given up after this WAIT.
func (c counted) isOverdue(now clock.Instant, wait Wait) bool {
	if !c.isFailing() {
		return false
	}
	// A replica that is not heard may have been promoted, so the client must first follow the address. Looks count only
	// up to then, since they may come from the former primary.
	followed := now
	if wait.IsAtSingleAddress {
		followed = wait.Connected
	}
	if c.unheardSince != 0 && followed < c.failingSince {
		return false
	}
	return now >= c.failingSince.Add(patience) || c.wasLongUnheard(followed)
}

// wasLongUnheard reports whether the looks had missed the replica for long enough by this time.
func (c counted) wasLongUnheard(at clock.Instant) bool {
	return c.unheardSince != 0 && at >= c.unheardSince.Add(patience)
}

// hasJustLeft reports whether the replica has left this server so lately that a failover may still be under way.
func (c counted) hasJustLeft(now clock.Instant) bool {
	return c.wasHeardHere && c.unheardSince != 0 && now < c.unheardSince.Add(longestSwitch)
}

func find(followers []wire.Follower, name Name) (wire.Follower, bool) {
	for _, follower := range followers {
		if follower.FollowerName == name {
			return follower, true
		}
	}
	return wire.Follower{}, false
}

// IsHeardIn reports whether a listing shows that this replica still acknowledges.
func IsHeardIn(listing wire.Listing, name Name) bool {
	follower, isListed := find(listing.Followers, name)
	return isListed && isHeardReplica(follower)
}

// isHeardReplica reports whether a follower is a replica that still acknowledges, and so is neither cut off nor
// promoted.
func isHeardReplica(f wire.Follower) bool {
	return !f.IsTool() && f.HasLoaded() && f.Silence < silentFrom
}

func mayBePromoted(f wire.Follower) bool { return !f.IsTool() && f.Silence < longestElection }

// silentFrom is the silence from which a replica is no longer heard. The server rounds to whole seconds, so a healthy
// one shows 0 or 1.
const silentFrom = 2 * time.Second
