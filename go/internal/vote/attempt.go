// Package vote has the rules of a quorum, without I/O or a clock. They are those of the Rust engine, and both run the
// cases in testing/quorum. Servers are numbered from 0.
package vote

import (
	"slices"

	"example.com/tenure/internal/invariant"
)

// Needed returns how many votes are a majority of all servers. Counting only the reachable servers could give two
// disjoint majorities.
func Needed(servers int) int { return servers/2 + 1 }

// State is what a server, or a majority, says about a lock's key.
type State int

const (
	// Pending says that an answer is still to come.
	Pending State = iota
	// Ours says that the key has our lock token.
	Ours
	// Gone says that there is no key.
	Gone
	// Taken says that the key has another value.
	Taken
	// Unknown stands for an error, and for our key at a server that has no vote.
	Unknown
)

// Attempt tallies one round of votes. It succeeds once a majority of the servers has had exactly the same fencing token
// while the attempt held the key there. crates/core/src/attempt/mod.rs explains why that gives each holder a larger
// fencing token than the one before.
type Attempt struct {
	// Outcome is [Pending] until no further answer can change it. With [Ours], FencingToken is the lease's.
	Outcome      State
	FencingToken int64

	voters        []voter
	isGraceOver   bool
	confirmations int
}

type voter struct {
	hasVoted bool
	// token is the fencing token that the server has granted or confirmed. It is zero unless the server has our key.
	token             int64
	isLost, isTaken   bool
	mustConfirm       bool
	openConfirmations int
}

func (v voter) holds() bool      { return v.token > 0 }
func (v voter) isOpen() bool     { return !v.hasVoted && !v.isLost && !v.holds() }
func (v voter) canBeAsked() bool { return !v.isLost && !v.isTaken }
func (v voter) mayConfirm() bool {
	return v.canBeAsked() && (v.mustConfirm || v.openConfirmations > 0)
}

func (v *voter) record(state State, token int64) {
	if state == Ours && !v.isLost {
		v.token = max(v.token, token)
	}
	v.isTaken = v.isTaken || state == Taken
}

// NewAttempt returns an attempt that expects one vote from each server.
func NewAttempt(servers int) *Attempt { return &Attempt{voters: make([]voter, servers)} }

// Vote records a server's answer to the request for the key.
func (a *Attempt) Vote(server int, state State, token int64) {
	v := &a.voters[server]
	v.hasVoted = true
	v.record(state, token)
	a.settle()
}

// Confirmed records a server's answer to a confirmation.
func (a *Attempt) Confirmed(server int, state State, token int64) {
	v := &a.voters[server]
	v.openConfirmations--
	v.record(state, token)
	// A missing key counts as lost only if the server had it before. Otherwise the request that sets it may still
	// arrive.
	if state == Taken || state == Gone && v.holds() {
		v.token = 0
		v.isLost = true
	}
	a.settle()
}

// NextToConfirm returns a server that must be asked to raise its counter to FencingToken, or -1.
func (a *Attempt) NextToConfirm() int {
	server := slices.IndexFunc(a.voters, func(v voter) bool { return v.mustConfirm })
	if server < 0 || a.Outcome != Pending {
		return -1
	}
	a.voters[server].mustConfirm = false
	a.voters[server].openConfirmations++
	return server
}

// IsInGrace reports whether a majority has granted the key with different fencing tokens, and the attempt is waiting
// for a further vote. That vote could give a majority the same token, and so save the confirmations.
func (a *Attempt) IsInGrace() bool {
	return a.Outcome == Pending && a.confirmations == 0 && a.Grants() >= Needed(len(a.voters))
}

// EndGrace stops waiting for a further vote to give a majority the same fencing token, so that the confirmations begin;
// see [Attempt.IsInGrace].
func (a *Attempt) EndGrace() {
	a.isGraceOver = true
	a.settle()
}

// Grants counts the servers that have voted for the attempt, and still have its key.
func (a *Attempt) Grants() int { return a.count(voter.holds) }

