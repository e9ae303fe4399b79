package quorum

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"example.com/tenure/internal/transport"
	"example.com/tenure/internal/vote"
	"example.com/tenure/internal/wire"
)

// session has the attempts of one caller, one after the other, and then its lease.
type session struct {
	*Quorum
	maxTTL time.Duration
	// claim is the claim of the latest round, or nil before the first attempt.
	claim *claim
	// largestSeen is the largest fencing token that a server has reported.
	largestSeen int64
	// rivals has, for each server, the value at the key that last refused an attempt, and since when it has been seen.
	rivals map[int]rival
	// undone has the lock tokens of the current attempt's earlier rounds. Undos take other connections than votes, so a
	// later round may still meet their keys.
	undone []string
}

type rival struct {
	value string
	since time.Duration
}

// Do returns the answer of the majority.
func (s *session) Do(ctx context.Context, request wire.Request, limit time.Duration) (transport.Result, error) {
	switch request := request.(type) {
	case wire.Acquire:
		return s.acquire(ctx, request, limit)
	case wire.Renew:
		return await(func(done callback) { s.claim.renew(request.TTL, limit, done) })
	case wire.Release:
		return await(func(done callback) { s.claim.release(request, done) })
	default:
		return transport.Result{}, wire.Misconfigured("a quorum has no such request")
	}
}

// Release releases or undoes the claim of the latest attempt, which must exist. It calls done once.
func (s *session) Release(_ context.Context, request wire.Release, done callback) {
	s.claim.release(request, done)
}

// acquire runs rounds of votes until one is decisive. If the votes are split among rivals, it tries again after a
// random pause. Otherwise simultaneous callers could all be told that a free lock is busy.
func (s *session) acquire(ctx context.Context, request wire.Acquire, limit time.Duration) (transport.Result, error) {
	if s.claim != nil {
		// Undo the previous claim, which is still held if the caller has rejected a grant that came too late.
		s.claim.undo()
	}
	s.undone = nil
	began := now()
	var window time.Duration
	for rounds := 1; ; rounds++ {
		r := s.beginRound(ctx, request, limit)
		isSettled := r.settle(ctx)
		if r.attempt.Outcome == vote.Ours {
			s.answers.Add(1)
			s.claim.hold(r.attempt.FencingToken)
			grant := wire.Answer{Kind: wire.Granted, FencingToken: r.attempt.FencingToken, Holder: s.claim.terms.Token}
			return transport.Result{Answer: grant, Delay: r.sent - began}, nil
		}
		s.claim.undo()
		if !isSettled {
			return transport.Result{}, transport.ErrLeft
		}
		// Retry a split vote only while a refusing key is new. A rival undoes a failed attempt within a few round
		// trips, so an older key belongs to a holder or a dead client, unless it is this attempt's own.
		areRivalsOld := r.rivalsAge() > min(max(longestTrip, 4*(now()-r.sent)), limit)
		isFinal := !r.isSplit() || areRivalsOld && !slices.ContainsFunc(r.refusals, s.isByEarlierRound)
		if isFinal && r.attempt.Outcome == vote.Taken {
			return r.refused()
		}
		if isFinal || now()-began >= limit && rounds >= minRounds {
			return transport.Result{}, r.undecided()
		}
		s.answers.Add(1)
		s.undone = append(s.undone, s.claim.terms.Token)
		window = min(2*max(window, now()-r.sent, minGrace), limit/2)
		select {
		case <-time.After(rand.N(window)):
		case <-ctx.Done():
			return r.refused()
		case <-s.closing.Done():
			return transport.Result{}, transport.ErrLeft
		}
	}
}

// isByEarlierRound reports whether the key that refuses a round is the attempt's own, whose undo is under way.
func (s *session) isByEarlierRound(refusal reply) bool {
	return slices.Contains(s.undone, refusal.Holder)
}

// minRounds is how many rounds are tried after split votes, even beyond the time limit. With distant servers, only a
// few rounds fit into that limit, too few for the random pauses to separate the rivals.
const minRounds = 8

// callback receives the result of a renewal or a release. It must not block.
type callback = func(transport.Result, error)

func await(start func(callback)) (result transport.Result, err error) {
	done := make(chan struct{})
	start(func(answer transport.Result, failure error) {
		result = answer
		err = failure
		close(done)
	})
	<-done
	return result, err
}
