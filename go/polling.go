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

// usage is what a client of a quorum remembers of a lock between calls, in order to share it fairly with other clients.
type usage struct {
	// lead is for how much longer the client had held the lock than not, at the time asOf.
	lead time.Duration
	asOf time.Time
	// allowance is the lead at which the client leaves the lock free for a gap. It doubles with each gap, until a rival
	// shows itself.
	allowance time.Duration
	gapEnd    time.Time

	// holder is the value at the key that has refused the last attempt. raceBegan is when it was seen to follow another
	// value with the same label, which shows that one client keeps retaking the lock.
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

// recordRefusal records that holder has refused an attempt, and returns the pause before the next one.
func (u *usage) recordRefusal(holder string, attempts int) time.Duration {
	u.advance(0)
	u.allowance = maxLead
	// Race only against a client that retakes its own lock. If clients that take turns raced too, a crowd of them would
	// flood the servers.
	if u.holder == "" || wire.LabelOf(holder) != wire.LabelOf(u.holder) {
		u.raceBegan = time.Time{}
	} else if holder != u.holder {
		u.raceBegan = u.asOf
	}
	u.holder = holder
	if u.lead > 0 {
		return jittered(shortPoll)
	}
	// The pause grows both with the number of attempts and with the age of the race. It starts short, since most holds
	// are short.
	racing := minRacePause + u.asOf.Sub(u.raceBegan)/raceSlowdown
	return jittered(min(time.Duration(attempts)*pollStep, racing, shortPoll))
}

// usageOf returns the usage of a key. If there is none, it creates one that begins held ago. It needs all.mu.
func (all *localQueues) usageOf(key string, held time.Duration) *usage {
	u := all.usages[key]
	if u != nil {
		return u
	}
	// Forget all usages when there are too many. That only delays a gap or a race.
	if all.usages == nil || len(all.usages) >= maxIdleQueues {
		all.usages = map[string]*usage{}
	}
	u = &usage{asOf: time.Now().Add(-held), allowance: maxLeadAlone}
	all.usages[key] = u
	return u
}

// quorumPoll returns the pause before the next attempt at a quorum, after holder has refused one.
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

// awaitOwnHolder waits briefly for the release if the previous caller of this local queue holds the lock. That saves an
// attempt that is certain to fail, and could take a slow server's vote from the holder.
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

// awaitGap waits before an attempt while this client leaves the lock free for its rivals. A caller with a near deadline
// skips the gap, or it could time out at a free lock.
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

// passOn records a finished hold on a quorum, and wakes the next caller of the local queue.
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
	// minRacePause is the first pause of a race, about one round trip. The pause grows by the race's age divided by
	// raceSlowdown, so a long hold costs about 150 further attempts.
	minRacePause = time.Millisecond
	raceSlowdown = 32
	// gapForRivals is how long a client leaves the lock free for others. It is the longest pause between two tries of
	// redsync.
	gapForRivals = 250 * time.Millisecond
	// maxLead is the lead at which a client with known rivals leaves a gap. It leaves a rival that comes at the end of
	// the gap as much time again.
	maxLead = 2 * gapForRivals
	// maxLeadAlone is the lead at which a client that has seen no rival leaves a gap, for rivals that have never got
	// the lock. redsync gives up after about 4.7 s.
	maxLeadAlone = 4 * time.Second
	// maxLag bounds a negative lead: it is the most time without the lock that a client makes up for.
	maxLag = time.Second
	// briefHold is the length below which a hold does not count while no rival is known. Between such holds, a lock is
	// free often enough for a rival to show itself.
	briefHold = 10 * time.Millisecond
)