func (a *Attempt) settle() {
	if invariant.IsChecked {
		defer a.checkOutcome(*a)
	}
	if a.Outcome != Pending {
		return
	}
	needed := Needed(len(a.voters))
	if token := a.commonest(); a.having(token) >= needed {
		a.Outcome = Ours
		a.FencingToken = token
		return
	}
	if a.Grants() >= needed {
		a.agree(needed)
		return
	}
	// The attempt fails only once no further vote can change the kind of failure.
	open := a.count(func(v voter) bool { return !v.holds() && (v.isOpen() || v.mayConfirm()) })
	if a.Grants()+open < needed && a.failure(0) == a.failure(open) {
		a.Outcome = a.failure(0)
	}
}

// failure returns the outcome of a failed attempt, [Taken] or [Unknown], assuming that moreRefusals further servers
// refuse.
func (a *Attempt) failure(moreRefusals int) State {
	refusals := a.count(func(v voter) bool { return v.isTaken }) + moreRefusals
	if len(a.voters)-refusals < Needed(len(a.voters)) {
		return Taken
	}
	return Unknown
}

// agree handles a majority of grants with different fencing tokens. If the outstanding answers cannot give a majority
// the same token, it picks one and has the other servers confirm it. The attempt fails after maxConfirmations such
// rounds.
func (a *Attempt) agree(needed int) {
	for !a.mayAgree(needed) {
		if a.confirmations == maxConfirmations {
			a.Outcome = a.failure(0)
			return
		}
		a.confirmations++
		a.FencingToken = a.agreeable(needed)
		for i, v := range a.voters {
			a.voters[i].mustConfirm = v.canBeAsked() && v.token != a.FencingToken
		}
	}
}

// mayAgree reports whether the answers that are awaited can still give a majority the same fencing token.
func (a *Attempt) mayAgree(needed int) bool {
	if a.confirmations == 0 {
		return !a.isGraceOver && a.having(a.commonest())+a.count(voter.isOpen) >= needed
	}
	rising := a.count(func(v voter) bool { return v.token < a.FencingToken && v.mayConfirm() })
	return a.having(a.FencingToken)+rising >= needed
}

// agreeable returns the fencing token to confirm. It finds the smallest token to which a majority can be raised, and
// returns the largest granted token that is at most maxClockDistance above that.
func (a *Attempt) agreeable(needed int) int64 {
	var tokens []int64
	for _, v := range a.voters {
		if v.holds() {
			tokens = append(tokens, v.token)
		}
	}
	slices.Sort(tokens)
	limit := tokens[needed-1] + maxClockDistance
	return slices.Max(slices.DeleteFunc(tokens, func(token int64) bool { return token > limit }))
}

func (a *Attempt) commonest() int64 {
	return slices.MaxFunc(a.voters, func(one, other voter) int { return a.having(one.token) - a.having(other.token) }).token
}

func (a *Attempt) having(token int64) int {
	return a.count(func(v voter) bool { return v.holds() && v.token == token })
}

func (a *Attempt) count(matches func(voter) bool) (found int) {
	for _, v := range a.voters {
		if matches(v) {
			found++
		}
	}
	return found
}

// Proposal returns a fencing token that all servers are likely to grant. seen is the largest token that any has
// reported, and is ignored if it is far ahead of clockMicros, the servers' time.
func Proposal(seen, clockMicros int64) int64 {
	if seen > clockMicros+maxClockDistance {
		return clockMicros
	}
	return min(max(seen+1, clockMicros), maxToken)
}

const (
	// maxConfirmations limits the rounds of confirmations. Two rounds are enough to recover from a lost reply, and from
	// the loss of the grant with the largest fencing token.
	maxConfirmations = 2
	// maxClockDistance is how far a fencing token may be ahead of the clock or the majority and still be adopted: an hour in
	// microseconds. A damaged counter must not spread to the other servers.
	maxClockDistance = 3600 * 1000 * 1000
	// maxToken is the largest fencing token, since the numbers of Lua have 53 bits.
	maxToken = 1<<53 - 1
)
