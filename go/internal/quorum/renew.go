package quorum

// A lease on a bare majority is lost if one of those servers crashes, so missing keys are restored without waiting for
// a renewal. While a working server does not count towards the majority, the client sends checks: renewals with a TTL
// of 1 ms. Once a majority confirms a check, the client sets the key where it is missing. Those servers count after the
// next confirmed check.

import (
	"time"

	"example.com/tenure/internal/transport"
	"example.com/tenure/internal/vote"
	"example.com/tenure/internal/wire"
)

// renew extends the key at all servers. Once a majority has confirmed, it sets the key again where it is missing. It
// calls done, with c.mu held, as soon as no further answer can change the result.
func (c *claim) renew(ttl, limit time.Duration, done callback) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.longestTTL = max(c.longestTTL, ttl)
	expiry := now() + ttl
	sent := c.placement.Now()
	count := c.newTally(wire.Renewed, wire.Gone, done)
	var missing []int
	record := func(r reply) {
		if r.key == vote.Gone || r.key == vote.Taken {
			missing = append(missing, r.server)
		}
		r.key = c.placement.Report(r.server, r.key)
		if count.add(r) != vote.Ours {
			return
		}
		c.placement.Prove(sent)
		if ttl != checkTTL {
			c.expiry = max(c.expiry, expiry)
		}
		for _, server := range missing {
			c.repair(server, limit)
		}
		missing = nil
	}
	request := c.terms
	request.Step = wire.CheckedRenew
	request.TTL = ttl
	for server := range c.servers {
		c.ask(server, request, limit, record)
	}
}

// The methods below need c.mu.

// repair sets the missing key at one server, to expire with the keys at the others. A full TTL could keep an abandoned
// lock held for up to one TTL longer.
func (c *claim) repair(server int, limit time.Duration) {
	left := c.expiry - now()
	if left <= 0 || c.placement.HasKey(server) || c.serverStates[server].isAsked {
		return
	}
	c.askForKey(server, left+time.Millisecond, limit, func(r reply) {
		c.placement.Report(server, r.key)
		if r.key == vote.Ours && c.checkPause > firstCheckPause {
			c.checkPause = 0
			if c.check != nil && c.check.Stop() {
				c.check = nil
			}
		}
	})
}

func (c *claim) planCheck() {
	if !c.isHeld || c.check != nil || !c.needsCheck() {
		return
	}
	c.checkPause = max(min(2*c.checkPause, c.terms.TTL/12), firstCheckPause)
	// Use a renewal's time limit, since at each server a renewal may have to wait for this check.
	limit := transport.RequestLimit(c.terms.TTL)
	c.check = time.AfterFunc(c.checkPause, func() {
		// Ignore the result: the holder learns of a loss by its own renewal.
		c.renew(checkTTL, limit, func(transport.Result, error) { c.check = nil })
	})
}

func (c *claim) needsCheck() bool {
	for i, s := range c.servers {
		if !c.placement.Counts(i) && !c.serverStates[i].isAsked && s.works() {
			return now() < c.expiry && c.closed.Err() == nil
		}
	}
	return false
}

const (
	checkTTL = time.Millisecond
	// firstCheckPause is the delay before a lease's first check for missing keys. It gives a rival time to undo its
	// failed attempt. Most locks are released by then, and need no check.
	firstCheckPause = 25 * time.Millisecond
)
