package flow

import (
	"context"
	"sync"

	"example.com/tenure/internal/invariant"
)

// PendingReleases tracks the releases and undos whose first request has not ended. They use other connections than
// attempts, so a TryAcquire could overtake them, and find the lock still held by its own client.
type PendingReleases struct {
	// No other mutex is locked under mu.
	mu    sync.Mutex
	begun uint64
	// byKey has each key's releases, oldest first. No list is empty, and the first release of each has not ended.
	byKey map[string][]*PendingRelease
}

type PendingRelease struct {
	key      string
	number   uint64
	hasEnded bool
	// done is closed when the release ends. It is nil until a TryAcquire waits for it.
	done chan struct{}
}

func NewPendingReleases() *PendingReleases {
	return &PendingReleases{byKey: map[string][]*PendingRelease{}}
}

// Keys counts the locks with a pending release.
func (p *PendingReleases) Keys() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.byKey)
}

func (p *PendingReleases) Begin(key string) *PendingRelease {
	p.mu.Lock()
	defer p.mu.Unlock()
	if invariant.IsChecked {
		defer p.checkState(key)
	}
	p.begun++
	r := &PendingRelease{key: key, number: p.begun}
	p.byKey[key] = append(p.byKey[key], r)
	return r
}

func (p *PendingReleases) End(r *PendingRelease) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if invariant.IsChecked {
		defer p.checkState(r.key)
	}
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

// Await waits until all earlier releases of this key have ended, or until ctx or closing ends.
func (p *PendingReleases) Await(ctx, closing context.Context, key string) {
	oldest, arrival := p.oldest(key)
	for oldest != nil && oldest.number <= arrival {
		select {
		case <-oldest.done:
		case <-ctx.Done():
			return
		case <-closing.Done():
			return
		}
		oldest, _ = p.oldest(key)
	}
}

func (p *PendingReleases) oldest(key string) (r *PendingRelease, begun uint64) {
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
