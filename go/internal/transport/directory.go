package transport

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/wire"
)

// directory knows the primary of each key. The failover and cluster clients of go-redis believe the
// first server that answers, so the directory asks the sentinels or the nodes itself.
type directory struct {
	transport  *Transport
	seeds      []string
	masterName string
	// options are those for the sources.
	options redis.Options
	// only is set if the client has one fixed address. The rest is unused then.
	only *node

	// A node's mutex may be locked under mu.
	mu      sync.Mutex
	nodes   map[string]*node
	sources map[string]*source
	adopted *view
	// ids identify the cluster or the group of sentinels, each with its last mention.
	ids map[string]time.Time
	// parked requests wait for the answers of the sources.
	parked             []*request
	askedAt, decidedAt time.Time
	// isImpatient says that the first decision no longer waits for slow sources.
	isImpatient bool
	// isLost says that no source of the last round was of use.
	isLost bool
}

// source is a sentinel or a node of a cluster. The directory's mutex guards its fields.
type source struct {
	address string
	wake    chan struct{}
	forget  context.CancelFunc
	namedAt time.Time
	// isAnnounced says that servers have named this address. Otherwise only the user has.
	isAnnounced bool

	isPending bool
	// view or err is its latest answer.
	view *view
	err  error
	// isTrusted lasts as long as its connection, even if a sentinel is reset and forgets its peers.
	isTrusted bool
}

func newDirectory(t *Transport) *directory {
	d := &directory{
		transport:  t,
		seeds:      slices.Clone(t.Addrs),
		masterName: t.MasterName,
		options:    t.Options,
		nodes:      map[string]*node{},
		sources:    map[string]*source{},
		ids:        map[string]time.Time{},
	}
	slices.Sort(d.seeds)
	d.seeds = slices.Compact(d.seeds)
	if d.masterName != "" {
		d.options = t.SentinelOptions
	} else if !t.IsCluster {
		d.only = d.nodeAt(d.seeds[0])
	}
	return d
}

// route passes a request to its primary, and never blocks. In doubt, it asks the sources first.
func (d *directory) route(r *request, isInDoubt bool) {
	switch {
	case d.transport.closed.Err() != nil:
		r.timer.Reset(0)
		return
	case r.node != nil:
		r.node.enqueue(r)
		return
	case d.only != nil:
		d.only.enqueue(r)
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	primary := d.owner(r.body.Key())
	// A node of a cluster redirects, but a primary that sentinels have replaced goes on granting locks.
	isOutdated := d.masterName != "" && time.Since(d.decidedAt) > 2*d.interval()
	if primary != nil && !isInDoubt && !isOutdated {
		d.beginRound(d.interval())
		primary.enqueue(r)
		return
	}
	if len(d.parked) == 0 {
		d.beginRound(0)
	}
	isMostUrgent := !slices.ContainsFunc(d.parked, func(other *request) bool { return other.limit <= r.limit })
	if d.adopted != nil && isMostUrgent {
		// Silent sources must not cost a lease at a healthy primary.
		time.AfterFunc(r.limit/4, func() { d.unpark(nil) })
	}
	d.parked = append(d.parked, r)
}

// unpark sends the parked requests on. Those without a primary fail, with this cause if there is one.
func (d *directory) unpark(cause error) {
	d.mu.Lock()
	parked := d.parked
	d.parked = nil
	d.mu.Unlock()
	if cause == nil {
		cause = errors.New("no primary is known for the key")
	}
	for _, r := range parked {
		if primary := d.primaryOf(r.body.Key()); primary != nil {
			primary.enqueue(r)
		} else {
			r.fail(cause)
		}
	}
}

func (d *directory) redirect(r *request, address string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !r.isAsking {
		d.beginRound(askPause)
	}
	d.nodeAt(address).enqueue(r)
}

// primaryOf is nil if no primary is known.
func (d *directory) primaryOf(key string) *node {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.owner(key)
}

// owner is primaryOf for a caller that holds d.mu.
func (d *directory) owner(key string) *node {
	if d.adopted == nil {
		return d.only
	}
	shards := d.adopted.shards
	slot := wire.KeySlot(key)
	i, _ := slices.BinarySearchFunc(shards, slot, func(s shard, slot int) int { return s.last - slot })
	if i == len(shards) || shards[i].first > slot {
		return nil
	}
	return d.nodeAt(shards[i].primary)
}

func (d *directory) nodeAt(address string) *node {
	n := d.nodes[address]
	if n == nil {
		n = &node{transport: d.transport, address: address}
		n.ctx, n.retire = context.WithCancel(d.transport.closed)
		d.nodes[address] = n
	}
	return n
}

// interval is how often a client in use asks its sources. An idle client asks nothing.
func (d *directory) interval() time.Duration {
	if d.transport.IsCluster {
		return 10 * time.Second
	}
	return time.Second
}

// refresh asks the sources in the background, unless they were asked within this time.
func (d *directory) refresh(unlessWithin time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.beginRound(unlessWithin)
}

// beginRound is refresh for a caller that holds d.mu.
func (d *directory) beginRound(unlessWithin time.Duration) {
	if d.only != nil || time.Since(d.askedAt) < unlessWithin {
		return
	}
	d.askedAt = time.Now()
	for _, address := range d.seeds {
		d.remember(address)
	}
	takesSample := d.transport.IsCluster && d.adopted != nil && !d.isLost
	sources := slices.Collect(maps.Values(d.sources))
	// Announced and other addresses have a sample each, since their votes do not add up.
	drawn := map[bool]int{}
	for _, i := range rand.Perm(len(sources)) {
		s := sources[i]
		drawn[s.isAnnounced]++
		s.isPending = !takesSample || drawn[s.isAnnounced] <= clusterSample
		if s.isPending {
			offer(s.wake, struct{}{})
		} else {
			s.view = nil
			s.err = nil
		}
	}
}

// learn adds the addresses that a source has announced. The caller holds d.mu.
func (d *directory) learn(addresses []string) {
	for _, address := range addresses {
		d.remember(address).isAnnounced = true
	}
}

// remember adds or renews a source, and asks a new sentinel at once. The caller holds d.mu.
func (d *directory) remember(address string) *source {
	s := d.sources[address]
	if s == nil {
		ctx, forget := context.WithCancel(d.transport.closed)
		s = &source{address: address, wake: make(chan struct{}, 1), forget: forget}
		d.sources[address] = s
		d.transport.tasks.Start(func() { d.consult(ctx, s) })
		if d.masterName != "" {
			s.isPending = true
			offer(s.wake, struct{}{})
		}
	}
	s.namedAt = time.Now()
	return s
}

// consult asks one source whenever it is woken, so a silent source delays no other.
func (d *directory) consult(ctx context.Context, s *source) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		}
		// The failure of a connection that has worked says nothing about the source.
		for d.converse(ctx, s) {
		}
		d.transport.sleep(askPause)
	}
}

