package transport

// Telling holders that their primary may have restarted.
//
// go-redis notices a closed connection only when it reads from it, and only a subscription is read all the time. So a
// client with a long-held lease keeps the waiters' subscription open. Its end makes the holders check their leases,
// and so does its return.

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"example.com/tenure/internal/clock"
	"example.com/tenure/internal/connect"
	"example.com/tenure/internal/wire"
)

// Holder has a lease at a primary.
type Holder interface {
	// CheckLease begins to ask the server whether the lease still has its key. It must not wait for the answer.
	CheckLease()
}

// Watch is a holder's place among those of one primary. The zero value watches nothing. It is not safe for concurrent
// use.
type Watch struct{ node *node }

// watchers has the holders that watch one primary.
type watchers struct {
	// The node's mutex may be locked under mu.
	mu      sync.Mutex
	holders map[Holder]struct{}
	// doubtedUntil is just after the last event that may have been a restart, or zero.
	doubtedUntil clock.Instant
	// isBroken says that the subscription has ended or failed, and is not back.
	isBroken bool
	// isChecking says that a goroutine checks all leases, and isCheckDue that it must begin again.
	isChecking, isCheckDue bool
	// retry ends the pause before the holders subscribe again. It is nil outside a pause.
	retry *time.Timer
	// pause is the length of the last pause.
	pause time.Duration
}

// Follow makes the holder watch the current primary of its key. sent is the time of the last request that has shown its
// lease. Follow reports whether the server may have restarted since, in which case the holder must check the lease now.
func (w *Watch) Follow(t *Transport, key string, holder Holder, sent clock.Instant) (isInDoubt bool) {
	primary := t.directory.primaryOf(key)
	if primary == nil || primary == w.node {
		return false
	}
	w.End(holder)
	w.node = primary
	all := &primary.watchers
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.holders == nil {
		all.holders = map[Holder]struct{}{}
	}
	all.holders[holder] = struct{}{}
	primary.listenForHolders()
	return sent < all.doubtedUntil
}

// End ends the holder's watch, if it has one.
func (w *Watch) End(holder Holder) {
	if w.node == nil {
		return
	}
	all := &w.node.watchers
	w.node = nil
	all.mu.Lock()
	defer all.mu.Unlock()
	delete(all.holders, holder)
}

// listenForHolders subscribes if that is needed and due, and if the user's limit on connections has room. It needs
// n.watchers.mu.
func (n *node) listenForHolders() {
	w := &n.watchers
	leavesLanesTooFew := n.transport.MaxConnections <= len(n.lanes)
	if len(w.holders) == 0 || w.retry != nil || n.ctx.Err() != nil || leavesLanesTooFew {
		return
	}
	// A listener that is about to end calls resumeWatch.
	if n.subscription.isListening.Load() {
		return
	}
	if n.reserveConnection() {
		n.startListening()
	} else {
		n.pauseWatch(minSubscribePause)
	}
}

// resumeWatch is called when a listener has ended.
func (n *node) resumeWatch() {
	n.watchers.mu.Lock()
	defer n.watchers.mu.Unlock()
	n.listenForHolders()
}

// reserveConnection takes one connection of the user's limit from the lanes. It reports false while they still use all.
func (n *node) reserveConnection() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.reserved = 1
	room := n.transport.MaxConnections - n.reserved
	for _, lane := range n.lanes {
		room -= lane.pipelines
	}
	for len(n.idle) > max(0, room) {
		n.idle[0].close()
		n.idle = slices.Delete(n.idle, 0, 1)
	}
	return room >= 0
}

// pauseWatch keeps the holders from subscribing for a while, unless they pause already. It needs n.watchers.mu.
func (n *node) pauseWatch(span time.Duration) {
	w := &n.watchers
	if w.retry != nil {
		return
	}
	w.retry = time.AfterFunc(span, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.retry = nil
		n.listenForHolders()
	})
}

// yieldWatch gives up a subscription that only holders use, since the server has no room for a connection that a
// request needs.
func (n *node) yieldWatch() {
	if end := n.subscription.end.Load(); end != nil && !n.subscription.hasWaiters.Load() {
		(*end)(errYielded)
	}
}

var errYielded = errors.New("the server admits no further connection")

