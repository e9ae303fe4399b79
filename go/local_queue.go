package tenure

import (
	"container/list"
	"context"
	"errors"
	"sync"
	"time"
)

// crowds has the callers of one client.
type crowds struct {
	// mu also guards each crowd, with its callers and entries.
	mu     sync.Mutex
	byLock map[Lock]*crowd
}

// crowd has the callers of one client that want the same key, in the same mode, with the same options.
//
// Its entries wait in the server's queue, and each grant goes to the oldest caller. Normally the nth
// entry comes and goes with the nth caller, which keeps the arrival order across clients. That fails
// under overload: each caller that gives up costs two scripts, and the head of the queue is always
// about to leave. The crowd then keeps only a few entries, which outlive the callers.
//
// No lease depends on its times, so they are on Go's clock, which needs no system call.
type crowd struct {
	*crowds
	lock *Lock
	// users counts the calls, entries and timers that keep the crowd in byLock.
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

// enter returns the crowd of this lock. The caller must leave it.
func (all *crowds) enter(l *Lock) *crowd {
	all.mu.Lock()
	defer all.mu.Unlock()
	c := all.byLock[*l]
	if c == nil {
		c = &crowd{crowds: all, lock: l, window: make(chan struct{}, crowdWindow)}
		all.byLock[*l] = c
	}
	c.users++
	return c
}

func (c *crowd) leave() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.users == 1 && c.isOverloaded() && c.latest != nil {
		// Callers that give up together often come back together.
		c.latest = nil
		time.AfterFunc(minOverload/2, c.leave)
		return
	}
	c.users--
	if c.users == 0 {
		delete(c.byLock, *c.lock)
	}
}

// turnAway is the error of a caller whose context has ended before the call.
func (c *crowd) turnAway(ctx context.Context) error {
	c.mu.Lock()
	isOverloaded := c.isOverloaded()
	c.mu.Unlock()
	if isOverloaded {
		// It may have spent its time waiting for a processor.
		return c.lock.interrupted(ctx, c.evidence(ctx))
	}
	return c.lock.unknown(endOf(ctx))
}

