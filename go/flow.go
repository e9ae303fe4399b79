package tenure

// What an attempt waits for in the client, before it is sent.

import (
	"container/list"
	"context"
	"sync"
	"time"
)

// takeSlot waits for room in a semaphore. It reports false if the wait ends first, or becomes urgent.
func (a *acquisition) takeSlot(ctx context.Context, slots chan<- struct{}) bool {
	var turn <-chan int64
	var hurried <-chan struct{}
	if a.entry != nil {
		turn = a.entry.waiter.turn
		hurried = a.entry.hurried
	}
	for !a.isUrgent {
		select {
		case slots <- struct{}{}:
			return true
		case number := <-turn:
			a.isUrgent = number > 0
		case <-hurried:
			a.isUrgent = true
		case <-ctx.Done():
			return false
		case <-a.lock.client.closing.Done():
			return false
		}
	}
	return false
}

// attemptInTurn waits until few enough attempts of the crowd and of the client are under way. So a
// backlog counts against neither the time limit of a request nor its lease.
func (a *acquisition) attemptInTurn(ctx context.Context) (step, bool) {
	client := a.lock.client
	// A try is in its crowd's window already.
	if a.entry != nil && a.takeSlot(ctx, a.entry.crowd.window) {
		defer func() { <-a.entry.crowd.window }()
	}
	if a.takeSlot(ctx, client.window) {
		// Attempts at one silent node of a cluster must not keep the window from the others.
		overdue := time.AfterFunc(undoPatience, func() { <-client.window })
		defer func() {
			if overdue.Stop() {
				<-client.window
			}
		}()
	}
	a.isUrgent = false
	if ctx.Err() != nil || client.closing.Err() != nil {
		return step{}, false
	}
	return a.attempt(ctx)
}

// awaitServer receives from a channel, unless the client gets no answer at all for the given time, or
// a request's time limit passes.
func awaitServer[T any](c *Client, channel <-chan T, patience time.Duration) (value T, isReceived bool) {
	for range maxLimit / patience {
		before := c.answers.Load()
		select {
		case value = <-channel:
			return value, true
		case <-time.After(patience):
		}
		if c.answers.Load() == before && len(channel) == 0 {
			break
		}
	}
	return value, false
}

// pendingReleases are the releases and undos whose first request has not ended. They use other
// connections than attempts, so a try could overtake them, and find its own client at the lock.
type pendingReleases struct {
	// No other mutex is locked under mu.
	mu    sync.Mutex
	begun uint64
	// byKey has the oldest first, and no empty list.
	byKey map[string]*list.List
}

type pendingRelease struct {
	key     string
	number  uint64
	element *list.Element
	done    chan struct{}
}

func (p *pendingReleases) begin(key string) *pendingRelease {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byKey[key] == nil {
		p.byKey[key] = list.New()
	}
	p.begun++
	r := &pendingRelease{key: key, number: p.begun, done: make(chan struct{})}
	r.element = p.byKey[key].PushBack(r)
	return r
}

func (p *pendingReleases) end(r *pendingRelease) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.byKey[r.key].Remove(r.element)
	if p.byKey[r.key].Len() == 0 {
		delete(p.byKey, r.key)
	}
	close(r.done)
}

// await returns when the earlier releases of this key have ended, or the call has.
func (p *pendingReleases) await(ctx context.Context, l *Lock) {
	oldest, arrival := p.oldest(l.key)
	for oldest != nil && oldest.number <= arrival {
		select {
		case <-oldest.done:
		case <-ctx.Done():
			return
		case <-l.client.closing.Done():
			return
		}
		oldest, _ = p.oldest(l.key)
	}
}

func (p *pendingReleases) oldest(key string) (r *pendingRelease, begun uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byKey[key] == nil {
		return nil, p.begun
	}
	return p.byKey[key].Front().Value.(*pendingRelease), p.begun
}

const (
	// windowSize attempts take a server about 20 ms.
	windowSize = 512
	// maxFailedUndos bounds the goroutines that an outage leaves. From there on, no acquisition begins.
	maxFailedUndos = 4096
)