// converse asks over one connection until that fails, and reports whether to try a new one at once.
func (d *directory) converse(ctx context.Context, s *source) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	link := d.transport.newLink(ctx, d.options, s.address)
	ask := askNode
	if d.masterName != "" {
		ask = d.askSentinel
	}
	for isNew := true; ; isNew = false {
		limited, stop := context.WithTimeout(ctx, MaxLimit)
		view, err := ask(limited, link, s.address)
		stop()
		if err != nil && !isNew {
			return true
		}
		if isDecided, cause := d.hear(s, view, err, isNew); isDecided {
			d.unpark(cause)
		}
		if err != nil {
			return false
		}
		if isNew && d.masterName != "" {
			d.transport.tasks.Start(func() { d.awaitSwitches(ctx, s.address) })
		}
		d.transport.sleep(askPause)
		select {
		case <-ctx.Done():
			return false
		case <-s.wake:
		}
	}
}

// recognize checks that a primary's address has not gone to a stranger, which would grant held locks.
func (d *directory) recognize(ctx context.Context, c *connection) error {
	address := c.node.address
	if d.transport.IsCluster {
		view, err := askNode(ctx, c.link, address)
		if err != nil {
			return fmt.Errorf("%s does not answer as a node of the cluster: %v", address, err)
		}
		d.mu.Lock()
		defer d.mu.Unlock()
		if !d.knows(view) {
			return fmt.Errorf("%s now belongs to another cluster", address)
		}
		return nil
	}
	d.mu.Lock()
	adopted := d.adopted
	d.mu.Unlock()
	// While the sentinels reach their primary, its run id proves nothing: they learn of a restart late.
	if adopted == nil || !adopted.isDown {
		return nil
	}
	info := redis.NewCmd(ctx, "info", "server")
	err := c.roundTrip(ctx, info)
	if text, _ := info.Text(); strings.Contains(text, "run_id:") && !strings.Contains(text, "run_id:"+adopted.runID) {
		return fmt.Errorf("%s is not the server that the sentinels know at this address", address)
	}
	return err
}

const (
	// askPause is the least time between two questions to a source.
	askPause = 50 * time.Millisecond
	// clusterSample addresses of each kind are asked in a round, since a cluster may have hundreds.
	clusterSample = 5
)
