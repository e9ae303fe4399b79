package tenure

// A caller at a slow server waits for the backoff of its local queue.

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
		case <-time.After(min(pause, backoffCheck)):
		case <-client.servers.MeasureBacklog(c.queue.lock.key):
		case <-client.closing.Done():
		case <-ctx.Done():
		}
		if ctx.Err() != nil || client.closing.Err() != nil {
			return false
		}
	}
	return true
}

// tryStart returns the rest of the caller's backoff, or records its start.
func (c *caller) tryStart() time.Duration {
	q := c.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	at := time.Now()
	backlog := q.backlog()
	if start := q.overload.NextStart(at, backlog, c.limit); start.After(at) {
		return start.Sub(at)
	}
	q.overload.RecordStart(at, backlog, c.limit)
	return 0
}

// leaveBackoff takes a caller that has sent nothing out of its local queue, and returns its error.
func (c *caller) leaveBackoff(ctx context.Context) error {
	q := c.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	if ctx.Err() != nil {
		q.recordTimeout(c)
	}
	q.dismiss(c)
	q.admit()
	if len(q.admitted)+q.leaving == 0 {
		q.spreadNews()
	}
	return q.lock.interrupted(ctx, q.withoutAnswer(errSlowServer))
}

// The methods below need q.mu.

// backlog is empty while it cannot matter, which spares a free lock the transport's mutexes.
func (q *localQueue) backlog() transport.Backlog {
	if !q.overload.MayBackOff() {
		return transport.Backlog{}
	}
	return q.lock.client.servers.Backlog(q.lock.key)
}

// backsOff reports whether a caller with this limit does so for more than a single stall.
func (q *localQueue) backsOff(limit time.Duration) bool {
	at := time.Now()
	return q.overload.Interval(at, q.backlog(), limit) > 0 && q.overload.IsServerSlow(at)
}

var errSlowServer = errors.New("the server is slow, so this call has sent nothing; try again later, or wait longer")

// backoffCheck is how soon a caller that backs off notices that the delay has fallen.
const backoffCheck = 50 * time.Millisecond
