package tenure

import (
	"context"
	"sync"
)

// pendingReleases are the releases and undos whose first request has not ended. They use other
// connections than attempts, so a try could overtake them, and find its own client at the lock.
type pendingReleases struct {
	// No other mutex is locked under mu.
	mu    sync.Mutex
	begun uint64
	// byKey has the oldest first, which has not ended, and no empty list.
	byKey map[string][]*pendingRelease
}

type pendingRelease struct {
	key      string
	number   uint64
	hasEnded bool
	// done is made by the first try that waits for it.
	done chan struct{}
}

func (p *pendingReleases) begin(key string) *pendingRelease {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.begun++
	r := &pendingRelease{key: key, number: p.begun}
	p.byKey[key] = append(p.byKey[key], r)
	return r
}

func (p *pendingReleases) end(r *pendingRelease) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r.hasEnded = true
	if r.done != nil {
		close(r.done)
	}
	left := p.byKey[r.key]
	for len(left) > 0 && left[0].hasEnded {
		left = left[1:]
	}
	if len(left) == 0 {
		delete(p.byKey, r.key)
	} else {
		p.byKey[r.key] = left
	}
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
	r = p.byKey[key][0]
	if r.done == nil {
		r.done = make(chan struct{})
	}
	return r, p.begun
}
