package topology

import (
	"slices"
	"time"
)

// clusterRound is one refresh of the slot map, which collects the maps of enough nodes.
type clusterRound struct {
	reason reason
	began  time.Time
	// size is how many nodes should have answered or be answering.
	size int
	// nextWidening is when to ask one more node. It is zero once two nodes have answered, or no node is left to ask.
	nextWidening time.Time
	// isDisputed says that nodes disagree, so the round asks every node that mayAsk allows.
	isDisputed bool
	// firstAnswer is when the first map of this cluster arrived. It is zero until then, and also while the cluster
	// seems to have been replaced by another.
	firstAnswer time.Time
	asked       []string
	votes       []*nodeVote
	failures    []Failure
}

func (r *clusterRound) addVote(from string, m *SlotMap) {
	r.noteAsked(from)
	faction := len(r.votes)
	agrees := func(vote *nodeVote) bool { return vote.slots.HasSameOwners(m) && !vote.slots.isForeignTo(m) }
	if i := slices.IndexFunc(r.votes, agrees); i >= 0 {
		faction = r.votes[i].faction
	}
	r.isDisputed = r.isDisputed || faction != 0
	r.votes = append(r.votes, &nodeVote{source: from, slots: m, faction: faction})
}

func (r *clusterRound) addStanding(from string, standing Standing) {
	if i := slices.IndexFunc(r.votes, func(vote *nodeVote) bool { return vote.source == from }); i >= 0 {
		r.votes[i].standing = standing
	}
}

// noteAsked records a node as asked in this round, even if it is answering the question of an earlier round.
func (r *clusterRound) noteAsked(source string) {
	if !slices.Contains(r.asked, source) {
		r.asked = append(r.asked, source)
	}
}

// askMore asks further nodes: a replacement for each that has failed, and one more whenever the others are slow. If the
// nodes disagree, it asks every node that mayAsk allows.
func (r *clusterRound) askMore(now time.Time, own []*nodeVote, s *sources) {
	isWideningDue := !r.nextWidening.IsZero() && !now.Before(r.nextWidening)
	if isWideningDue {
		r.size++
	}
	missing := r.size - len(own) - count(r.asked, s.isPending)
	isAnyLeft := false
	for _, source := range s.inOrder() {
		if !r.mayAsk(source, s) {
			continue
		}
		if missing <= 0 && !r.isDisputed {
			isAnyLeft = true
			break
		}
		missing--
		if r.reason == routine {
			s.ask(now, source, AskSlots)
		} else {
			s.askUrgently(now, source, AskSlots)
		}
		r.asked = append(r.asked, source)
	}
	if countNodes(own) >= 2 || !isAnyLeft {
		r.nextWidening = time.Time{}
	} else if r.nextWidening.IsZero() || isWideningDue {
		r.nextWidening = now.Add(headStart)
	}
}

// mayAsk reports whether this round may still ask a node. maxLearnedAsked limits only discovered nodes. The user's
// seeds are exempt, since all other nodes may have been replaced.
func (r *clusterRound) mayAsk(source string, s *sources) bool {
	if slices.Contains(r.asked, source) || s.isPending(source) {
		return false
	}
	return s.isListed(source) || len(r.asked)-count(r.asked, s.isListed) < maxLearnedAsked
}

// end returns when to stop waiting for the nodes that have not answered, or zero.
func (r *clusterRound) end(s *sources) time.Time {
	if r.firstAnswer.IsZero() {
		return time.Time{}
	}
	// Do not treat the answers as agreed while a second seed may still answer. The first seed's address may have gone
	// to another cluster, and all other answers may come from nodes that it has named.
	lacksSeeds := countSeeds(r.votes, s) < 2 && slices.ContainsFunc(s.awaited(), s.isListed)
	isAgreed := countNodes(r.votes) >= 2 && !r.isDisputed && !lacksSeeds
	return r.firstAnswer.Add(waitForOthers(isAgreed, s))
}

// maxLearnedAsked is how many nodes other than seeds one round may ask. If so many do not answer, the next round asks
// others.
const maxLearnedAsked = 8
