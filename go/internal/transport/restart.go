package transport

// Noticing that a primary has restarted.
//
// It may have lost its keys, and their holders need a moment to find that out. So a client that has seen the restart
// gives its callers no new lock there during a grace period.

import (
	"sync"
	"sync/atomic"
	"time"

	"example.com/tenure/internal/clock"
	"example.com/tenure/internal/wire"
)

// instance is the server process that the connections to one address have met last.
type instance struct {
	// graceEnd is the [clock.Instant] at which the grace period ends, or zero if no restart was seen.
	graceEnd atomic.Int64

	mu    sync.Mutex
	runID string
	// generation is that of the connection which has shown runID.
	generation generation
}

// recordInstance reads the reply to a new connection's INFO. A server that hides its run ID shows no restart. It
// reports whether an earlier connection, which may still be in use, has met another server.
func (c *connection) recordInstance(info any) (hasMoved bool) {
	n := c.node
	runID := wire.ReadRunID(info)
	// A quorum has markers, which keep a restarted server from voting.
	if runID == "" || n.transport.IsVoter {
		return false
	}
	i := &n.instance
	i.mu.Lock()
	defer i.mu.Unlock()
	isAnother := i.runID != "" && i.runID != runID
	hasMoved = isAnother && i.generation == c.generation
	i.runID = runID
	i.generation = c.generation
	// The uptime spares a client that has been idle, and one whose address now leads to a promoted replica.
	if left := RestartGrace - wire.ReadLeastUptime(info); isAnother && left > 0 {
		i.graceEnd.Store(int64(clock.Now().Add(left)))
		n.checkAllLeases()
	}
	return hasMoved
}

// GraceLeft returns how much longer a new lock at this key must be kept from its caller, since the primary has just
// restarted. It is usually zero.
func (t *Transport) GraceLeft(key string) time.Duration {
	primary := t.directory.primaryOf(key)
	if primary == nil {
		return 0
	}
	end := clock.Instant(primary.instance.graceEnd.Load())
	if end == 0 {
		return 0
	}
	return max(0, clock.Until(end))
}

// RestartGrace is twice as long as a holder needs to notice that its server is back.
const RestartGrace = time.Second
