package primary

// What must hold after each reply, whatever the server has sent.

import (
	"example.com/tenure/internal/clock"
	"example.com/tenure/internal/eviction"
	"example.com/tenure/internal/invariant"
	"example.com/tenure/internal/replicas"
	"example.com/tenure/internal/wire"
)

// snapshot has the parts of a [State] with which the checks compare it after a reply.
type snapshot struct {
	Standing
	counted            int
	isBlind            bool
	mustReconnectSince clock.Instant
}

func (s *State) snapshot() snapshot {
	return snapshot{
		Standing:           s.Standing(),
		counted:            len(s.replicas.Counted()),
		isBlind:            s.blindness != nil,
		mustReconnectSince: s.mustReconnectSince,
	}
}

// checkLook checks the step for a greeting, or for a look that has followed no WAIT.
func (s *State) checkLook(before snapshot, now clock.Instant, actions Actions) {
	s.checkState(now)
	s.checkActions(before, now, actions)
	after := s.snapshot()
	if after.isBlind == before.isBlind {
		invariant.Check(after.counted >= before.counted, "only a missed write gives a replica up")
	}
	if after.isBlind && !before.isBlind {
		unnamed := wire.ListingOfUnnamed(before.counted).Followers
		invariant.Check(after.counted >= len(unnamed), "a client that goes blind waits for as many replicas as before")
	}
	if actions.Refuse {
		invariant.Check(after == before, "nothing is learned from a replaced primary")
	}
}

// checkVerdict checks the step for a WAIT.
func (s *State) checkVerdict(before snapshot, now clock.Instant, wait replicas.Wait, verdict replicas.Verdict, actions Actions) {
	s.checkState(now)
	s.checkActions(before, now, actions)
	if verdict == replicas.Confirmed && before.mustReconnectSince != 0 {
		isOnNewConnection := wait.Connected >= before.mustReconnectSince
		invariant.Check(isOnNewConnection && actions.Leave, "no write passes a departure on the old connections")
	}
	if s.isAtSingleAddress && actions.Warning.GaveUp != nil {
		invariant.Check(s.address.IsChecked(), "the address may move to a given-up replica")
	}
}

// checkState checks what holds between any two replies.
func (s *State) checkState(now clock.Instant) {
	s.replicas.CheckState(now)
	if !s.settings.CountsReplicas {
		invariant.Check(!s.Standing().MustConfirm && s.blindness == nil, "the user's number of replicas replaces this rule")
	}
	if s.settings.AcceptsEviction {
		invariant.Check(s.eviction == eviction.State{}, "accepted evictions are not tracked")
	}
	if s.blindness != nil {
		for _, name := range s.replicas.Counted() {
			invariant.Check(name.IP == wire.Unnamed || name == replicas.Name{}, "no WAIT can confirm a replica by name")
		}
	}
	if s.mayHaveFormerPrimary || s.mustReconnectSince != 0 {
		invariant.Check(s.address.IsChecked(), "a departure begins the address's checks")
	}
}

// checkActions checks that the actions report each change that concerns the client, and no other.
func (s *State) checkActions(before snapshot, now clock.Instant, actions Actions) {
	hasLeft := before.MayHaveFormerPrimary || actions.Leave
	invariant.Check(s.mayHaveFormerPrimary == hasLeft, "a former primary is suspected from the first time that the client leaves")
	beginsToRefuse := before.Eviction.Pressure(now) == eviction.None && s.eviction.Pressure(now) != eviction.None
	invariant.Check(beginsToRefuse == (actions.Refusal != eviction.None), "the user is told once when locks begin to be refused")
	if before.mustReconnectSince != 0 && s.mustReconnectSince == 0 {
		invariant.Check(actions.Leave, "only leaving ends the demand for a new connection")
	}
	if s.graceEnd != before.GraceEnd {
		invariant.Check(actions.CheckLeases, "holders must use the grace after a restart")
		invariant.Check(s.graceEnd <= now.Add(RestartGrace), "the grace is bounded")
	}
	if actions.CheckAddress {
		invariant.Check(s.isAtSingleAddress && s.address.IsChecked(), "only a single address is checked, and only after a departure")
	}
}
