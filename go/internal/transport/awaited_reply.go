package transport

// Silence has two causes. At a slow server, the request waits in a backlog, and a second copy or a new
// connection would only add to that. On a dead connection, it never arrives. A health check tells them apart: it is
// one new connection, and a server that accepts it would have answered all earlier requests too.

import (
	"context"
	"slices"
	"time"
)

// awaitedReply tracks a reply that a primary owes, so that an overdue reply starts a health check.
type awaitedReply struct {
	node *node
	// conn is the connection that awaits the reply. It is nil for the subscription, for which lane has no meaning.
	conn      *connection
	lane      laneKind
	isOpening bool
	// isCheck says that no caller waits for the reply.
	isCheck bool
	// limit is the time limit of the requests, and replicaLimit how much of it WAIT may take.
	limit, replicaLimit time.Duration
	// abort ends the wait for the reply. It must not block.
	abort func()

	began, due time.Time
	// isOverdue and wasAborted need node.mu.
	isOverdue, wasAborted bool
}

// isForRequests reports whether the reply is to written requests, and not to a login or a subscription.
func (a *awaitedReply) isForRequests() bool { return a.conn != nil && !a.isOpening }

// isForRenewals reports whether callers' renewals await the reply. Those have health checks of their own, so that no
// lease waits for a check with a long time limit.
func (a *awaitedReply) isForRenewals() bool { return a.lane == renewals && !a.isCheck }

// start registers the awaited reply with its node, which begins a health check if the reply takes longer than timeout.
func (a *awaitedReply) start(timeout time.Duration) {
	n := a.node
	a.began = time.Now()
	a.due = a.began.Add(timeout)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.awaitedReplies = append(n.awaitedReplies, a)
	if n.nextTick.IsZero() {
		n.planTick(a.began)
	}
}

// stop unregisters the awaited reply, and records its round-trip time. It returns err, or a timeout if err comes from
// an abort.
func (a *awaitedReply) stop(err error) error {
	n := a.node
	now := time.Now()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.forget(a)
	if a.wasAborted && err != nil {
		return context.DeadlineExceeded
	}
	if err == nil && a.isForRequests() {
		n.recordAnswer(a, now)
	}
	return err
}

// tick marks the replies that are overdue, and starts health checks for them. A late tick shows that this process was
// stopped or starved.
func (n *node) tick() {
	n.mu.Lock()
	defer n.mu.Unlock()
	now := time.Now()
	n.pauseEnd = n.resumed(now)
	for _, a := range n.awaitedReplies {
		if a.isOverdue || now.Before(a.due) {
			continue
		}
		a.isOverdue = true
		if isChecking := n.isChecking(a.isForRenewals()); !*isChecking {
			*isChecking = n.transport.tasks.Start(func() { n.checkHealth(a.isForRenewals()) })
		}
	}
	n.nextTick = time.Time{}
	if len(n.awaitedReplies) > 0 {
		n.planTick(now)
	}
}

// checkHealth opens one connection after another, for as long as a reply is overdue.
func (n *node) checkHealth(isForRenewals bool) {
	for {
		limit, isNeeded := n.healthCheckLimit(isForRenewals)
		if !isNeeded {
			return
		}
		// A failover may also be the cause of the silence, so ask for the primaries.
		n.transport.directory.refresh()
		fresh := n.newConnection()
		began := time.Now()
		ctx, cancel := context.WithTimeout(n.ctx, limit)
		err := fresh.open(ctx)
		cancel()
		if err != nil && time.Since(began) >= limit {
			// The new connection may be stuck in the server's backlog too, so its timeout proves nothing.
			fresh.close()
			continue
		}
		if n.abortOverdue(began, fresh) {
			// The new connection may have reached another server.
			n.checkSubscription()
		}
	}
}

// healthCheckLimit returns the time limit of the next health check. It reports false if no further check is needed.
func (n *node) healthCheckLimit(isForRenewals bool) (time.Duration, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	index := slices.IndexFunc(n.awaitedReplies, func(a *awaitedReply) bool { return a.isOverdue && a.isForRenewals() == isForRenewals })
	if index < 0 || n.ctx.Err() != nil {
		*n.isChecking(isForRenewals) = false
		return 0, false
	}
	oldest := n.awaitedReplies[index]
	limit := max(oldest.limit, 2*minSilence)
	if !isForRenewals {
		// The limit grows with the silence, since the health checks of hundreds of clients could fill a slow server's
		// time by themselves.
		limit = max(oldest.limit, min(time.Since(oldest.began)/4, minProbePause))
	}
	return limit + openingTrips*n.rtt.min(), true
}

// abortOverdue ends the overdue waits that began before this time. It reports whether their requests can go on at once,
// because fresh is open.
func (n *node) abortOverdue(before time.Time, fresh *connection) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	isNeeded := false
	for _, a := range slices.Clone(n.awaitedReplies) {
		if !a.isOverdue || a.began.After(before) {
			continue
		}
		if a.conn != nil {
			n.endGeneration(a.conn)
			isNeeded = true
		}
		a.wasAborted = true
		a.abort()
		n.forget(a)
	}
	if isNeeded && fresh.isOpen && len(n.idle) == 0 {
		fresh.generation = n.generation
		n.idle = append(n.idle, fresh)
	} else {
		fresh.close()
	}
	n.dispatch()
	return isNeeded && fresh.isOpen
}

func (n *node) hasOverdue() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.ContainsFunc(n.awaitedReplies, func(a *awaitedReply) bool { return a.isOverdue })
}

// The methods below need n.mu.

func (n *node) planTick(now time.Time) {
	n.nextTick = now.Add(tickInterval)
	for _, a := range n.awaitedReplies {
		if !a.isOverdue && a.due.Before(n.nextTick) {
			n.nextTick = a.due
		}
	}
	if n.ticker == nil {
		n.ticker = time.AfterFunc(n.nextTick.Sub(now), n.tick)
		return
	}
	n.ticker.Reset(n.nextTick.Sub(now))
}

// resumed returns when this process last resumed after a pause. No delay before that counts against the server.
func (n *node) resumed(now time.Time) time.Time {
	if !n.nextTick.IsZero() && now.Sub(n.nextTick) >= minGrace {
		return now
	}
	return n.pauseEnd
}

func (n *node) isChecking(isForRenewals bool) *bool {
	if isForRenewals {
		return &n.isCheckingForRenewals
	}
	return &n.isCheckingForOthers
}

func (n *node) forget(a *awaitedReply) {
	if index := slices.Index(n.awaitedReplies, a); index >= 0 {
		n.awaitedReplies = slices.Delete(n.awaitedReplies, index, index+1)
	}
}

// isHeldBack reports whether a lane's next pipeline would only add to a backlog. Renewals and releases wait
// for nothing but a connection that is on its way.
func (n *node) isHeldBack(kind laneKind) bool {
	for _, a := range n.awaitedReplies {
		if !a.isOverdue {
			continue
		}
		if a.isForRequests() && kind == attempts {
			return true
		}
		if a.isOpening && a.lane == kind && len(n.idle) == 0 {
			return true
		}
	}
	return false
}

const (
	// MaxBacklog is the longest wait for a reply, which applies at a server that answers no health check either.
	MaxBacklog = time.Minute
	// openingTrips is how many round trips a new connection may need.
	openingTrips = 4
	// tickInterval is the longest time between two checks for overdue replies. It is shorter than any reply's timeout,
	// and than [LongDelay].
	tickInterval = 40 * time.Millisecond
)
