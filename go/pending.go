package tenure

import (
	"container/list"
	"context"
	"sync"
)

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
