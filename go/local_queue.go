package tenure

import (
	"container/list"
	"context"
	"errors"
	"sync"
	"time"
)

// localQueues has the callers of one client.
type localQueues struct {
	// mu also guards each local queue, with its callers and entries.
	mu     sync.Mutex
	byLock map[Lock]*localQueue
}

// localQueue has the callers of one client that want the same key, in the same mode, with the same options.
//
// Its entries wait in the server's queue, and each grant goes to the oldest caller. Normally the nth
// entry comes and goes with the nth caller, which keeps the arrival order across clients. That fails
// under overload: each caller that gives up costs two scripts, and the head of the queue is always
// about to leave. The local queue then keeps only a few entries, which outlive the callers.
//
// No lease depends on its times, so they are on Go's clock, which needs no system call.
type localQueue struct {
	*localQueues
	lock *Lock
	// users counts the calls, entries and timers that keep the local queue in byLock.
	users int

	// Both are in arrival order.
	callers list.List
	entries []*entry
	// leaving counts the withdrawn entries whose undo is under way.
	leaving  int
	grants   int
	lastJoin join

	// pressure is by how many the recent callers that gave up outnumber those that were served.
	pressure        int
	overloadedUntil time.Time

	// latest is why the last attempt got no lock. It answers callers that have no entry of their own.
	latest   error
	latestAt time.Time
	// news, if anybody waits for it, is closed when latest is set, or no entry is left to set it.
	news chan struct{}

	// window has an element for each attempt under way.
	window chan struct{}
	// triesBegun numbers the tries. lastRefusal is the error of the newest that has failed.
	triesBegun, lastRefused uint64
	lastRefusal             error
}

// caller is one call of Acquire.
type caller struct {
	ctx   context.Context
	began time.Time
	// keepsPlace says that the caller arrived while the order was exact.
	keepsPlace bool
	// element is nil and dismissed is closed once the caller has left the list.
	element   *list.Element
	dismissed chan struct{}
	// A dismissed caller has a grant, or an entry that ends with it, or neither.
	grant *grant
	entry *entry
}

// enter returns the local queue of this lock. The caller must leave it.
func (all *localQueues) enter(l *Lock) *localQueue {
	all.mu.Lock()
	defer all.mu.Unlock()
	q := all.byLock[*l]
	if q == nil {
		q = &localQueue{localQueues: all, lock: l, window: make(chan struct{}, queueWindow)}
		all.byLock[*l] = q
	}
	q.users++
	return q
}

func (q *localQueue) leave() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.users == 1 && q.isOverloaded() && q.latest != nil {
		// Callers that give up together often come back together.
		q.latest = nil
		time.AfterFunc(minOverload/2, q.leave)
		return
	}
	q.users--
	if q.users == 0 {
		delete(q.byLock, *q.lock)
	}
}

// turnAway is the error of a caller whose context has ended before the call.
func (q *localQueue) turnAway(ctx context.Context) error {
	q.mu.Lock()
	isOverloaded := q.isOverloaded()
	q.mu.Unlock()
	if isOverloaded {
		// It may have spent its time waiting for a processor.
		return q.lock.interrupted(ctx, q.evidence(ctx))
	}
	return q.lock.unknown(endOf(ctx))
}

