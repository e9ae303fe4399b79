package topology

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"example.com/tenure/internal/wire"
)

// sentinelRules decide whom to ask for the primary of a group of sentinels, and whom to believe.
//
// After a manual failover, the old primary takes writes and calls itself a primary for ten seconds.
// Only the sentinels know better, so each round asks all of them. The client follows each new answer
// at once, except in a round that requests wait for.
//
// The client knows its group by the ids that the sentinels report, since a dead sentinel's address may
// go to another group with the same name for its primary.
type sentinelRules struct {
	adopted *adoptedPrimary
	ids     knownIDs
	members map[string]*member
	// round is the round that requests are waiting for, or nil.
	round *sentinelRound
}

type adoptedPrimary struct {
	Opinion
	runID string
	since time.Time
}

// member is what the sentinel at one address has said.
type member struct {
	// report is the sentinel's latest answer about the primary. It is nil if that answer is outdated.
	report  *Primary
	peers   Peers
	peersAt time.Time
	// isTrusted says that the sentinel belongs to the group of the primary that the client follows.
	isTrusted bool
}

func (r *sentinelRules) interval() time.Duration       { return sentinelInterval }
func (r *sentinelRules) idleQuestion() Question        { return AskPeers }
func (r *sentinelRules) isInRound() bool               { return r.round != nil }
func (r *sentinelRules) wantsRound() bool              { return false }
func (r *sentinelRules) deadline(s *sources) time.Time { return r.round.end(s) }

func (r *sentinelRules) beginRound(now time.Time, why reason, s *sources) {
	if why == confirmation {
		for _, m := range r.members {
			m.report = nil
		}
		r.round = &sentinelRound{heard: map[string]bool{}, failures: map[string]Failure{}}
		return
	}
	for _, source := range s.inOrder() {
		hasJustFailed := s.hasFailed(source) && s.wasAskedWithin(now, source, reconnectPause)
		if !hasJustFailed {
			s.ask(now, source, r.questionFor(now, source))
		}
	}
}

// questionFor returns what to ask a sentinel. It includes the peers every peersInterval, and whenever the sentinel is
// not yet trusted or disagrees, since they identify its group.
func (r *sentinelRules) questionFor(now time.Time, source string) Question {
	m := r.members[source]
	if m == nil || !m.isTrusted || now.Sub(m.peersAt) >= peersInterval {
		return AskPrimaryAndPeers
	}
	if m.report != nil && m.report.Opinion != r.adopted.Opinion {
		return AskPrimaryAndPeers
	}
	return AskPrimary
}

func (r *sentinelRules) handleReply(now time.Time, from string, reply Event, s *sources) {
	// A new connection resets the trust in a sentinel. Until then the trust lasts, even if the sentinel is reset and
	// forgets its peers.
	switch reply := reply.(type) {
	case Hello:
		delete(r.members, from)
	case Primary:
		if reply.IsNewConnection {
			delete(r.members, from)
		}
		r.handleReport(now, from, reply, s)
	case Peers:
		r.handlePeers(now, from, reply, s)
	}
}

func (r *sentinelRules) handleReport(now time.Time, from string, report Primary, s *sources) {
	m := r.memberAt(from)
	if report.Peers != nil {
		m.peers = *report.Peers
		m.peersAt = now
	}
	m.isTrusted = m.isTrusted || r.isKnown(m.peers, report.RunID)
	if report.Peers != nil {
		r.notePeers(now, from, m, s)
	}
	m.report = &report
	if r.isOutdated(report.Opinion, s.state(from).askedAt) {
		m.report = nil
	}
	if r.round != nil {
		r.round.heard[from] = true
	}
}

// handlePeers handles the answer to an idle client's question.
func (r *sentinelRules) handlePeers(now time.Time, from string, peers Peers, s *sources) {
	m := r.memberAt(from)
	m.isTrusted = m.isTrusted || r.isKnown(peers, "")
	m.peers = peers
	m.peersAt = now
	r.notePeers(now, from, m, s)
	if !m.isTrusted {
		s.close(from)
	}
}

