package transport

// Silence has two causes. At a slow server, the request waits in a backlog, and a second copy or a new
// connection would only add to that. On a dead connection, it never arrives. A witness tells them apart: it is
// one new connection, and a server that admits it would have answered all earlier requests too.

import (
	"context"
	"slices"
	"time"
)

// watch is a reply that a primary owes.
type watch struct {
	node *node
	// conn is nil for the subscription, whose lane does not count.
	conn      *connection
	lane      laneKind
	isOpening bool
	// isCheck says that no caller waits for the reply.
	isCheck bool
	// limit is the time limit of the requests, and replicaLimit how much of it WAIT may take.
	limit, replicaLimit time.Duration
	// abort ends the wait for the reply. It must not block.
	abort func()

	began time.Time
	timer *time.Timer
	// These need node.mu.
	isOverdue, wasAborted bool
}

// isForRequests reports whether requests were written.
func (w *watch) isForRequests() bool { return w.conn != nil && !w.isOpening }

// isForRenewals has witnesses of its own, so that no lease waits for one with a long time limit.
func (w *watch) isForRenewals() bool { return w.lane == renewals && !w.isCheck }

// start has the watch call for a witness once its patience is over.
func (w *watch) start(patience time.Duration) {
	n := w.node
	n.mu.Lock()
	defer n.mu.Unlock()
	if w.isCheck {
		// At a server that is known to be slow, each check would cause a witness, and so keep it slow.
		patience += 2 * max(0, n.delay.latest-n.delay.shortest())
	}
	w.began = time.Now()
	w.timer = time.AfterFunc(patience, w.becomeOverdue)
	n.watches = append(n.watches, w)
}

// stop takes the result of the wait, and returns it, or a timeout in place of the error of an abort.
func (w *watch) stop(err error) error {
	n := w.node
	w.timer.Stop()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.forget(w)
	if w.wasAborted && err != nil {
		return context.DeadlineExceeded
	}
	if err == nil && w.isForRequests() {
		n.delay.record(w.began, w.replicaLimit > 0)
	}
	return err
}

func (w *watch) becomeOverdue() {
	n := w.node
	n.mu.Lock()
	defer n.mu.Unlock()
	if !slices.Contains(n.watches, w) {
		return
	}
	w.isOverdue = true
	if isChecking := n.isChecking(w.isForRenewals()); !*isChecking {
		*isChecking = n.transport.tasks.Start(func() { n.checkHealth(w.isForRenewals()) })
	}
}

// checkHealth opens one connection after another, for as long as a reply is overdue.
func (n *node) checkHealth(isForRenewals bool) {
	for {
		limit, isNeeded := n.healthCheckLimit(isForRenewals)
		if !isNeeded {
			return
		}
		// The silence may also be that of a failover.
		n.transport.directory.refresh()
		witness := n.newConnection()
		began := time.Now()
		ctx, cancel := context.WithTimeout(n.ctx, limit)
		err := witness.open(ctx)
		cancel()
		if err != nil && time.Since(began) >= limit {
			// It may be in the backlog too, so it shows nothing.
			witness.close()
			continue
		}
		if n.abortOverdue(began, witness) {
			// The witness may have reached another server.
			n.checkSubscription()
		}
	}
}

// healthCheckLimit reports false if no further witness is needed.
func (n *node) healthCheckLimit(isForRenewals bool) (time.Duration, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	index := slices.IndexFunc(n.watches, func(w *watch) bool { return w.isOverdue && w.isForRenewals() == isForRenewals })
	if index < 0 || n.ctx.Err() != nil {
		*n.isChecking(isForRenewals) = false
		return 0, false
	}
	oldest := n.watches[index]
	if isForRenewals {
		return max(oldest.limit, 2*minSilence) + openingTrips*n.delay.shortest(), true
	}
	// The witnesses of hundreds of clients could fill a slow server's time by themselves.
	return max(oldest.limit, time.Since(oldest.began)/4) + openingTrips*n.delay.latest, true
}

// abortOverdue ends the waits that began before this time. Their requests go on over the witness, if it is open.
// It reports whether they do.
func (n *node) abortOverdue(before time.Time, witness *connection) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	isNeeded := false
	for _, w := range slices.Clone(n.watches) {
		if !w.isOverdue || w.began.After(before) {
			continue
		}
		if w.conn != nil {
			n.endEra(w.conn)
			isNeeded = true
		}
		w.wasAborted = true
		w.abort()
		n.forget(w)
	}
	if isNeeded && witness.isOpen && len(n.idle) == 0 {
		witness.era = n.era
		n.idle = append(n.idle, witness)
	} else {
		witness.close()
	}
	n.dispatch()
	return isNeeded && witness.isOpen
}

func (n *node) hasOverdue() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.ContainsFunc(n.watches, func(w *watch) bool { return w.isOverdue })
}

// The methods below need n.mu.

func (n *node) isChecking(isForRenewals bool) *bool {
	if isForRenewals {
		return &n.isCheckingForRenewals
	}
	return &n.isCheckingForOthers
}

func (n *node) forget(w *watch) {
	if index := slices.Index(n.watches, w); index >= 0 {
		n.watches = slices.Delete(n.watches, index, index+1)
	}
}

// isHeldBack reports whether a lane's next pipeline would only add to a backlog. Renewals and releases wait
// for nothing but a connection that is on its way.
func (n *node) isHeldBack(kind laneKind) bool {
	for _, w := range n.watches {
		if !w.isOverdue {
			continue
		}
		if w.isForRequests() && kind == attempts {
			return true
		}
		if w.isOpening && w.lane == kind && len(n.idle) == 0 {
			return true
		}
	}
	return false
}

const (
	// MaxBacklog is how long a reply may take at a server that admits no witness either.
	MaxBacklog = time.Minute
	// openingTrips is how many round trips a new connection may need.
	openingTrips = 4
)
