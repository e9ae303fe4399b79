package tenure

// A quorum has no queue. The first caller of a local queue polls, and hears only of its own client's releases.

import (
	"context"
	"math/rand/v2"
	"time"
)

// quorumPoll grows with a caller's attempts, since most holds are short.
func quorumPoll(attempts int) time.Duration {
	return jittered(min(time.Duration(attempts)*pollStep, shortPoll))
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

// passOn lets the next caller ask after a release. The lock first stays free for a part of the hold's time, or no other
// client's poll would ever find it so.
func (all *localQueues) passOn(l *Lock, held time.Duration) {
	all.mu.Lock()
	defer all.mu.Unlock()
	q := all.byLock[l.id()]
	if q == nil {
		return
	}
	time.AfterFunc(rand.N(min(held/2, shortPoll)+1), func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.hasHolder = false
		if len(q.admitted) > 0 {
			q.admitted[0].hurry()
		}
	})
}

const pollStep = 5 * time.Millisecond
