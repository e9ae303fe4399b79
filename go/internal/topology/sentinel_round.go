package topology

import (
	"slices"
	"time"

	"example.com/tenure/internal/wire"
)

// sentinelRound collects fresh answers from the sentinels while requests wait for a confirmed primary.
type sentinelRound struct {
	// firstAnswer is when the first usable answer about the primary arrived.
	firstAnswer time.Time
	isUnanimous bool
	// heard has the sources that have answered or failed.
	heard    map[string]bool
	failures map[string]Failure
}

func (r *sentinelRules) advanceRound(now time.Time, s *sources) (Report, bool) {
	round := r.round
	for _, source := range s.inOrder() {
		if !round.heard[source] {
			s.askUrgently(now, source, r.questionFor(now, source))
		}
	}
	group, isNew := r.group(s)
	round.isUnanimous = group.isUnanimous() && (!isNew || s.isMostOfListed(countListed(group.votes, s)))
	isUsable := func(vote sentinelVote) bool { return group.hasMajority() || group.health(vote) != wire.Down }
	if round.firstAnswer.IsZero() && slices.ContainsFunc(group.votes, isUsable) {
		round.firstAnswer = now
	}
	wrongAddresses, others := round.failuresOfListed(s)
	// Report a wrong setting only if most of the listed addresses show one. A single sentinel that does not know the
	// primary's name may just be new.
	if r.adopted == nil && len(group.votes) == 0 && s.isMostOfListed(len(wrongAddresses)) {
		r.round = nil
		return Report{Err: mostTelling(wrongAddresses).Err}, true
	}
	if end := round.end(s); s.isAnyPending() && (end.IsZero() || now.Before(end)) {
		return Report{}, false
	}
	r.round = nil
	verdict := r.choose(now, s)
	if r.adopted == nil && verdict.Err == nil {
		verdict.Err = mostTelling(others).Err
	}
	return verdict, true
}

// end returns when to stop waiting for the sentinels that have not answered, or zero.
func (r *sentinelRound) end(s *sources) time.Time {
	if r.firstAnswer.IsZero() {
		return time.Time{}
	}
	return r.firstAnswer.Add(waitForOthers(r.isUnanimous, s))
}

func (r *sentinelRound) failuresOfListed(s *sources) (wrongAddresses, others []Failure) {
	for _, source := range s.listed {
		failure, hasFailed := r.failures[source]
		if failure.IsWrongAddress {
			wrongAddresses = append(wrongAddresses, failure)
		} else if hasFailed {
			others = append(others, failure)
		}
	}
	return wrongAddresses, others
}