func (r *sentinelRules) handleFailure(from string, failure Failure) {
	delete(r.members, from)
	if r.round != nil {
		r.round.heard[from] = true
		r.round.failures[from] = failure
	}
}

func (r *sentinelRules) handleSwitch(now time.Time, from string, s *sources) {
	s.ask(now, from, r.questionFor(now, from))
}

func (r *sentinelRules) memberAt(source string) *member {
	if r.members[source] == nil {
		r.members[source] = &member{}
	}
	return r.members[source]
}

func (r *sentinelRules) isKnown(peers Peers, runID string) bool {
	if r.adopted == nil {
		return false
	}
	return peers.AreHidden || r.ids.containsAny(peers.ids()) || runID != "" && runID == r.adopted.runID
}

// isOutdated reports whether a sentinel may have given this answer before the failover that the client has followed.
// Only sentinels that still name another primary when asked again may lead the client back to it.
func (r *sentinelRules) isOutdated(opinion Opinion, askedAt time.Time) bool {
	return r.adopted != nil && r.adopted.supersedes(opinion) && !askedAt.After(r.adopted.since)
}

// notePeers adds a sentinel's peers to the sources, unless it belongs to another group. It also adds peers that are
// reported down, since the reporting sentinel may be the one that is cut off.
func (r *sentinelRules) notePeers(now time.Time, from string, m *member, s *sources) {
	isStranger := r.adopted != nil && !m.isTrusted
	s.state(from).dissents = isStranger
	if isStranger {
		return
	}
	// Record the sentinel itself too, since no other names the last one of a group.
	s.learn(now, from)
	if r.adopted != nil {
		r.learnIDs(now, m.peers)
	}
	for _, peer := range m.peers.Listed {
		if !s.contains(peer.Address) && peer.Health == wire.Up && s.countLearned() >= maxLearned {
			forgetOneDead(s)
		}
		if s.contains(peer.Address) || s.countLearned() < maxLearned {
			s.learn(now, peer.Address)
		}
	}
	s.forgetUnnamed(now)
	maps.DeleteFunc(r.members, func(source string, _ *member) bool { return !s.contains(source) })
}

func (r *sentinelRules) learnIDs(now time.Time, peers Peers) {
	ids := peers.ids()
	r.ids.learn(now, ids[:min(maxLearned, len(ids))])
}

func forgetOneDead(s *sources) {
	for _, source := range s.inOrder() {
		if s.hasFailed(source) && !s.isListed(source) {
			s.forget(source)
			return
		}
	}
}

func (r *sentinelRules) advance(now time.Time, s *sources) (Report, bool) {
	if r.round != nil {
		return r.advanceRound(now, s)
	}
	// The first primary comes from a round, which waits for more than the first answer.
	if r.adopted == nil {
		return Report{}, false
	}
	verdict := r.choose(now, s)
	return verdict, verdict.Found != nil
}

// votes returns the latest answers of the connected sentinels: the trusted ones if areTrusted is set, and otherwise the
// rest.
func (r *sentinelRules) votes(areTrusted bool, s *sources) []sentinelVote {
	var votes []sentinelVote
	for _, source := range slices.SortedFunc(maps.Keys(r.members), compareAddresses) {
		m := r.members[source]
		if m.report != nil && m.isTrusted == areTrusted && s.isConnected(source) {
			votes = append(votes, sentinelVote{source: source, report: m.report, peers: m.peers})
		}
	}
	return votes
}

// group returns the tally of the sentinels that the client should believe. isNew says that they are not the group of
// the primary that it follows.
func (r *sentinelRules) group(s *sources) (group tally, isNew bool) {
	own := newTally(r.votes(true, s), s)
	rival := newTally(groupAtMostAddresses(r.votes(false, s), s), s)
	if r.adopted == nil || r.isReplaced(own, rival, s) {
		return rival, true
	}
	return own, false
}

