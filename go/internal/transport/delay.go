package transport

import (
	"math/rand/v2"
	"slices"
	"time"

	"example.com/tenure/internal/wire"
)

// delay measures how much longer than usual a primary takes to answer. It needs node.mu.
type delay struct {
	// latest is the time that the latest answer took.
	latest time.Duration
	// The shortest such times are of the minute that ends at bucketEnd, and of the one before.
	current, previous time.Duration
	bucketEnd         time.Time
	// lateSince is when the first of the late answers in a row arrived.
	lateSince time.Time
	isLasting bool
	steadyRTT   steadyRTT

	nextProbe time.Time
	// probed is closed when the probe under way has ended. It is nil without one.
	probed chan struct{}
}

func (d *delay) record(written time.Time, hasWaitedForReplicas bool) {
	now := time.Now()
	took := now.Sub(written)
	if d.bucketEnd.IsZero() {
		d.current = took
	}
	if !now.Before(d.bucketEnd) {
		d.previous = d.current
		d.current = took
		d.bucketEnd = now.Add(bucketSpan)
	}
	d.current = min(d.current, took)
	if hasWaitedForReplicas {
		// A pipeline does not show which part was the server's.
		d.latest = min(d.latest, took)
	} else {
		d.latest = took
	}
	if d.latest-d.shortest() <= LongDelay {
		d.lateSince = time.Time{}
	} else if d.lateSince.IsZero() {
		d.lateSince = now
	}
	// A stall delays only the requests that were written before its end.
	d.isLasting = !d.lateSince.IsZero() && !written.Before(d.lateSince)
	d.steadyRTT.recordAnswer(now, d.latest)
}

// steadyRTT is the latest answers that have all taken about the same time. Clients that wait for each answer keep a
// backlog constant too, but that changes once they pause.
type steadyRTT struct {
	took time.Duration
	// pausedSince is when a paused caller first had the delay measured.
	pausedSince       time.Time
	hasOutlastedPause bool
}

func (p *steadyRTT) recordAnswer(now time.Time, took time.Duration) {
	if (took - p.took).Abs() > p.deviation() {
		*p = steadyRTT{took: took}
	}
	p.hasOutlastedPause = !p.pausedSince.IsZero() && now.Sub(p.pausedSince) >= minProbePause
}

func (p *steadyRTT) deviation() time.Duration { return min(p.took/8, maxDeviation) }

// isSteady takes a time that includes the answers that are still to come.
func (p *steadyRTT) isSteady(longest time.Duration) bool {
	return p.hasOutlastedPause && longest <= p.took+p.deviation()
}

func (d *delay) shortest() time.Duration { return min(d.current, d.previous) }

// Backlog is how far a primary is behind with its answers.
type Backlog struct {
	// Delay is by how much the latest answer, or the oldest unanswered request, has exceeded the shortest recent
	// round trip.
	Delay time.Duration
	// IsLasting says that a request that was written after a late answer was answered late, too.
	IsLasting bool
	// IsSteady says that answers have stayed equally late although callers have paused, as on a longer route.
	IsSteady bool
}

// Backlog is that of the key's primary.
func (t *Transport) Backlog(key string) Backlog {
	n := t.directory.primaryOf(key)
	if n == nil {
		return Backlog{}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	longest := n.delay.latest
	for _, w := range n.watches {
		if w.isForRequests() {
			longest = max(longest, time.Since(w.began)-w.replicaLimit)
		}
	}
	return Backlog{
		Delay:     max(0, longest-n.delay.shortest()),
		IsLasting: n.delay.isLasting,
		IsSteady:  !n.delay.lateSince.IsZero() && n.delay.steadyRTT.isSteady(longest),
	}
}

// RefreshDelay is for callers that send nothing, and so would never see the server recover. It sends a probe if
// that is due. The channel is closed when the probe has ended, and is nil if there is none.
func (t *Transport) RefreshDelay(key string) <-chan struct{} {
	n := t.directory.primaryOf(key)
	if n == nil {
		return nil
	}
	probed, isNew := n.beginProbe()
	if isNew {
		// PING would need one more permission.
		r := &request{body: wire.Hello(key), node: n, lane: attempts, limit: MaxLimit, isCheck: true}
		t.submit(n.ctx, r, func(Result, error) { n.endProbe() })
	}
	return probed
}

func (n *node) beginProbe() (probed chan struct{}, isNew bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	d := &n.delay
	now := time.Now()
	mayBeStall := !d.lateSince.IsZero() && !d.isLasting
	isDue := mayBeStall || !now.Before(d.nextProbe)
	if d.probed != nil || !isDue || slices.ContainsFunc(n.watches, (*watch).isForRequests) {
		return d.probed, false
	}
	d.nextProbe = now.Add(minProbePause + rand.N(maxProbePause-minProbePause))
	if d.steadyRTT.pausedSince.IsZero() {
		d.steadyRTT.pausedSince = now
	}
	d.probed = make(chan struct{})
	return d.probed, true
}

func (n *node) endProbe() {
	n.mu.Lock()
	defer n.mu.Unlock()
	close(n.delay.probed)
	n.delay.probed = nil
}

const (
	// LongDelay is more than the jitter of a healthy network.
	LongDelay  = 125 * time.Millisecond
	bucketSpan = time.Minute
	// maxDeviation is the jitter of a usual route. A backlog of seconds changes by more from one answer to the next.
	maxDeviation = 50 * time.Millisecond
	// The probes of hundreds of clients must leave a slow server time for the lock.
	minProbePause = 3 * time.Second
	maxProbePause = 5 * time.Second
)
