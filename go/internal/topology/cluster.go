package topology

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

// clusterRules decide which nodes to ask for a cluster's slot map, and which to believe.
//
// A node that is cut off keeps its old map, and a former primary takes writes until it notices. So each refresh of the
// map, called a round, asks three nodes. If they disagree, it asks more nodes, and also asks each for its epoch.
//
// The client identifies its cluster by node IDs and not by addresses. A dead node's address may go to another cluster,
// which would grant locks that are held in this one.
type clusterRules struct {
	adopted *SlotMap
	ids     knownIDs
	// lastContact is when a node of this cluster last gave a map.
	lastContact time.Time
	// lastFailure says why the last round found no map.
	lastFailure Failure
	// unexplainedFailure is when a request last failed without a new slot map to explain it, or zero. While it is set,
	// a failover may be under way.
	unexplainedFailure time.Time
	// hasLateDissent says that a node has given a different slot map after its round had ended, which calls for a new
	// round.
	hasLateDissent bool
	// isStandingHidden says that a node has not shown its epoch, as when CLUSTER INFO is refused. No node is then asked
	// for it again, since that would only fill the ACL LOG.
	isStandingHidden bool
	round            *clusterRound
}

func (c *clusterRules) interval() time.Duration {
	switch {
	case c.lastFailure.IsPermanent:
		return refusedInterval
	case c.lastFailure.Err != nil && c.adopted == nil, !c.unexplainedFailure.IsZero():
		return retryInterval
	default:
		return clusterInterval
	}
}

func (c *clusterRules) idleQuestion() Question { return AskSlots }
func (c *clusterRules) isInRound() bool        { return c.round != nil }
func (c *clusterRules) wantsRound() bool       { return c.hasLateDissent }

func (c *clusterRules) beginRound(now time.Time, why reason, _ *sources) {
	c.round = &clusterRound{reason: why, began: now, size: panel, isDisputed: c.hasLateDissent}
	c.hasLateDissent = false
	if why == afterFailure {
		// After a failure, ask one more node, since the usual ones may all be cut off together.
		c.round.size++
	}
}

func (c *clusterRules) deadline(s *sources) time.Time {
	return earliest(c.round.end(s), c.round.nextWidening)
}

func (c *clusterRules) handleReply(now time.Time, from string, reply Event, s *sources) {
	switch reply := reply.(type) {
	case *SlotMap:
		c.handleMap(now, from, reply, s)
	case Standing:
		c.isStandingHidden = c.isStandingHidden || !reply.IsShown
		if c.round != nil {
			c.round.addStanding(from, reply)
		}
	}
}

func (c *clusterRules) handleMap(now time.Time, from string, m *SlotMap, s *sources) {
	isForeign := c.isForeign(m)
	if !isForeign {
		c.lastContact = now
		s.learn(now, m.nodes...)
	}
	if c.round != nil {
		c.round.addVote(from, m)
		return
	}
	state := s.state(from)
	if isForeign {
		state.dissents = true
		s.close(from)
		return
	}
	// This map has arrived outside of a round. Do not adopt it, since this one node may be out of date. If the node has
	// newly begun to disagree, ask for a new round.
	if c.adopted != nil {
		dissents := !m.HasSameOwners(c.adopted)
		c.hasLateDissent = c.hasLateDissent || dissents && !state.dissents
		c.ids.learn(now, m.ids)
		state.dissents = dissents
	}
	s.forgetUnnamed(now)
	s.closeSurplus()
}

func (c *clusterRules) handleFailure(from string, failure Failure) {
	if c.round != nil {
		c.round.noteAsked(from)
		c.round.failures = append(c.round.failures, failure)
	}
}

// handleSwitch has nothing to do, since only sentinels announce switches.
func (c *clusterRules) handleSwitch(time.Time, string, *sources) {}

func (c *clusterRules) advance(now time.Time, s *sources) (Report, bool) {
	round := c.round
	if round == nil {
		return Report{}, false
	}
	round.isDisputed = round.isDisputed || slices.ContainsFunc(round.votes, c.isOfStranger)
	own := c.ownVotes(s)
	round.askMore(now, own, s)
	c.askForStandings(now, s)
	if len(own) == 0 || c.isReplaced(now, s) {
		// No node of our cluster has answered, or the cluster seems to have been replaced. Clear firstAnswer, so that
		// the round waits for all answers before it gives the cluster up.
		round.firstAnswer = time.Time{}
	} else if round.firstAnswer.IsZero() {
		round.firstAnswer = now
	}
	if end := round.end(s); s.isAnyPending() && (end.IsZero() || now.Before(end)) {
		return Report{}, false
	}
	verdict := c.conclude(now, s)
	c.round = nil
	s.closeSurplus()
	return verdict, true
}

// requiredProof requires every server to know one of this cluster's node IDs before the client uses it. Even a new slot
// map may name an address that has gone to another cluster, until this cluster notices that its node is dead.
func (c *clusterRules) requiredProof(string, *sources) Proof {
	return Proof{NodeIDs: slices.Sorted(maps.Keys(c.ids))}
}

func (c *clusterRules) isForeign(m *SlotMap) bool {
	return len(c.ids) > 0 && len(m.ids) > 0 && !c.ids.containsAny(m.ids)
}

