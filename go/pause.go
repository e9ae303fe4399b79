package tenure

// How a caller waits for the pace of its local queue, and what it is told if its time ends meanwhile.

import (
	"context"
	"errors"
	"time"

	"example.com/tenure/internal/transport"
)

// awaitStart returns when the caller may make its first attempt. It reports false if the wait ends first.
func (c *caller) awaitStart(ctx context.Context) bool {
	client := c.queue.lock.client
	for pause := c.tryStart(); pause > 0; pause = c.tryStart() {
		select {
		case <-time.After(min(pause, paceCheck)):
		case <-client.transport.RefreshDelay(c.queue.lock.key):
		case <-client.closing.Done():
		case <-ctx.Done():
		}
		if ctx.Err() != nil || client.closing.Err() != nil {
			return false
		}
	}
	return true
}

// tryStart returns the rest of the caller's pause, or records its start.
func (c *caller) tryStart() time.Duration {
	q := c.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	at := time.Now()
	interval := q.interval()
	pause := q.pace.pause(at, interval, q.callers())
	if pause == 0 {
		q.pace.recordStart(at, interval)
	}
	return pause
}

// leavePause takes a caller that has sent nothing out of its local queue, and returns its error.
func (c *caller) leavePause(ctx context.Context) error {
	q := c.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	if ctx.Err() != nil {
		q.recordTimeout(c)
	}
	q.dismiss(c)
	q.admit(0)
	if len(q.admitted)+q.leaving == 0 {
		q.spreadNews()
	}
	return q.lock.interrupted(ctx, q.whyUnsent(c.began))
}

// evidenceOutside is [localQueue.evidence] for a caller that was never admitted.
func (q *localQueue) evidenceOutside(ctx context.Context, began time.Time) error {
	q.mu.Lock()
	if q.isServerSlow() {
		defer q.mu.Unlock()
		return q.whyUnsent(began)
	}
	q.mu.Unlock()
	return q.evidence(ctx)
}

// The methods below need q.mu.

func (q *localQueue) backlog() transport.Backlog {
	return q.lock.client.transport.Backlog(q.lock.key)
}

func (q *localQueue) interval() time.Duration {
	if !q.pace.hasMissed {
		return 0
	}
	return q.pace.interval(time.Now(), q.backlog())
}

// isServerSlow reports whether callers pause for more than a single stall, which may have been this process's.
func (q *localQueue) isServerSlow() bool {
	return q.interval() > 0 && q.pace.isSlow(time.Now())
}

// whyUnsent asks the server nothing, since that is what the pause spares it.
func (q *localQueue) whyUnsent(began time.Time) error {
	held := q.lastHeld
	if held.err != nil && !held.at.Before(began) && time.Since(held.at) <= maxHeldAge {
		return held.err
	}
	return q.lock.unknown(errSlowServer)
}

var errSlowServer = errors.New("the server is slow, so this call has sent nothing; try again later, or wait longer")

const (
	// paceCheck is how soon a paused caller notices that the delay has fallen.
	paceCheck = 50 * time.Millisecond
	// maxHeldAge is for how long a held lock counts as evidence during a pause.
	maxHeldAge = 2 * time.Second
)