// try makes one attempt, unless a like attempt that began after this call has failed meanwhile.
func (c *crowd) try(ctx context.Context) (*grant, error) {
	l := c.lock
	l.client.pending.await(ctx, l)
	c.mu.Lock()
	arrival := c.triesBegun
	c.mu.Unlock()
	a := &acquisition{lock: l}
	if !a.takeSlot(ctx, c.window) {
		return nil, l.interrupted(ctx, c.evidence(ctx))
	}
	defer func() { <-c.window }()

	c.mu.Lock()
	if c.lastRefused > arrival {
		defer c.mu.Unlock()
		return nil, c.lastRefusal
	}
	c.triesBegun++
	number := c.triesBegun
	c.mu.Unlock()

	a.token = l.newToken()
	granted, isSettled := a.run(ctx)
	if granted != nil {
		return granted, nil
	}
	isAnswered := a.undo(ctx, undoPatience)
	if !isSettled && (isAnswered || !a.mayRemain) {
		return nil, l.interrupted(ctx, c.evidence(ctx))
	}
	if !isSettled {
		return nil, l.interrupted(ctx, a.last)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.observe(a.last)
	if number > c.lastRefused {
		c.lastRefused = number
		c.lastRefusal = a.last
	}
	return nil, a.last
}

// wait returns a grant of one of the entries, or why none has come.
func (c *crowd) wait(ctx context.Context) (*grant, error) {
	me := &caller{ctx: ctx, began: time.Now(), dismissed: make(chan struct{})}
	c.mu.Lock()
	me.keepsPlace = !c.isOverloaded()
	me.element = c.callers.PushBack(me)
	c.adjust(me)
	c.mu.Unlock()

	select {
	case <-me.dismissed:
	case <-ctx.Done():
	case <-c.lock.client.closing.Done():
	}
	c.mu.Lock()
	if me.element != nil {
		c.giveUp(me)
		c.adjust(nil)
	}
	c.mu.Unlock()
	if me.grant != nil {
		return me.grant, nil
	}

	if e := me.entry; e != nil {
		<-e.done
		if e.hasFailed {
			return nil, e.last
		}
		if e.last != nil {
			return nil, c.lock.interrupted(ctx, e.last)
		}
	}
	return nil, c.lock.interrupted(ctx, c.evidence(ctx))
}

// evidence returns why a caller had no lock when its context ended, or nil if that is unknown. If the
// crowd has not seen the lock recently, one entry asks for all such callers.
func (c *crowd) evidence(ctx context.Context) error {
	at := time.Now()
	if deadline, hasDeadline := ctx.Deadline(); hasDeadline && deadline.Before(at) {
		// Thousands of goroutines with one deadline take a while to wake.
		at = deadline
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.entries) > 0 && at.Sub(c.latestAt) >= recent {
		// An older entry may be the successor watch, and a newer one may be withdrawn soon.
		c.entries[min(len(c.entries), sharedEntries)-1].hurry()
	}
	if !c.knows(at) && len(c.entries)+c.leaving > 0 && c.lock.client.closing.Err() == nil {
		if c.news == nil {
			c.news = make(chan struct{})
		}
		news := c.news
		patience := c.patience()
		c.mu.Unlock()
		awaitServer(c.lock.client, news, patience)
		c.mu.Lock()
	}
	if !c.knows(at) {
		return nil
	}
	return c.latest
}

// The methods below need c.mu.

// knows reports whether latest applies at this time. An outage lasts until an attempt is answered.
func (c *crowd) knows(at time.Time) bool {
	return c.latest != nil && (at.Sub(c.latestAt) < recent || errors.Is(c.latest, ErrUnavailable))
}

func (c *crowd) observe(err error) {
	if errors.Is(err, ErrUnavailable) && errors.Is(c.latest, ErrBusy) && time.Since(c.latestAt) < recent {
		// One failed connection is no outage while the others answer.
		return
	}
	c.latest = err
	c.latestAt = time.Now()
	c.spreadNews()
}

func (c *crowd) spreadNews() {
	if c.news != nil {
		close(c.news)
		c.news = nil
	}
}

// patience is longer in a crowd, whose goroutines keep the process from reading replies.
func (c *crowd) patience() time.Duration {
	if c.isOverloaded() || c.callers.Len() >= overload {
		return maxLimit / 2
	}
	return undoPatience
}

func (c *crowd) isOverloaded() bool { return time.Until(c.overloadedUntil) > 0 }

func (c *crowd) dismiss(who *caller) {
	c.callers.Remove(who.element)
	who.element = nil
	close(who.dismissed)
}

// giveUp dismisses a caller whose wait has ended. Without overload, its entry leaves too.
func (c *crowd) giveUp(who *caller) {
	if c.callers.Len() > sharedEntries {
		c.pressure = min(c.pressure+1, 2*overload)
		if c.pressure >= overload {
			// Callers that came together give up together, one wait later.
			span := max(2*time.Since(who.began), minOverload, time.Until(c.overloadedUntil))
			c.overloadedUntil = time.Now().Add(span)
		}
	}
	if !c.isOverloaded() {
		who.entry = c.entryOf(who)
	}
	if who.entry != nil {
		c.withdraw(who.entry)
	}
	c.dismiss(who)
}

// oldest returns the first caller that still waits, or nil.
func (c *crowd) oldest() *caller {
	for c.callers.Len() > 0 {
		first := c.nth(0)
		if first.ctx.Err() == nil && c.lock.client.closing.Err() == nil {
			return first
		}
		c.giveUp(first)
	}
	return nil
}

// nth returns the last caller if there are too few. There must be one.
func (c *crowd) nth(n int) *caller {
	if n >= c.callers.Len()-1 {
		return c.callers.Back().Value.(*caller)
	}
	element := c.callers.Front()
	for range n {
		element = element.Next()
	}
	return element.Value.(*caller)
}

func (c *crowd) entryOf(who *caller) *entry {
	element := c.callers.Front()
	for _, e := range c.entries {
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
	// crowdWindow is small, since the holder's release waits for these attempts at the server.
	crowdWindow = 32
)
