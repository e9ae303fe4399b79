package vote

import "example.com/tenure/internal/invariant"

// checkOutcome checks what holds after an attempt has weighed its answers. before is a shallow copy, so its voters
// must not be read.
func (a *Attempt) checkOutcome(before Attempt) {
	servers := len(a.voters)
	invariant.Check(a.confirmations <= maxConfirmations, "the rounds of confirmations are bounded")
	invariant.Check(a.count(func(v voter) bool { return v.isLost && v.holds() }) == 0, "a lost key never counts again")
	switch {
	case before.Outcome != Pending:
		invariant.Check(a.Outcome == before.Outcome && a.FencingToken == before.FencingToken, "an outcome is final")
	case a.Outcome == Ours:
		invariant.Check(2*a.having(a.FencingToken) > servers, "two grants share a node")
	case a.Outcome == Taken:
		refusals := a.count(func(v voter) bool { return v.isTaken })
		invariant.Check(2*refusals >= servers, "only refusals that rule out a majority show a held lock")
	case a.Outcome == Pending:
		invariant.Check(a.count(voter.isOpen)+a.count(voter.mayConfirm) > 0, "a pending attempt awaits an answer")
	}
}

// checkVerdict checks what holds after an answer was added. before is the verdict without that answer.
func (m *Majority) checkVerdict(before State) {
	against := m.counts[Gone] + m.counts[Taken]
	answers := m.counts[Ours] + against + m.counts[Unknown]
	verdict := m.Verdict()
	switch verdict {
	case Ours:
		invariant.Check(2*m.counts[Ours] > m.Servers, "a majority confirms a held lease")
	case Gone, Taken:
		invariant.Check(2*against >= m.Servers, "a lease is lost only if no majority can have it")
	case Pending:
		invariant.Check(answers < m.Servers, "a pending verdict awaits an answer")
	}
	if before != Pending {
		invariant.Check((verdict == Ours) == (before == Ours), "no later answer changes whether a lease is held")
	}
}

// checkReport checks what holds after a server's answer was recorded. hadKey says that the server had the key before.
func (p *Placement) checkReport(server int, hadKey bool, vote State) {
	invariant.Check(hadKey || !p.Counts(server), "a late key counts only after a proof")
	invariant.Check(vote != Ours || p.Counts(server), "only a key that counts gives a vote")
}

// checkProof checks what holds after a proof. before is the moment of the previous one.
func (p *Placement) checkProof(before Moment) {
	invariant.Check(before <= p.provedAt && p.provedAt <= p.latest, "a proof neither goes back nor lies in the future")
}