// try makes one attempt, unless a like attempt that began after this call has failed meanwhile.
func (q *localQueue) try(ctx context.Context) (*grant, error) {
	l := q.lock
	l.client.pending.await(ctx, l)
	q.mu.Lock()
	arrival := q.triesBegun
	q.mu.Unlock()
	a := &acquisition{lock: l}
	if !a.takeSlot(ctx, q.window) {
		return nil, l.interrupted(ctx, q.evidence(ctx))
	}
	defer func() { <-q.window }()

	q.mu.Lock()
	if q.lastRefused > arrival {
		defer q.mu.Unlock()
		return nil, q.lastRefusal
	}
	q.triesBegun++
	number := q.triesBegun
	q.mu.Unlock()

	a.token = l.newToken()
	granted, isSettled := a.run(ctx)
	if granted != nil {
		return granted, nil
	}
	isAnswered := a.undo(ctx, undoPatience)
	if !isSettled && (isAnswered || !a.mayRemain) {
		return nil, l.interrupted(ctx, q.evidence(ctx))
	}
	if !isSettled {
		return nil, l.interrupted(ctx, a.last)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.observe(a.last)
	if number > q.lastRefused {
		q.lastRefused = number
		q.lastRefusal = a.last
	}
	return nil, a.last
}

// wait returns a grant of one of the entries, or why none has come.
func (q *localQueue) wait(ctx context.Context) (*grant, error) {
	me := &caller{ctx: ctx, began: time.Now(), dismissed: make(chan struct{})}
	q.mu.Lock()
	me.keepsPlace = !q.isOverloaded()
	me.element = q.callers.PushBack(me)
	q.adjust(me)
	q.mu.Unlock()

	select {
	case <-me.dismissed:
	case <-ctx.Done():
	case <-q.lock.client.closing.Done():
	}
	q.mu.Lock()
	if me.element != nil {
		q.giveUp(me)
		q.adjust(nil)
	}
	q.mu.Unlock()
	if me.grant != nil {
		return me.grant, nil
	}

	if e := me.entry; e != nil {
		<-e.done
		if e.hasFailed {
			return nil, e.last
		}
		if e.last != nil {
			return nil, q.lock.interrupted(ctx, e.last)
		}
	}
	return nil, q.lock.interrupted(ctx, q.evidence(ctx))
}

// evidence returns why a caller had no lock when its context ended, or nil if that is unknown. If the
// local queue has not seen the lock recently, one entry asks for all such callers.
func (q *localQueue) evidence(ctx context.Context) error {
	at := time.Now()
	if deadline, hasDeadline := ctx.Deadline(); hasDeadline && deadline.Before(at) {
		// Thousands of goroutines with one deadline take a while to wake.
		at = deadline
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.entries) > 0 && at.Sub(q.latestAt) >= recent {
		// An older entry may be the successor watch, and a newer one may be withdrawn soon.
		q.entries[min(len(q.entries), sharedEntries)-1].hurry()
	}
	if !q.knows(at) && len(q.entries)+q.leaving > 0 && q.lock.client.closing.Err() == nil {
		if q.news == nil {
			q.news = make(chan struct{})
		}
		news := q.news
		patience := q.patience()
		q.mu.Unlock()
		awaitServer(q.lock.client, news, patience)
		q.mu.Lock()
	}
	if !q.knows(at) {
		return nil
	}
	return q.latest
}

// The methods below need q.mu.

// knows reports whether latest applies at this time. An outage lasts until an attempt is answered.
func (q *localQueue) knows(at time.Time) bool {
	return q.latest != nil && (at.Sub(q.latestAt) < recent || errors.Is(q.latest, ErrUnavailable))
}

func (q *localQueue) observe(err error) {
	if errors.Is(err, ErrUnavailable) && errors.Is(q.latest, ErrBusy) && time.Since(q.latestAt) < recent {
		// One failed connection is no outage while the others answer.
		return
	}
	q.latest = err
	q.latestAt = time.Now()
	q.spreadNews()
}

func (q *localQueue) spreadNews() {
	if q.news != nil {
		close(q.news)
		q.news = nil
	}
}

// patience is longer with many callers, whose goroutines keep the process from reading replies.
func (q *localQueue) patience() time.Duration {
	if q.isOverloaded() || q.callers.Len() >= overload {
		return maxLimit / 2
	}
	return undoPatience
}

func (q *localQueue) isOverloaded() bool { return time.Until(q.overloadedUntil) > 0 }

func (q *localQueue) dismiss(who *caller) {
	q.callers.Remove(who.element)
	who.element = nil
	close(who.dismissed)
}

// giveUp dismisses a caller whose wait has ended. Without overload, its entry leaves too.
func (q *localQueue) giveUp(who *caller) {
	if q.callers.Len() > sharedEntries {
		q.pressure = min(q.pressure+1, 2*overload)
		if q.pressure >= overload {
			// Callers that came together give up together, one wait later.
			span := max(2*time.Since(who.began), minOverload, time.Until(q.overloadedUntil))
			q.overloadedUntil = time.Now().Add(span)
		}
	}
	if !q.isOverloaded() {
		who.entry = q.entryOf(who)
	}
	if who.entry != nil {
		q.withdraw(who.entry)
	}
	q.dismiss(who)
}

// oldest returns the first caller that still waits, or nil.
func (q *localQueue) oldest() *caller {
	for q.callers.Len() > 0 {
		first := q.nth(0)
		if first.ctx.Err() == nil && q.lock.client.closing.Err() == nil {
			return first
		}
		q.giveUp(first)
	}
	return nil
}

// nth returns the last caller if there are too few. There must be one.
func (q *localQueue) nth(n int) *caller {
	if n >= q.callers.Len()-1 {
		return q.callers.Back().Value.(*caller)
	}
	element := q.callers.Front()
	for range n {
		element = element.Next()
	}
	return element.Value.(*caller)
}

func (q *localQueue) entryOf(who *caller) *entry {
	element := q.callers.Front()
	for _, e := range q.entries {
		if element == who.element {
			return e
		}
		element = element.Next()
	}
	return nil
}

const (
	// overload is the pressure from which callers share entries. A few cancellations cost nobody its
	// exact place.
	overload    = 8
	minOverload = time.Second
	// recent is about as old as what a waiter knows that polls.
	recent = 250 * time.Millisecond
	// queueWindow is small, since the holder's release waits for these attempts at the server.
	queueWindow = 32
)
