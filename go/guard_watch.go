package tenure

// How a holder learns that its server has restarted, without waiting for its next renewal.

import (
	"time"

	"example.com/tenure/internal/clock"
	"example.com/tenure/internal/primary"
)

// watcher is a guard as its transport sees it. It keeps CheckLease out of the API.
type watcher struct{ guard *Guard }

func (w watcher) CheckLease() {
	g := w.guard
	g.mu.Lock()
	defer g.mu.Unlock()
	g.isInDoubt = true
	g.renewIfDue()
}

// watchTime returns when a lease that begins now starts to watch its primary. A short TTL needs no watch, since its
// renewals notice a restart as quickly.
func (l *Lock) watchTime(now clock.Instant) clock.Instant {
	if l.client.isQuorum() || l.options.TTL < minWatchedTTL {
		return never
	}
	return now.Add(watchAfter)
}

// watchPrimary watches the current primary of a lease that a request at sent has shown. The caller holds g.mu.
func (g *Guard) watchPrimary(sent clock.Instant) {
	g.watchAt = never
	g.isWatching = true
	if g.loss == nil && g.watch.Follow(g.lock.client.primary, g.lock.key, watcher{g}, sent) {
		g.isInDoubt = true
	}
}

const (
	// watchAfter is how long a lease is held before it watches its primary. Most are released earlier, and pay nothing.
	watchAfter = 250 * time.Millisecond
	// minWatchedTTL has renewals that are a third of a second apart.
	minWatchedTTL = time.Second
)

// A restart's grace lasts at least twice as long as a holder needs to begin its watch, or to repeat a renewal.
const _ = uint64(primary.RestartGrace - 2*max(watchAfter, maxRenewalPause))
