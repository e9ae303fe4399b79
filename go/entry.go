package tenure

import (
	"context"
	"errors"
	"slices"
	"time"

	"example.com/tenure/internal/wire"
)

// entry waits in the server's queue for the callers of a local queue, on a goroutine of its own. It ends
// with its grant, so each hold has its own lock token and fencing token.
type entry struct {
	acquisition
	queue   *localQueue
	waiter  *waiter
	hurried chan struct{}
	cancel  context.CancelFunc
	// undoing is set once the entry is withdrawn.
	undoing *pendingRelease
	// hasFailed says that waiting cannot cure the last error.
	hasFailed bool
	// done is closed after the grant or the undo.
	done chan struct{}
}

// join is how an entry has joined the end of the server's queue.
type join struct {
	at               time.Time
	ticket, position int64
}

// serve is the life of an entry.
func (e *entry) serve(ctx context.Context) {
	q := e.queue
	waiters := e.lock.client.waiters
	defer q.leave()
	defer close(e.done)
	defer e.cancel()
	e.waiter = waiters.add(e.token)
	e.place.Entry = wire.NewEntry(e.token, waiters.channel, e.lock.provisionalTTL())
	granted, isSettled := e.run(ctx)
	waiters.remove(e.token)

	q.mu.Lock()
	q.settle(e, granted, isSettled)
	q.adjust(nil)
	patience := q.patience()
	q.mu.Unlock()
	if e.undoing == nil {
		return
	}

	// A waiter learns nothing between its polls. So the lock counts as busy only if the server answers now.
	isAnswered := e.undo(ctx, patience)
	if !isAnswered && e.mayRemain && (e.last == nil || errors.Is(e.last, ErrBusy)) {
		e.last = e.lock.unknown(errors.New("the server has stopped answering"))
	}
	e.lock.client.pending.end(e.undoing)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.leaving--
	if isAnswered && errors.Is(e.last, ErrBusy) {
		q.observe(e.last)
	} else if len(q.entries)+q.leaving == 0 {
		q.spreadNews()
	}
	q.adjust(nil)
}

// report tells the local queue of an attempt that got no lock, and adapts the next step to the callers.
func (e *entry) report(next step) step {
	q := e.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	q.observe(next.err)
	if next.join.ticket > 0 {
		q.lastJoin = next.join
	}
	index := slices.Index(q.entries, e)
	if index >= maxPollers && next.pause <= shortPoll {
		next.pause = jittered(time.Second)
	}
	if index >= 0 && !e.lock.client.transport.WasReached() {
		// Until a server has answered, a wrong address is more likely than an outage.
		_, next.mayRetry = q.nth(index).ctx.Deadline()
	}
	return next
}

// hurry ends the entry's pause.
func (e *entry) hurry() {
	select {
	case e.hurried <- struct{}{}:
	default:
	}
}

// sleep returns at the entry's wake-up or at its next poll. It reports false if the wait has ended.
func (e *entry) sleep(ctx context.Context, pause time.Duration) bool {
	poll := now().add(pause)
	for {
		next := poll
		// A poll just before the watch is due would find the lock free, and name no suspect.
		if e.watch.suspect != "" && e.watch.due < poll.add(shortPoll) {
			next = e.watch.due
		}
		select {
		case <-ctx.Done():
			return false
		case <-e.lock.client.closing.Done():
			return false
		case e.watch = <-e.waiter.watch:
			continue
		case e.announced = <-e.waiter.wakeup:
			e.isUrgent = e.announced > 0
		case <-e.hurried:
			e.isUrgent = true
		case <-time.After(until(next)):
		}
		return true
	}
}

// The methods below need q.mu.

// settle gives the grant of an entry to the oldest caller, or else withdraws the entry.
func (q *localQueue) settle(e *entry, granted *grant, isSettled bool) {
	oldest := q.oldest()
	switch {
	case e.undoing != nil:
	case oldest == nil || !isSettled:
		q.withdraw(e)
	case granted == nil:
		// The error goes to one caller. The next entry finds out whether it still applies.
		owner := q.nth(slices.Index(q.entries, e))
		owner.entry = e
		e.hasFailed = true
		q.withdraw(e)
		q.dismiss(owner)
	case q.lock.isShare() && e.lastSent.Before(oldest.began):
		// Its fencing token may be smaller than that of a holder that had acquired before this caller began.
		q.withdraw(e)
	default:
		q.remove(e)
		oldest.grant = granted
		q.dismiss(oldest)
		q.recordGrant(e)
	}
}

