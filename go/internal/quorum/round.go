package quorum

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"example.com/tenure/internal/transport"
	"example.com/tenure/internal/vote"
	"example.com/tenure/internal/wire"
)

// round asks all servers for the key at once. Each round has its own lock token, since a late undo could otherwise
// delete a key of the next round.
type round struct {
	*session
	attempt *vote.Attempt
	sent    time.Duration
	limit   time.Duration
	// replies has room for each server's vote and two confirmations, which arrive in that order.
	replies            chan *reply
	votes              []*reply
	refusals, failures []reply
}

func (s *session) beginRound(ctx context.Context, request wire.Acquire, limit time.Duration) *round {
	count := len(s.servers)
	r := &round{
		session: s,
		attempt: vote.NewAttempt(count),
		sent:    now(),
		limit:   limit,
		replies: make(chan *reply, 3*count),
		votes:   make([]*reply, count),
	}
	s.claim = s.newClaim(ctx, wire.Checked{
		Keys:         request.Keys,
		Token:        wire.WithNewSecret(request.Token),
		TTL:          request.TTL,
		FencingToken: vote.Proposal(s.largestSeen, s.clockMicros()),
		MaxTTL:       s.maxTTL,
	})
	s.claim.askForVotes(limit, r.replies)
	return r
}

// settle waits for the outcome, or until only slow servers could decide between rivals. It reports false if the caller
// leaves first.
func (r *round) settle(ctx context.Context) bool {
	var graceEnd, splitEnd <-chan time.Time
	// With an even number of servers, refusals from half of them defeat the attempt, but do not show whether the lock
	// has a holder. So in some cases keep waiting for votes after the outcome is known.
	for r.attempt.Outcome == vote.Pending || r.isSplit() && r.isEarly() || r.awaitsMajority() {
		if server := r.attempt.NextToConfirm(); server >= 0 {
			r.confirm(server)
			continue
		}
		if r.closedRefusals() > 0 && r.possibleVotes() < r.needed {
			// So many servers are closed or have failed that no majority can vote. Stop waiting, since no further
			// answer could show that the lock is busy.
			return true
		}
		// A majority has granted the key, but with different fencing tokens, and one more vote may settle that. Wait
		// for it as long as this round has taken, since a confirmation or another round would take about that long.
		if graceEnd == nil && r.attempt.IsInGrace() {
			graceEnd = time.After(now() - r.sent)
		}
		if !r.isSplit() || r.awaitsMajority() {
			splitEnd = nil
		} else if splitEnd == nil {
			// The vote is split, so limit the wait for the missing votes. If the same keys refuse us round after round,
			// rivalsAge lengthens the wait until a slow server can decide. A rival's attempt sets a new key each time,
			// which keeps the wait short.
			splitEnd = time.After(max(now()-r.sent, minGrace, r.rivalsAge()/2))
		}
		select {
		case answer := <-r.replies:
			r.record(answer)
		case <-graceEnd:
			r.attempt.EndGrace()
		case <-splitEnd:
			return true
		case <-ctx.Done():
			return false
		case <-r.closing.Done():
			return false
		}
	}
	return true
}

// isEarly reports whether fewer than a majority have voted.
func (r *round) isEarly() bool {
	return r.attempt.Grants()+len(r.refusals) < r.needed && slices.Contains(r.votes, nil)
}

// awaitsMajority reports whether the round must wait for more answers to tell a busy lock from an outage. For example,
// if two of five servers have failed, one grant and one refusal defeat the attempt before a majority has voted.
func (r *round) awaitsMajority() bool {
	isUnclear := r.attempt.Outcome == vote.Unknown && len(r.refusals) > 0 || r.closedRefusals() > 0
	return isUnclear && r.validVotes() < r.needed && r.possibleVotes() >= r.needed
}

// possibleVotes is the most that validVotes can become.
func (r *round) possibleVotes() int {
	possible := r.validVotes()
	for _, answer := range r.votes {
		if answer == nil {
			possible++
		}
	}
	return possible
}

// validVotes counts the grants and refusals of servers that are not closed.
func (r *round) validVotes() int { return r.attempt.Grants() + len(r.refusals) - r.closedRefusals() }

func (r *round) closedRefusals() (count int) {
	for _, refusal := range r.refusals {
		if closure(refusal.Ballot, r.maxTTL) != nil {
			count++
		}
	}
	return count
}

