package topology

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"example.com/tenure/internal/wire"
)

// sentinelRules decide which sentinels to ask for the primary, and whose answers to believe.
//
// After a manual failover, the old primary takes writes and calls itself a primary for ten seconds. Only the sentinels
// know better, so each refresh (a round) asks all of them. The client usually acts on each answer at once. While
// requests are waiting for a confirmed primary, it first collects the answers.
//
// The client identifies its group of sentinels by the IDs that they report, and not by addresses. A dead sentinel's
// address may go to another group whose primary has the same name.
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
	report     *Primary
	reportedAt time.Time
	peers      Peers
	peersAt    time.Time
	// isTrusted says that the sentinel belongs to the same deployment as the primary that the client uses.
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

// questionFor returns what to ask a sentinel. It asks for the sentinel's peers too, which identify its deployment, if
// the sentinel is not yet trusted or disagrees about the primary, and otherwise every peersInterval.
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
	// On a new connection, forget the sentinel, since another process may answer at its address. On the same connection
	// it stays trusted, even if it is reset and forgets its peers.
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
	m.reportedAt = now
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

// isOutdated reports whether this answer disagrees with the client's current primary, and may date from before the
// client switched to it. Such an answer is ignored, so the client switches back only if sentinels name the old primary
// when asked again.
func (r *sentinelRules) isOutdated(opinion Opinion, askedAt time.Time) bool {
	return r.adopted != nil && r.adopted.supersedes(opinion) && !askedAt.After(r.adopted.since)
}

// notePeers adds a sentinel's peers to the sentinels that the client asks, unless that sentinel belongs to another
// deployment. It also adds peers that are reported down, since the reporting sentinel may be the one that is cut off.
func (r *sentinelRules) notePeers(now time.Time, from string, m *member, s *sources) {
	isStranger := r.adopted != nil && !m.isTrusted
	s.state(from).dissents = isStranger
	if isStranger {
		return
	}
	// Record the answering sentinel too. If it is the only one left, no peer names it, and it would be forgotten.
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
	// Do not choose the first primary from a single answer. Leave that to a round, which waits for several.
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

// group returns the tally of the sentinels that the client should believe. isNew says that the client has no primary
// yet, or that these sentinels have replaced the deployment of its primary.
func (r *sentinelRules) group(s *sources) (group tally, isNew bool) {
	own := newTally(r.votes(true, s), s)
	rival := newTally(groupAtMostAddresses(r.votes(false, s), s), s)
	if r.adopted == nil || r.isReplaced(own, rival, s) {
		return rival, true
	}
	return own, false
}

// isReplaced reports whether a new Sentinel deployment has replaced the known one at most of the user's addresses.
// While known sentinels still answer, the new ones must outnumber them, and have all their peers at known addresses.
// Otherwise they may be an unrelated deployment that has inherited some addresses.
func (r *sentinelRules) isReplaced(own, rival tally, s *sources) bool {
	listed := countListed(rival.votes, s)
	if !s.isMostOfListed(listed) {
		return false
	}
	// Decide only once every sentinel has answered or failed. One that has merely closed its connection may still
	// answer for the known deployment.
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
		// Without a majority, keep the current primary unless the winner has a newer epoch. These sentinels may just be
		// behind; only a majority shows that they were set up anew.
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
	// Discard the answers that disagree with the winner and have no newer epoch. Their sentinels may have learnt of the
	// failover since.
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

// requiredProof requires the known run ID from a primary that a majority of the sentinels reports as down. Until a
// failover they keep naming its address, which another server may have taken. A primary that they can reach is not
// checked: they learn of a restart late, so their run ID may be out of date.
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