func (c *clusterRules) isOfStranger(vote *nodeVote) bool { return c.isForeign(vote.slots) }

func (c *clusterRules) ownVotes(s *sources) []*nodeVote {
	if len(c.ids) == 0 {
		return clusterAtMostSeeds(c.round.votes, s)
	}
	return filter(c.round.votes, func(vote *nodeVote) bool { return !c.isOfStranger(vote) })
}

// rivalVotes returns the answers from one foreign cluster: the one that answers at the most seeds (the addresses that
// the user has listed).
func (c *clusterRules) rivalVotes(s *sources) []*nodeVote {
	return clusterAtMostSeeds(filter(c.round.votes, c.isOfStranger), s)
}

// isReplaced reports whether the answers so far show that a new cluster has replaced the known one at the user's seed
// addresses.
func (c *clusterRules) isReplaced(now time.Time, s *sources) bool {
	own := len(c.ownVotes(s))
	seeds := countSeeds(c.rivalVotes(s), s)
	if s.isMostOfListed(seeds) {
		return seeds > own
	}
	// Another cluster has at most half of the seeds, so switch to it only if our own nodes are gone. A quick round
	// without an answer from them means that they refuse connections. Silent nodes may only be out of reach, so allow
	// them giveUpAfter.
	areGone := now.Sub(c.round.began) < agreementTimeout || now.Sub(c.lastContact) > giveUpAfter
	return seeds > 0 && own == 0 && areGone
}

func (c *clusterRules) askForStandings(now time.Time, s *sources) {
	if c.isStandingHidden || every(c.round.votes, func(vote *nodeVote) bool { return vote.faction == 0 }) {
		return
	}
	for _, vote := range c.round.votes {
		if !vote.wasAskedForStanding && !c.isOfStranger(vote) {
			vote.wasAskedForStanding = true
			s.ask(now, vote.source, AskStanding)
		}
	}
}

func (c *clusterRules) conclude(now time.Time, s *sources) Report {
	votes := c.ownVotes(s)
	if c.isReplaced(now, s) {
		votes = c.rivalVotes(s)
	}
	hasFailed := c.round.reason == afterFailure
	if hasFailed {
		c.unexplainedFailure = now
	} else if now.Sub(c.unexplainedFailure) > failoverTime {
		c.unexplainedFailure = time.Time{}
	}
	for _, vote := range c.round.votes {
		s.state(vote.source).dissents = true
	}
	if len(votes) == 0 {
		c.lastFailure = c.failureOfRound()
		return Report{Err: c.lastFailure.Err}
	}
	// In a tie, prefer the current map. If a failed request has caused this round, prefer a different map instead.
	winner := winningMap(votes, func(m *SlotMap) bool { return m.HasSameOwners(c.adopted) != hasFailed })
	clear(c.ids)
	for _, supporter := range factionOf(winner, votes) {
		c.ids.learn(now, supporter.slots.ids)
		s.state(supporter.source).dissents = false
		s.learn(now, supporter.slots.nodes...)
	}
	s.forgetNamedBefore(now)
	if !winner.slots.HasSameOwners(c.adopted) {
		c.unexplainedFailure = time.Time{}
	}
	c.adopted = winner.slots
	c.lastContact = now
	c.lastFailure = Failure{}
	return Report{Found: winner.slots}
}

func (c *clusterRules) failureOfRound() Failure {
	var failures []Failure
	for _, stranger := range c.round.votes {
		failures = append(failures, Failure{Err: OfAnotherCluster(stranger.source)})
	}
	failures = append(failures, c.round.failures...)
	if len(failures) == 0 {
		return Failure{Err: errors.New("no node of the cluster has given its map")}
	}
	return mostTelling(failures)
}

// OfAnotherCluster returns the error for a node whose address now belongs to another cluster.
func OfAnotherCluster(address string) error {
	return fmt.Errorf("%s now belongs to another cluster; try again once the cluster has replaced the node "+
		"that had this address", address)
}

const (
	// clusterInterval is the time between routine refreshes of the slot map. It is shorter than a rolling replacement
	// takes for one node, so the client learns of new nodes in time.
	clusterInterval = 10 * time.Second
	// refusedInterval replaces clusterInterval after a permanent refusal, such as a missing permission.
	refusedInterval = 10 * time.Minute
	// retryInterval replaces clusterInterval until there is a first map, and after a request has failed. Requests to a
	// hung primary fail only seconds apart, so refreshing only after each failure would find the new primary too late.
	retryInterval = time.Second
	// failoverTime is how long a cluster with the default settings may take to notice a dead primary.
	failoverTime = 30 * time.Second
	// giveUpAfter is how long all known nodes must be silent before the client switches to another cluster that answers
	// at only a minority of the seeds. A cluster with the default settings needs less time to replace nodes that are
	// cut off.
	giveUpAfter = time.Minute
)

const (
	// A cluster can notice its dead nodes before the client gives it up.
	_ = uint64(giveUpAfter - failoverTime - 1)
	// A failure makes the refreshes more frequent.
	_ = uint64(clusterInterval - retryInterval - 1)
)