// noteSubscribed is called when a subscription has begun. It shows no restart that came before it.
func (n *node) noteSubscribed() {
	w := &n.watchers
	w.mu.Lock()
	wasBroken := w.isBroken
	w.isBroken = false
	hasHolders := len(w.holders) > 0
	w.mu.Unlock()
	if wasBroken {
		n.checkAllLeases()
	} else if hasHolders {
		// One request is enough here: after a restart, it meets the new process.
		n.checkSubscription()
	}
}

// noteUnsubscribed is called when a subscription has ended with err, or has failed to begin. isSilent says that it
// was never answered, and lasted is the time since its dial.
func (n *node) noteUnsubscribed(err error, isSilent bool, lasted time.Duration) {
	w := &n.watchers
	w.mu.Lock()
	defer w.mu.Unlock()
	if isSilent {
		// That is no sign of a restart, and a slow server needs no further load.
		n.pauseWatch(maxSubscribePause)
		return
	}
	if lasted >= maxSubscribePause {
		w.pause = 0
	}
	w.pause = min(max(minSubscribePause, 2*w.pause), maxSubscribePause)
	wasBroken := w.isBroken
	w.isBroken = true
	if wire.IsPermanent(err) || connect.IsClientLimit(err) || errors.Is(err, errYielded) {
		// The server is there, and would only refuse again.
		n.pauseWatch(RefusedPause)
		return
	}
	n.pauseWatch(w.pause)
	if !wasBroken {
		n.checkSomeLeases()
	}
}

// checkSomeLeases checks as many leases as one script renews. They keep trying while the server is away, and so meet
// it when it is back. All leases would only fail together. It needs n.watchers.mu.
func (n *node) checkSomeLeases() {
	w := &n.watchers
	w.doubtedUntil = clock.Now() + 1
	var some []Holder
	for holder := range w.holders {
		if len(some) == wire.MaxBatch {
			break
		}
		some = append(some, holder)
	}
	n.transport.tasks.Start(func() { n.checkLeases(some) })
}

// checkAllLeases makes all holders check their leases, in the background.
func (n *node) checkAllLeases() {
	w := &n.watchers
	w.mu.Lock()
	defer w.mu.Unlock()
	w.doubtedUntil = clock.Now() + 1
	w.isCheckDue = true
	if !w.isChecking {
		w.isChecking = n.transport.tasks.Start(n.keepChecking)
	}
}

// keepChecking checks all leases for as long as that is due. It rests after each round, or a server that keeps hanging
// up would get nothing but renewals.
func (n *node) keepChecking() {
	for holders := n.takeDueHolders(); len(holders) > 0; holders = n.takeDueHolders() {
		n.checkLeases(holders)
		n.transport.sleep(max(minCheckRest, time.Duration(len(holders))*checkRestPerLease))
	}
}

// takeDueHolders returns the holders for the next round of checks. If it returns none, keepChecking must end.
func (n *node) takeDueHolders() []Holder {
	w := &n.watchers
	w.mu.Lock()
	defer w.mu.Unlock()
	w.isChecking = w.isCheckDue && len(w.holders) > 0 && n.ctx.Err() == nil
	w.isCheckDue = false
	if !w.isChecking {
		return nil
	}
	return slices.Collect(maps.Keys(w.holders))
}

// checkLeases begins the checks one pipeline at a time, so that a renewal that is due never queues behind them all.
func (n *node) checkLeases(holders []Holder) {
	for chunk := range slices.Chunk(holders, maxPipelineLength) {
		for n.hasQueuedRenewals() && n.ctx.Err() == nil {
			n.transport.sleep(checkPace)
		}
		for _, holder := range chunk {
			holder.CheckLease()
		}
		n.transport.sleep(checkPace)
	}
}

// hasQueuedRenewals reports whether a whole pipeline of renewals waits for a connection.
func (n *node) hasQueuedRenewals() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.lanes[renewals].queue) >= maxPipelineLength
}

const (
	// checkPace lets 100 000 leases be checked in 0.4 s, if the server keeps up.
	checkPace = time.Millisecond
	// minCheckRest and checkRestPerLease limit the checks to four rounds and 10 000 leases a second.
	minCheckRest      = 250 * time.Millisecond
	checkRestPerLease = 100 * time.Microsecond
)