// isReplaced reports whether the group was set up anew at most of the listed addresses. A group that
// has merely inherited some of them has sentinels elsewhere, too.
func (r *sentinelRules) isReplaced(own, rival tally, s *sources) bool {
	listed := countListed(rival.votes, s)
	if !s.isMostOfListed(listed) {
		return false
	}
	// A sentinel that has only closed its connection may still speak for the known group.
	isHeard := func(source string) bool {
		m := r.members[source]
		return s.hasFailed(source) || s.isConnected(source) && m != nil && m.report != nil
	}
	if !every(s.all(), isHeard) {
		return false
	}
	isAtKnownAddresses := every(rival.votes, func(vote sentinelVote) bool {
		return every(vote.peers.Listed, func(peer wire.Monitored) bool { return s.contains(peer.Address) })
	})
	return len(own.votes) == 0 || listed > own.countSentinels(own.votes) && isAtKnownAddresses
}

// choose adopts the primary that wins among the latest answers. The report has a slot map only if that primary is new.
func (r *sentinelRules) choose(now time.Time, s *sources) Report {
	group, isNew := r.group(s)
	if len(group.votes) == 0 {
		return Report{}
	}
	var followed string
	if !isNew {
		followed = r.adopted.Address
	}
	winner := group.winner(followed)
	opinion := winner.report.Opinion
	if !group.hasMajority() {
		// Only a majority shows that the sentinels were set up anew, and are not just behind.
		if !isNew && r.adopted.supersedes(opinion) {
			return Report{}
		}
		if r.adopted == nil && group.health(winner) == wire.Down {
			return Report{Err: fmt.Errorf("the sentinel %s has lost contact with its primary, and may have missed "+
				"a failover; check that this host reaches most of the sentinels", winner.source)}
		}
	}
	if opinion.Address == followed {
		r.adopted.Opinion = opinion
		r.adopted.runID = winner.report.RunID
		return Report{}
	}
	if isNew {
		r.trustOnly(now, group.votes)
	}
	// Discard the answers that the winner supersedes, since their sentinels may have switched since.
	for _, m := range r.members {
		if m.report != nil && opinion.supersedes(m.report.Opinion) {
			m.report = nil
		}
	}
	r.adopted = &adoptedPrimary{Opinion: opinion, runID: winner.report.RunID, since: now}
	return Report{Found: withOnePrimary(opinion.Address)}
}

func (r *sentinelRules) trustOnly(now time.Time, votes []sentinelVote) {
	clear(r.ids)
	for _, m := range r.members {
		m.isTrusted = false
	}
	for _, vote := range votes {
		r.members[vote.source].isTrusted = true
		r.learnIDs(now, vote.peers)
	}
}

// requiredProof demands the known run id from a primary that a majority reports as down: until a failover, the
// sentinels name its address even if that has been reused. While they reach their primary, its run id proves nothing,
// since they learn of a restart late.
func (r *sentinelRules) requiredProof(address string, s *sources) Proof {
	group := newTally(r.votes(true, s), s)
	i := slices.IndexFunc(group.votes, func(vote sentinelVote) bool {
		return vote.report.Address == address && vote.report.RunID != ""
	})
	if i < 0 || !group.majorityReports(wire.Down, group.votes[i]) {
		return Proof{}
	}
	return Proof{RunID: group.votes[i].report.RunID}
}

const (
	// sentinelInterval is how often a client in use asks each sentinel, in case an announcement was lost.
	sentinelInterval = time.Second
	// peersInterval is how often a client in use also asks each sentinel for its peers.
	peersInterval = 5 * time.Second
	// reconnectPause is the least time between two attempts to connect to a sentinel.
	reconnectPause = 250 * time.Millisecond
	// maxLearned limits the discovered sentinels that the client remembers. No real group has as many.
	maxLearned = 16
)
