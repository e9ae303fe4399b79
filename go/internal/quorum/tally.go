package quorum

import (
	"example.com/tenure/internal/transport"
	"example.com/tenure/internal/vote"
	"example.com/tenure/internal/wire"
)

// tally merges the servers' replies to a renewal or a release into one answer, in the form that a single primary would
// give.
type tally struct {
	*Quorum
	majority       vote.Majority
	ifOurs, ifGone wire.Kind
	taken          *wire.Answer
	failures       []reply
	// done receives the result once that is decided. It is nil after that call.
	done callback
}

func (q *Quorum) newTally(ifOurs, ifGone wire.Kind, done callback) tally {
	return tally{Quorum: q, majority: vote.Majority{Servers: len(q.servers)}, ifOurs: ifOurs, ifGone: ifGone, done: done}
}

// add counts one reply, calls done if the result is now decided, and returns the verdict so far.
func (t *tally) add(r reply) vote.State {
	t.majority.Add(r.state())
	switch r.state() {
	case vote.Taken:
		answer := r.Answer
		t.taken = &answer
	case vote.Unknown:
		t.failures = append(t.failures, r)
	}
	verdict := t.majority.Verdict()
	if verdict != vote.Pending && t.done != nil {
		t.done(t.result(verdict))
		t.done = nil
	}
	return verdict
}

func (t *tally) result(verdict vote.State) (result transport.Result, _ error) {
	switch verdict {
	case vote.Ours:
		result.Kind = t.ifOurs
	case vote.Gone:
		result.Kind = t.ifGone
	case vote.Taken:
		result.Answer = *t.taken
	default:
		return result, t.noMajority(t.failures)
	}
	t.answers.Add(1)
	return result, nil
}
