package replicas

// What must hold for the counted replicas, whatever the server has sent.

import (
	"slices"

	"example.com/tenure/internal/clock"
	"example.com/tenure/internal/invariant"
	"example.com/tenure/internal/wire"
)

// CheckState checks what holds between any two replies.
func (s *State) CheckState(now clock.Instant) {
	names := s.Counted()
	for _, e := range s.excused {
		names = append(names, e.name)
	}
	for i, name := range names {
		// All replicas that have left unseen have the zero name.
		invariant.Check(name == Name{} || !slices.Contains(names[:i], name), "a replica is counted or excused, and once")
		invariant.Check(!name.IsTool(), "a tool is never counted")
	}
	for _, replica := range s.counted {
		invariant.Check(!replica.isAbsent || replica.unheardSince != 0, "WAIT asks for each counted replica that is heard")
	}
	if s.LacksWait(now) {
		invariant.Check(!s.MustConfirm() && s.ToAskFor() == 0, "nothing waits for replicas while WAIT does not work")
	}
}

// checkVerdict checks that a confirmed write survives the promotion of any counted replica.
func (s *State) checkVerdict(wait Wait, listing wire.Listing, verdict Verdict) {
	if verdict != Confirmed {
		return
	}
	invariant.Check(listing.IsPrimary || !listing.IsShown, "a demoted primary confirms nothing")
	invariant.Check(!s.awaitsSentinel, "a silent sentinel may be promoting a replica")
	for _, replica := range s.counted {
		invariant.Check(isAmongFirst(listing, wait.Count, replica.name), "each counted replica has a confirmed write")
	}
}

// isAmongFirst reports whether a replica is listed, and fewer than count followers are ahead of it.
func isAmongFirst(listing wire.Listing, count int, name Name) bool {
	replica, isListed := find(listing.Followers, name)
	ahead := 0
	for _, follower := range listing.Followers {
		if follower.Offset > replica.Offset {
			ahead++
		}
	}
	return isListed && ahead < count
}

// checkGivenUp checks the replicas that were counted before a WAIT was judged, and no longer are. Only one on trial may
// go at once and without a warning, unless WAIT does not work.
func (s *State) checkGivenUp(before []counted, now clock.Instant, wait Wait, warning Warning) {
	if s.LacksWait(now) {
		return
	}
	for _, replica := range before {
		if replica.isOnTrial || s.counts(replica.name) {
			continue
		}
		invariant.Check(slices.Contains(warning.GaveUp, replica.name), "a warning names each replica that is given up")
		firstSign := wait.Sent
		if replica.hasMissed {
			firstSign = min(firstSign, replica.failingSince)
		}
		if replica.unheardSince != 0 {
			firstSign = min(firstSign, replica.unheardSince)
		}
		invariant.Check(max(now, wait.Connected) >= firstSign.Add(patience), "no replica is given up early")
	}
}
