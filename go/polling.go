package tenure

// A quorum has no queue. The first caller of a local queue polls, and hears only of its own client's releases.
//
// If a holder asks again at once, its lock is free for one round trip, which polls nearly always miss. So a client
// that has had more than half of a lock's time leaves a gap, and one that has had less races for that round trip.

import (
	"context"
	"time"

	"example.com/tenure/internal/wire"
)

// usage is what a client remembers of a lock between calls.
type usage struct {
	// lead is for how much longer the client had held the lock than not, at the time asOf.
	lead time.Duration
	asOf time.Time
	// allowance is the lead at which a gap begins. It doubles with each gap, until a rival shows itself.
	allowance time.Duration
	gapEnd    time.Time

	// holder is the value that has refused the last attempt. raceBegan is when it was seen to follow one of the same client.
	holder    string
	raceBegan time.Time
}

func (u *usage) advance(held time.Duration) {
	now := time.Now()
	notHeld := min(max(now.Sub(u.asOf)-held, 0), maxLeadAlone+maxLag)
	u.lead = max(u.lead-notHeld, -maxLag) + held
	u.asOf = now
}

func (u *usage) recordHold(held time.Duration) {
	u.holder = ""
	if held < briefHold && u.allowance == maxLeadAlone {
		return
	}
	u.advance(held)
	if u.lead >= u.allowance {
		u.lead = maxLead
		u.allowance = min(2*u.allowance, maxLeadAlone)
		u.gapEnd = u.asOf.Add(gapForRivals)
	}
}

// recordRefusal returns the pause before the next attempt.
func (u *usage) recordRefusal(holder string, attempts int) time.Duration {
	u.advance(0)
	u.allowance = maxLead
	// Clients that take turns start no race, or a crowd of them would flood the servers.
	if u.holder == "" || wire.LabelOf(holder) != wire.LabelOf(u.holder) {
		u.raceBegan = time.Time{}
	} else if holder != u.holder {
		u.raceBegan = u.asOf
	}
	u.holder = holder
	if u.lead > 0 {
		return jittered(shortPoll)
	}
	// Both pauses grow, since most holds are short.
	racing := minRacePause + u.asOf.Sub(u.raceBegan)/raceSlowdown
	return jittered(min(time.Duration(attempts)*pollStep, racing, shortPoll))
}

// usageOf needs all.mu.
func (all *localQueues) usageOf(key string, held time.Duration) *usage {
	u := all.usages[key]
	if u != nil {
		return u
	}
	// Forgetting only delays a gap or a race.
	if all.usages == nil || len(all.usages) >= maxIdleQueues {
		all.usages = map[string]*usage{}
	}
	u = &usage{asOf: time.Now().Add(-held), allowance: maxLeadAlone}
	all.usages[key] = u
	return u
}

// quorumPoll returns the pause after a refusal.
func (c *caller) quorumPoll(holder string) time.Duration {
	q := c.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	if wire.LabelOf(holder) == c.lock.options.Label {
		// Probably this client's own holder, whose release ends the pause.
		return jittered(min(time.Duration(c.requests)*pollStep, shortPoll))
	}
	return q.usageOf(c.lock.key, 0).recordRefusal(holder, c.requests)
}

// awaitOwnHolder saves an attempt that is certain to fail, and could take a slow server's vote from the holder.
func (c *caller) awaitOwnHolder(ctx context.Context) {
	c.queue.mu.Lock()
	follows := c.queue.hasHolder
	c.queue.hasHolder = false
	c.queue.mu.Unlock()
	if follows {
		// If the wait ends meanwhile, no attempt follows.
		_ = c.sleep(ctx, shortPoll)
	}
}

// awaitGap precedes each attempt. A caller with a near deadline skips the gap, or it could time out at a free lock.
func (c *caller) awaitGap(ctx context.Context) {
	var left time.Duration
	c.queue.mu.Lock()
	if u := c.queue.usages[c.lock.key]; u != nil {
		left = time.Until(u.gapEnd)
	}
	c.queue.mu.Unlock()
	if deadline, hasDeadline := ctx.Deadline(); left <= 0 || hasDeadline && time.Until(deadline) < 2*left {
		return
	}
	select {
	case <-time.After(left):
	case <-ctx.Done():
	case <-c.lock.client.closing.Done():
	}
}

// passOn lets the next caller ask after a release.
func (all *localQueues) passOn(l *Lock, held time.Duration) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.usageOf(l.key, held).recordHold(held)
	q := all.byLock[l.id()]
	if q == nil {
		return
	}
	q.hasHolder = false
	if len(q.admitted) > 0 {
		q.admitted[0].hurry()
	}
}

const (
	pollStep = 5 * time.Millisecond
	// A race polls about once in a round trip at first. A long hold costs it about 150 further attempts.
	minRacePause = time.Millisecond
	raceSlowdown = 32
	// gapForRivals is the longest pause between two tries of redsync.
	gapForRivals = 250 * time.Millisecond
	// maxLead leaves a rival that comes at the end of the gap as much time again.
	maxLead = 2 * gapForRivals
	// maxLeadAlone is for rivals that have never got the lock. redsync gives up after about 4.7 s.
	maxLeadAlone = 4 * time.Second
	// maxLag is the most that a client makes up for.
	maxLag = time.Second
	// Between shorter holds than briefHold, a lock is free often enough for a rival to show itself.
	briefHold = 10 * time.Millisecond
)
