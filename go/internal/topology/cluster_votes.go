package topology

// The choice among the maps that the nodes of a cluster have given.

import "slices"

// nodeVote is the slot map that one node has given in a round.
type nodeVote struct {
	source string
	slots  *SlotMap
	// faction identifies the votes of a round that agree: those with the same faction have the same owner for each
	// slot.
	faction             int
	standing            Standing
	wasAskedForStanding bool
}

// clusterAtMostSeeds returns the votes of the cluster that answers at the largest number of the user's seed addresses.
// It disregards answers from other addresses, or a large foreign cluster could win by taking over a single seed.
func clusterAtMostSeeds(votes []*nodeVote, s *sources) []*nodeVote {
	if len(votes) == 0 {
		return nil
	}
	clusterOf := func(vote *nodeVote) []*nodeVote {
		return filter(votes, func(other *nodeVote) bool { return !other.slots.isForeignTo(vote.slots) })
	}
	return clusterOf(firstBest(votes, func(vote *nodeVote) rank {
		return rank{int64(countSeeds(clusterOf(vote), s)), int64(count(vote.slots.nodes, s.isListed))}
	}))
}

func countSeeds(votes []*nodeVote, s *sources) int {
	return count(votes, func(vote *nodeVote) bool { return s.isListed(vote.source) })
}

// winningMap chooses among the slot maps from one cluster's nodes. It goes by state and epoch, then by the number of
// nodes that agree, then by whether all slots are served, and last by isPreferred. State and epoch are compared only if
// they are known for every map.
func winningMap(votes []*nodeVote, isPreferred func(*SlotMap) bool) *nodeVote {
	standingOf := func(vote *nodeVote) Standing {
		return firstBest(factionOf(vote, votes), func(ally *nodeVote) rank { return ally.standing.rank() }).standing
	}
	areComparable := every(votes, func(vote *nodeVote) bool { return standingOf(vote).IsShown })
	return firstBest(votes, func(vote *nodeVote) rank {
		var standing Standing
		if areComparable {
			standing = standingOf(vote)
		}
		nodes := countNodes(factionOf(vote, votes))
		return append(standing.rank(), int64(nodes), oneIf(vote.slots.isComplete()), oneIf(isPreferred(vote.slots)))
	})
}

// rank orders standings by trustworthiness. A healthy cluster state matters more than the epoch, since a node that is
// cut off raises its epoch in failed elections.
func (s Standing) rank() rank { return rank{oneIf(s.IsShown), oneIf(s.IsOK), s.Epoch} }

func factionOf(vote *nodeVote, votes []*nodeVote) []*nodeVote {
	return filter(votes, func(other *nodeVote) bool { return other.faction == vote.faction })
}

// countNodes returns a lower bound on the distinct nodes among the votes. One node may have answered twice: at the
// address that the user has listed, and at the one that it announces.
func countNodes(votes []*nodeVote) int {
	announced := count(votes, func(vote *nodeVote) bool { return slices.Contains(vote.slots.nodes, vote.source) })
	return max(announced, len(votes)-announced)
}
