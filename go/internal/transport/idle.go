package transport

// Closing idle connections. A burst opens many, which count against the server's maxclients until they are closed.

import (
	"context"
	"slices"
	"time"
)

// planIdleCheck schedules closeIdle if there are spare idle connections. One connection for lock requests is always
// kept, so a client without further ones has no timer. It needs n.mu.
func (n *node) planIdleCheck() {
	hasSpare := len(n.idle) > 1 || n.data != nil && len(n.data.idle) > 0
	if !hasSpare || n.isIdleCheckPlanned || n.ctx.Err() != nil {
		return
	}
	n.isIdleCheckPlanned = true
	if n.idleCheck != nil {
		n.idleCheck.Reset(idleCheckInterval)
		return
	}
	n.idleCheck = time.AfterFunc(idleCheckInterval, n.closeIdle)
	context.AfterFunc(n.ctx, func() { n.idleCheck.Stop() })
}

// closeIdle closes the spare connections that have been unused for maxIdle. It relies on both idle lists beginning with
// the least recently used connection.
func (n *node) closeIdle() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.closeLanesUnusedFor(maxIdle)
	for n.data != nil && len(n.data.idle) > 0 && time.Since(n.data.idle[0].lastUse) >= maxIdle {
		n.data.idle[0].close()
		n.data.idle = slices.Delete(n.data.idle, 0, 1)
	}
	n.isIdleCheckPlanned = false
	n.planIdleCheck()
}

// closeLanesUnusedFor closes the idle connections for lock requests that have been unused for span, but keeps one. It
// needs n.mu.
func (n *node) closeLanesUnusedFor(span time.Duration) {
	for len(n.idle) > 1 && time.Since(n.idle[0].lastUse) >= span {
		n.idle[0].close()
		n.idle = slices.Delete(n.idle, 0, 1)
	}
}

const (
	// maxIdle is how long a spare connection is kept unused, as in the Rust client. It is below the four minutes or
	// more after which load balancers silently drop a connection.
	maxIdle           = 3 * time.Minute
	idleCheckInterval = 10 * time.Second
)
