package transport

// An overdue reply has two possible causes. At a slow server, the request waits in a backlog, and a second copy or a
// new connection would only add to that. On a dead connection, the request never arrives. A health check tells them
// apart by opening one new connection. A server that answers there would have answered all earlier requests too, so the
// old connection must be dead.

import (
	"context"
	"slices"
	"time"
)

// awaitedReply tracks a reply that a primary owes, so that an overdue reply starts a health check.
type awaitedReply struct {
	node *node
	// conn is the connection that awaits the reply. It is nil if the reply is to a subscription, and lane is then
	// meaningless.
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

// isForRenewals reports whether the reply is to renewals of leases. Those have separate health checks, so that a lease
// never waits for another check with a long time limit.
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

// tick marks the replies that are overdue, and starts health checks for them. If it runs late, it also records that
// this process was frozen or starved of CPU.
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
		// Read this under the mutex, since the connection reuses a for its next reply.
		isForRenewals := a.isForRenewals()
		if isChecking := n.isChecking(isForRenewals); !*isChecking {
			*isChecking = n.transport.tasks.Start(func() { n.checkHealth(isForRenewals) })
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
			// The new connection has timed out too, so the server may just be slow. Leave the old connections alone,
			// and check again.
			fresh.close()
			continue
		}
		if n.abortOverdue(began, fresh) {
			// The new connection may have reached another server, so check that the subscription is still at the
			// primary.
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
		// Lengthen the limit as the silence goes on, which makes the checks rarer. Otherwise the health checks of
		// hundreds of clients could keep a slow server busy by themselves.
		limit = max(oldest.limit, min(time.Since(oldest.began)/4, minProbePause))
	}
	return limit + openingTrips*n.rtt.min(), true
}

// abortOverdue aborts the waits for overdue replies that began before the given time. It reports whether their requests
// can be resent at once, since the health check's connection, fresh, is open.
func (n *node) abortOverdue(before time.Time, fresh *connection) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	isNeeded := false
	for _, a := range slices.Clone(n.awaitedReplies) {
		if !a.isOverdue || a.began.After(before) {
			continue
		}
		if a.conn != nil {
			n.endGeneration(a.conn.generation)
			isNeeded = true
		}
		a.wasAborted = true
		a.abort()
		n.forget(a)
	}
	if isNeeded && fresh.isOpen && !fresh.predatesGivingUp() && len(n.idle) == 0 {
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

// resumed returns when this process last resumed after being frozen or starved of CPU. Delays before that time are not
// attributed to the server.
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

// isHeldBack reports whether a lane must postpone its next pipeline, which would only add to a backlog. Attempts wait
// while the reply to any request is overdue. Every lane also waits while its own new connection is overdue and no other
// is idle.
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
	// MaxBacklog is the longest wait for a reply. It ends the wait at a server that does not answer health checks
	// either.
	MaxBacklog = time.Minute
	// openingTrips is how many round trips a new connection may need.
	openingTrips = 4
	// tickInterval is the longest time between two checks for overdue replies. It is shorter than any reply's timeout,
	// and than [LongDelay].
	tickInterval = 40 * time.Millisecond
)

// A tick comes before a delay counts as long, and before the shortest time limit has passed.
const _ = uint64(min(LongDelay, minLimit) - tickInterval - 1)
