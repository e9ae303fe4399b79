package quorum

import (
	"context"
	"errors"
	"sync"
	"time"

	"example.com/tenure/internal/transport"
	"example.com/tenure/internal/vote"
	"example.com/tenure/internal/wire"
)

// claim is what one lock token has at the servers of a quorum: the votes of a round, which become a lease or are
// undone.
//
// Requests take different connections, and could overtake each other. So a claim has one request at a time at each
// server, and its release leaves a tombstone if an earlier request for the key went unanswered.
type claim struct {
	*Quorum
	// values is a context with the values of the acquisition's context. It never ends.
	values context.Context

	mu sync.Mutex
	// terms has the fields that all requests share.
	terms        wire.Checked
	serverStates []serverState
	placement    vote.Placement
	// byRunID maps the run ID of each server process to the index of the address at which it first answered.
	byRunID map[string]int
	// expiry is until when a majority has the key, by the lease clock.
	expiry time.Duration
	// longestTTL is the longest TTL that was requested from any server.
	longestTTL time.Duration
	isHeld     bool
	// check is the timer of the next check: a renewal that extends nothing, but finds missing keys so that they can be
	// restored. It is nil unless a check is planned or under way.
	check      *time.Timer
	checkPause time.Duration
	// ending is the state of the release or the undo, and nil before either.
	ending *ending
}

// serverState is the state of a claim at one server.
type serverState struct {
	isBusy bool
	// waiting has a function for each request that waits behind the one under way, which sends that request.
	waiting []func()
	// isAsked says that a request for the key is waiting or under way.
	isAsked bool
	// mayExist says that the server may have the key, and mayArrive that a request for it may still get there.
	mayExist, mayArrive bool
	// mayBeRenewed says that a renewal may still reach the server, and prolong the key.
	mayBeRenewed bool
}

func (q *Quorum) newClaim(ctx context.Context, terms wire.Checked) *claim {
	return &claim{
		Quorum:       q,
		values:       context.WithoutCancel(ctx),
		terms:        terms,
		serverStates: make([]serverState, len(q.servers)),
		placement:    vote.NewPlacement(len(q.servers)),
		byRunID:      map[string]int{},
		expiry:       now() + terms.TTL,
		longestTTL:   terms.TTL,
	}
}

// askForVotes asks the servers for the key. It puts one reply for each server into replies, even for a server that it
// skips.
func (c *claim) askForVotes(limit time.Duration, replies chan<- *reply) {
	c.mu.Lock()
	defer c.mu.Unlock()
	// A slow server may grant the key after a majority has already made the claim a lease. A grant that arrives by
	// inTime counts towards the majority of renewals at once, since we assume that the other servers have not lost
	// their keys so soon. A later grant counts only after a majority has confirmed a further renewal, since a rival
	// might have held the lock in between.
	inTime := now() + min(max(c.terms.TTL/20, 50*time.Millisecond), time.Second)
	record := func(r reply) {
		if r.key == vote.Ours && (!c.isHeld || now() <= inTime) {
			c.placement.Voted(r.server)
		} else {
			c.placement.Report(r.server, r.key)
		}
		replies <- &r
	}
	for i, s := range c.servers {
		if err := c.whySkipped(s); err != nil {
			record(reply{server: i, key: vote.Unknown, err: err})
		} else {
			c.askForKey(i, c.terms.TTL, limit, record)
		}
	}
}

// confirm asks a server that has the key to raise its last fencing token to this one, and puts the answer into replies.
func (c *claim) confirm(server int, fencingToken int64, limit time.Duration, replies chan<- *reply) {
	c.mu.Lock()
	defer c.mu.Unlock()
	request := c.terms
	request.Step = wire.CheckedConfirm
	request.FencingToken = fencingToken
	c.ask(server, request, limit, func(r reply) {
		c.placement.Report(server, r.key)
		replies <- &r
	})
}

// hold makes the claim a lease.
func (c *claim) hold(fencingToken int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.isHeld = true
	c.terms.FencingToken = fencingToken
	c.planCheck()
}

// The methods below need c.mu, and hold it when they call back.

func (c *claim) askForKey(server int, ttl, limit time.Duration, done func(reply)) {
	request := c.terms
	request.Step = wire.CheckedAcquire
	request.TTL = ttl
	request.Restores = c.isHeld
	c.serverStates[server].isAsked = true
	c.ask(server, request, limit, func(r reply) {
		c.serverStates[server].isAsked = false
		done(r)
	})
}

func (c *claim) ask(server int, request wire.Checked, limit time.Duration, done func(reply)) {
	s := c.servers[server]
	state := &c.serverStates[server]
	queued := time.Now()
	request.Database = s.database
	request.IsDurable = s.isDurable
	request.SentAt = queued
	state.inTurn(func() {
		if c.ending != nil || time.Since(queued) >= limit {
			done(reply{server: server, key: vote.Unknown, err: errBehind})
			return
		}
		state.isBusy = true
		s.Send(c.values, request, limit, func(result transport.Result, err error) {
			c.mu.Lock()
			defer c.mu.Unlock()
			r := c.read(server, result, err)
			outcome := transport.OutcomeOf(err)
			isUnsettled := outcome == transport.Unknown || result.WasResent
			if request.Step == wire.CheckedRenew && isUnsettled {
				state.mayBeRenewed = true
			}
			if request.Step == wire.CheckedAcquire && outcome != transport.NotSent {
				state.mayArrive = state.mayArrive || isUnsettled
				// Assume that the key may exist unless the server has reported another holder. Even a script that
				// failed with an error may have set it first.
				state.mayExist = state.mayExist || state.mayArrive || r.key != vote.Taken
			}
			done(r)
			state.endTurn()
			c.planCheck()
		})
	})
}

func (s *serverState) inTurn(send func()) {
	if s.isBusy {
		s.waiting = append(s.waiting, send)
		return
	}
	send()
}

func (s *serverState) endTurn() {
	s.isBusy = false
	for len(s.waiting) > 0 && !s.isBusy {
		send := s.waiting[0]
		s.waiting = s.waiting[1:]
		send()
	}
}

var errBehind = errors.New("it has not answered an earlier request in time")