func (r *round) confirm(server int) {
	if first := r.votes[server]; first != nil && first.err != nil {
		// This server's vote has failed, so record an unknown result without asking it again. Waiting for it could take
		// another full time limit, while our keys at the other servers block the lock.
		r.attempt.Confirmed(server, vote.Unknown, 0)
		return
	}
	r.claim.confirm(server, r.attempt.FencingToken, r.limit, r.replies)
}

func (r *round) record(answer *reply) {
	r.largestSeen = max(r.largestSeen, answer.FencingToken, answer.LastFencingToken)
	isOfServer := func(other reply) bool { return other.server == answer.server }
	switch {
	case r.votes[answer.server] == nil:
		r.votes[answer.server] = answer
		r.attempt.Vote(answer.server, answer.state(), answer.FencingToken)
	case slices.ContainsFunc(r.failures, isOfServer) || slices.ContainsFunc(r.refusals, isOfServer):
		// This server has already failed or refused in this round, so treat its confirmation as unknown. It may have
		// granted the key while it was closed, and have become eligible since.
		r.attempt.Confirmed(answer.server, vote.Unknown, 0)
		return
	default:
		r.attempt.Confirmed(answer.server, answer.state(), answer.FencingToken)
	}
	switch answer.state() {
	case vote.Taken:
		r.refusals = append(r.refusals, *answer)
		r.recordRival(answer)
	case vote.Unknown:
		r.failures = append(r.failures, *answer)
	}
}

func (r *round) recordRival(refusal *reply) {
	if r.rivals == nil {
		r.rivals = map[int]rival{}
	}
	if known, isKnown := r.rivals[refusal.server]; !isKnown || known.value != refusal.Holder {
		r.rivals[refusal.server] = rival{value: refusal.Holder, since: r.sent}
	}
}

// isSplit reports whether enough servers have answered, but nobody has a majority. The lock may then have no holder.
func (r *round) isSplit() bool {
	grants := r.attempt.Grants()
	if grants >= r.needed || grants+len(r.refusals) < r.needed && r.attempt.Outcome != vote.Taken {
		return false
	}
	keys := map[string]int{}
	for _, refusal := range r.refusals {
		keys[refusal.Holder]++
		if keys[refusal.Holder] >= r.needed && !r.isByEarlierRound(refusal) {
			return false
		}
	}
	return true
}

// rivalsAge returns how long the keys that refuse this round have been seen unchanged at their servers. It takes the
// shortest of those times.
func (r *round) rivalsAge() time.Duration {
	age := time.Duration(math.MaxInt64)
	for _, refusal := range r.refusals {
		age = min(age, r.sent-r.rivals[refusal.server].since)
	}
	return age
}

// undecided returns the error for a round without a majority, which says why each server has given no vote.
func (r *round) undecided() error {
	for _, refusal := range r.refusals {
		refusal.err = closure(refusal.Ballot, r.maxTTL)
		if refusal.err == nil {
			refusal.err = errors.New("its key belongs to " + wire.HolderOf(refusal.Holder))
		}
		r.failures = append(r.failures, refusal)
	}
	if server := slices.Index(r.votes, nil); server >= 0 && r.attempt.Outcome == vote.Pending {
		r.failures = append(r.failures, reply{server: server, err: errors.New("no answer yet")})
	}
	return r.noMajority(r.failures)
}

// refused returns the result of a round that got no majority because servers have another value at the key.
func (r *round) refused() (transport.Result, error) {
	r.answers.Add(1)
	// Report the key that expires first, so that data at a minority of the servers does not make the call fail as bad
	// input.
	first := slices.MinFunc(r.refusals, func(one, other reply) int { return cmp.Compare(millisLeft(one), millisLeft(other)) })
	isData := first.Kind == wire.WrongType || first.MillisLeft < 0 && wire.LooksLikeData(first.Holder)
	// If closed servers leave too few valid votes, report an outage and not a busy lock. A closed server sets the key
	// for a rival too, although that rival cannot get the lock.
	if !isData && r.closedRefusals() > 0 && r.validVotes() < r.needed {
		return transport.Result{}, r.undecided()
	}
	return transport.Result{Answer: first.Answer}, nil
}

func millisLeft(refusal reply) int64 {
	if refusal.Kind == wire.WrongType || refusal.MillisLeft < 0 {
		return math.MaxInt64
	}
	return refusal.MillisLeft
}

// minGrace is the shortest wait for missing votes. The votes of healthy servers in one data centre arrive within this
// time.
const minGrace = 2 * time.Millisecond
