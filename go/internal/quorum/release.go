package quorum

import (
	"errors"
	"time"

	"example.com/tenure/internal/transport"
	"example.com/tenure/internal/vote"
	"example.com/tenure/internal/wire"
)

// ending is the release or the undo of a claim. It goes on at each server until that has answered, or the key must
// have expired.
type ending struct {
	request wire.Release
	began   time.Duration
	// firstReplies tallies each server's first reply, and passes the majority's result to the caller.
	firstReplies tally
	// byRunID maps the run ID of each server process to the index of the address at which it first confirmed the
	// release.
	byRunID map[string]int
	// cleared counts the servers that need no further release. freed is closed once they are a majority.
	cleared int
	freed   chan struct{}
}

// release releases the claim at all servers, and calls done once. If the claim has ended before, it only waits until a
// majority is free of the key.
func (c *claim) release(request wire.Release, done callback) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ending == nil {
		// Send the fencing token with the release, so that all servers end up with the same last token, and notify the
		// waiting clients in other languages.
		c.end(wire.Release{FencingToken: c.terms.FencingToken, CoolDown: request.CoolDown}, done)
		return
	}
	freed := c.ending.freed
	go func() {
		select {
		case <-freed:
			done(transport.Result{Answer: wire.Answer{Kind: wire.Free}}, nil)
		case <-c.closed.Done():
			done(transport.Result{}, transport.ErrLeft)
		case <-time.After(transport.MaxLimit):
			done(transport.Result{}, errors.New("a majority of the servers has yet to answer the release"))
		}
	}()
}

func (c *claim) undo() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ending == nil {
		c.end(wire.Release{}, nil)
	}
}

// The methods below need c.mu.

func (c *claim) end(request wire.Release, done callback) {
	c.isHeld = false
	if c.check != nil {
		c.check.Stop()
	}
	request.Keys = c.terms.Keys
	request.Token = c.terms.Token
	request.IsOfQuorum = true
	request.HasLongTTL = c.longestTTL > wire.LongTTL
	c.ending = &ending{
		request:      request,
		began:        now(),
		firstReplies: c.newTally(wire.Released, wire.Free, done),
		byRunID:      map[string]int{},
		freed:        make(chan struct{}),
	}
	for i, s := range c.servers {
		delaysClose := s.works() && c.releases.Enter()
		c.serverStates[i].inTurn(func() {
			c.clear(i, 0, func(r reply) {
				c.ending.firstReplies.add(r)
				if delaysClose {
					c.releases.Leave()
				}
			})
		})
	}
}

// clear removes the key from one server, and retries in the background after a failure. done gets the first reply.
func (c *claim) clear(server int, pause time.Duration, done func(reply)) {
	if !c.serverStates[server].mayExist {
		c.recordCleared()
		done(reply{server: server, key: vote.Gone})
		return
	}
	c.servers[server].Release(c.values, c.releaseAt(server), func(result transport.Result, err error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		r := c.read(server, result, err)
		if result.WasResent {
			// The release was resent, and its first copy may have deleted the key. So treat the key as ours, and do not
			// report a lost lease.
			r.key = vote.Ours
		}
		done(r)
		if err == nil || !c.mayRemain(server, err) {
			c.recordCleared()
		} else if c.closed.Err() == nil {
			c.clearLater(server, min(max(2*pause, transport.MinReleasePause), transport.MaxReleasePause))
		}
	})
}

func (c *claim) clearLater(server int, pause time.Duration) {
	failed := &c.servers[server].failedReleases
	failed.Add(1)
	time.AfterFunc(pause, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.clear(server, pause, func(reply) { failed.Add(-1) })
	})
}

func (c *claim) releaseAt(server int) wire.Release {
	request := c.ending.request
	request.Tombstone = c.serverStates[server].mayArrive
	if cooling := request.CoolDown; cooling != nil {
		request.CoolDown = nil
		if left := cooling.Span - (now() - c.ending.began); left > 0 {
			request.CoolDown = &wire.CoolDown{Token: cooling.Token, Span: left + time.Millisecond}
		}
	}
	return request
}

// mayRemain reports whether a release that has failed is worth repeating.
func (c *claim) mayRemain(server int, err error) bool {
	age := now() - c.ending.began
	if state := &c.serverStates[server]; state.mayArrive || state.mayBeRenewed {
		return age < c.longestTTL+transport.LatestArrival
	}
	// Repeat until the key must have expired. But give up if the server refuses the release and is not known to have
	// the key: it has probably refused the acquisition too, and would refuse every repeat.
	return age < c.longestTTL && (c.placement.HasKey(server) || !wire.IsRefusal(err))
}

func (c *claim) recordCleared() {
	c.ending.cleared++
	if c.ending.cleared == c.needed {
		close(c.ending.freed)
	}
}