func (q *localQueue) recordGrant(e *entry) {
	q.grants++
	q.pressure = max(0, q.pressure-1)
	switch {
	case q.callers.Len() == 0 && q.news == nil:
	case !q.lock.isShare() || errors.Is(e.last, ErrBusy):
		q.observe(q.lock.busy(e.token))
	case time.Since(q.latestAt) >= recent:
		// A share that was granted at once does not show that others must wait.
		q.observe(q.lock.unknown(errors.New("this client has more callers than it can serve in time")))
	}
}

// adjust starts and withdraws entries until the callers have as many as they need.
func (q *localQueue) adjust(newcomer *caller) {
	callers := q.callers.Len()
	wanted := min(callers, maxEntries)
	kept := wanted
	if callers > 0 && q.isOverloaded() {
		// Spare entries stay, since another caller usually follows one that has given up.
		kept = q.sharedLimit()
		wanted = min(callers, kept)
	}
	// Until its undo can be sent, an entry still accepts a grant. So the lock keeps changing hands.
	for len(q.entries) > kept && (q.leaving < maxLeaving || callers == 0) {
		q.withdraw(q.entries[len(q.entries)-1])
	}
	client := q.lock.client
	for len(q.entries) < wanted && client.closing.Err() == nil {
		owner := q.nth(len(q.entries))
		ctx, cancel := context.WithCancel(context.WithoutCancel(owner.ctx))
		e := &entry{queue: q, cancel: cancel, hurried: make(chan struct{}, 1), done: make(chan struct{})}
		e.acquisition = acquisition{lock: q.lock, token: q.lock.newToken(), entry: e, isUrgent: q.isOverloaded()}
		if owner != newcomer {
			e.place.Ticket = q.ticketFor(owner)
		}
		if !client.acquisitions.Start(func() { e.serve(ctx) }) {
			cancel()
			return
		}
		q.users++
		q.entries = append(q.entries, e)
	}
}

// sharedLimit is the number of entries under overload. Shares get as many as can hold at once. Grants
// earn those, so a lock that serves nobody costs little.
func (q *localQueue) sharedLimit() int {
	if !q.lock.isShare() {
		return sharedEntries
	}
	holders := int(min(q.lock.share.limit/q.lock.share.permits, maxSharedEntries))
	return max(min(holders, q.grants), sharedEntries)
}

// ticketFor returns the place that a caller would have got at its arrival: a ticket is a time on the
// server's clock. It is empty for the end of the queue.
//
// Overloaded clients take turns at the end of a short queue. In a long one, clients with an entry for
// each caller would then get nearly all grants.
func (q *localQueue) ticketFor(who *caller) wire.Ticket {
	last := q.lastJoin
	isFarBehind := last.position >= longQueue && last.at.After(who.began)
	if last.ticket == 0 || !who.keepsPlace && !isFarBehind {
		return ""
	}
	return wire.TicketAt(last.ticket + who.began.Sub(last.at).Microseconds())
}

func (q *localQueue) withdraw(e *entry) {
	q.remove(e)
	q.leaving++
	e.undoing = q.lock.client.pending.begin(q.lock.key)
	e.cancel()
}

func (q *localQueue) remove(e *entry) {
	index := slices.Index(q.entries, e)
	q.entries = slices.Delete(q.entries, index, index+1)
}

const (
	// maxEntries bounds the goroutines and undos of a sudden rush. Further callers get their places
	// later, by ticketFor.
	maxEntries = 256
	// sharedEntries keep the queue filled while new ones are on their way.
	sharedEntries = 4
	// maxSharedEntries: a server admits so many shares in 10 ms.
	maxSharedEntries = 64
	// longQueue: in a shorter one, a client's shared entries get at least an eighth of the grants.
	longQueue = 8 * sharedEntries
	// maxLeaving keeps the holder's release from waiting behind undos.
	maxLeaving = 16
	// maxPollers is how many entries ask often, during an outage or without messages. More would only
	// race each other.
	maxPollers = 16
)
