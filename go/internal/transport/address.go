package transport

// Following a single address to a new primary, while the former one keeps its connections.

import "context"

// checkAddress opens a connection only for its greeting, which shows where the address leads. A failure shows nothing,
// so the other connections stay.
func (n *node) checkAddress() {
	ctx, cancel := context.WithTimeout(n.ctx, openingTrips*MaxLimit)
	defer cancel()
	fresh := n.newConnection()
	defer fresh.close()
	_ = fresh.open(ctx)
}

// followMovedAddress is called when connections of one generation have met two primaries. If a replica was given up, no
// WAIT would reveal the former one. Otherwise the address may also be that of a proxy with several servers.
func (n *node) followMovedAddress() {
	s := &n.replicas
	s.mu.Lock()
	hasGivenUp := s.addressChecks.HaveBegun()
	s.mu.Unlock()
	if hasGivenUp {
		n.leaveFormerPrimary()
		n.checkAllLeases()
	}
}

// leaveFormerPrimary retires all connections, after a replica was given up that may have been promoted. Some of them may
// lead to that replica, and others of the same generation to the former primary.
func (n *node) leaveFormerPrimary() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.endGeneration(n.generation)
	n.replicas.firstTrusted.Store(n.generation.number)
	n.subscription.isInDoubt.Store(true)
}

// MayHaveFormerPrimary reports whether the user's own connections for this key may lead to another primary than the
// client's.
func (t *Transport) MayHaveFormerPrimary(key string) bool {
	primary := t.directory.primaryOf(key)
	return primary != nil && primary.hasLeftPrimary()
}

func (n *node) hasLeftPrimary() bool { return n.replicas.firstTrusted.Load() > 0 }
