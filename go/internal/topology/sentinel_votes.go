package topology

// The choice among the primaries that sentinels name.

import (
	"slices"

	"example.com/tenure/internal/wire"
)

// sentinelVote has the latest answers from the sentinel at one address.
type sentinelVote struct {
	source string
	report *Primary
	peers  Peers
}

// isInGroupWith reports whether two sentinels belong to one group, that is, one Sentinel deployment. It is not enough
// that one lists the other's address: sentinels never remove a dead peer, and another deployment may have reused its
// address.
func (v sentinelVote) isInGroupWith(other sentinelVote) bool {
	return v.peers.AreHidden || other.peers.AreHidden ||
		v.report.Address == other.report.Address ||
		overlap(v.peers.ids(), other.peers.ids()) ||
		v.peers.lists(other.source) && other.peers.lists(v.source)
}

// isSameSentinel reports whether two votes come from one sentinel at two addresses. It compares their lists of peers:
// each sentinel lists all others but not itself, so two sentinels have different lists.
func (v sentinelVote) isSameSentinel(other sentinelVote) bool {
	ids := sortedSet(v.peers.ids())
	return len(ids) > 0 && slices.Equal(ids, sortedSet(other.peers.ids())) && v.report.Opinion == other.report.Opinion
}

// groupAtMostAddresses returns the votes of one Sentinel deployment: the one that answers at the most addresses that
// the user has listed.
func groupAtMostAddresses(votes []sentinelVote, s *sources) []sentinelVote {
	if len(votes) == 0 {
		return nil
	}
	var groups [][]sentinelVote
	for _, vote := range votes {
		groups = append(groups, filter(votes, vote.isInGroupWith))
	}
	return lastBest(groups, func(group []sentinelVote) rank {
		named := count(s.listed, func(listed string) bool { return isNamedBy(group, listed) })
		t := newTally(group, s)
		return rank{int64(countListed(group, s)), int64(named), int64(t.countSentinels(group)), int64(t.countPeers())}
	})
}

func isNamedBy(votes []sentinelVote, address string) bool {
	return slices.ContainsFunc(votes, func(vote sentinelVote) bool { return vote.peers.lists(address) })
}

func countListed(votes []sentinelVote, s *sources) int {
	return count(votes, func(vote sentinelVote) bool { return s.isListed(vote.source) })
}

// tally has the answers from the sentinels of one deployment. It counts each sentinel once, even if that answers at two
// addresses.
type tally struct {
	votes   []sentinelVote
	sources *sources
	// majority is how many sentinels are more than half of the group, including those that do not answer.
	majority int
}

func newTally(votes []sentinelVote, s *sources) tally {
	t := tally{votes: votes, sources: s}
	t.majority = max(len(s.listed), t.countPeers()+1)/2 + 1
	return t
}

// countPeers returns the length of the longest list of peers among the votes. A sentinel that was reset knows fewer
// than the others.
func (t tally) countPeers() int {
	most := 0
	for _, vote := range t.votes {
		most = max(most, len(vote.peers.Listed))
	}
	return most
}

func (t tally) hasMajority() bool { return t.countSentinels(t.votes) >= t.majority }

// isUnanimous reports whether a majority has answered, and all of them agree.
func (t tally) isUnanimous() bool {
	return t.hasMajority() && len(t.supporters(t.votes[0])) == len(t.votes)
}

func (t tally) supporters(vote sentinelVote) []sentinelVote {
	return filter(t.votes, func(other sentinelVote) bool { return other.report.Opinion == vote.report.Opinion })
}

// health returns the best health that any sentinel which agrees with this vote reports for its primary.
func (t tally) health(vote sentinelVote) wire.Health {
	best := wire.Down
	for _, supporter := range t.supporters(vote) {
		best = max(best, supporter.report.Health)
	}
	return best
}

func (t tally) majorityReports(health wire.Health, vote sentinelVote) bool {
	agreeing := filter(t.supporters(vote), func(other sentinelVote) bool { return other.report.Health == health })
	return t.countSentinels(agreeing) >= t.majority
}

// winner returns the vote whose primary the client should use. It prefers the highest epoch, and then the primary that
// most sentinels name.
//
// Epochs alone are not enough, since SENTINEL MONITOR resets them: a sentinel that was left out of a reconfiguration
// can have an equal or higher epoch. So if the preferred primary is down, one that a majority reports as up wins
// instead.
func (t tally) winner(followed string) sentinelVote {
	newest := lastBest(t.votes, func(vote sentinelVote) rank {
		return rank{
			vote.report.Epoch,
			int64(t.countSentinels(t.supporters(vote))),
			oneIf(t.health(vote) != wire.Down),
			oneIf(vote.report.Address == followed),
			int64(vote.report.Health),
		}
	})
	if t.health(newest) != wire.Down {
		return newest
	}
	for _, vote := range t.votes {
		if t.majorityReports(wire.Up, vote) {
			return vote
		}
	}
	return newest
}

// countSentinels returns a lower bound on the distinct sentinels among the votes. One sentinel may answer twice: at the
// address that the user has listed, and at the one that it announces. The documented permissions do not let a client
// ask a sentinel for its ID. So this builds two sets that are certain to have no duplicates, and returns the size of
// the larger.
func (t tally) countSentinels(votes []sentinelVote) int {
	var announced, aliases []sentinelVote
	for _, vote := range votes {
		if !t.sources.isListed(vote.source) || isNamedBy(t.votes, vote.source) {
			announced = append(announced, vote)
		} else {
			aliases = append(aliases, vote)
		}
	}
	listedAndTheirPeers := filter(votes, func(vote sentinelVote) bool {
		isItsPeer := func(alias sentinelVote) bool { return alias.peers.lists(vote.source) }
		return t.sources.isListed(vote.source) || every(aliases, isItsPeer)
	})
	return max(countDifferent(announced), countDifferent(listedAndTheirPeers))
}

func countDifferent(votes []sentinelVote) int {
	var different []sentinelVote
	for _, vote := range votes {
		if !slices.ContainsFunc(different, vote.isSameSentinel) {
			different = append(different, vote)
		}
	}
	return len(different)
}
