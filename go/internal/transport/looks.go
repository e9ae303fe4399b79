package transport

// Looks at a primary: INFO, and what follows from its reply.
//
// Each connection has a look with its HELLO. A later one leads a pipeline that leaves anyway, so it costs no round
// trip. Each rule that needs INFO says in dueLook when a look is due, and gets the reply in recordLook.

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/clock"
	"example.com/tenure/internal/eviction"
	"example.com/tenure/internal/wire"
)

// looks has what the looks at one primary have shown.
type looks struct {
	// mayEvict spares the requests to a trusted server the mutex and the clock.
	mayEvict atomic.Bool

	mu       sync.Mutex
	eviction eviction.State
}

func (l *looks) state() eviction.State {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.eviction
}

// newLook returns the command of a look. It names no section, since Redis 6 accepts only one.
func newLook(ctx context.Context) *redis.Cmd { return redis.NewCmd(ctx, "info") }

// newLookAtReplicas returns the command of a look that shows only the replicas, and costs the server a tenth as much.
func newLookAtReplicas(ctx context.Context) *redis.Cmd {
	return redis.NewCmd(ctx, "info", "replication")
}

// greet logs in, with a first look, and returns the reply to HELLO.
func (c *connection) greet(ctx context.Context) (*redis.Cmd, error) {
	t := c.node.transport
	look := newLook(ctx)
	if t.AcceptsEviction && !t.CountsReplicas {
		if t.IsVoter {
			return c.server.Hello(ctx, nil)
		}
		// Only the run ID is needed.
		look = redis.NewCmd(ctx, "info", "server")
	}
	sent := clock.Now()
	hello, err := c.server.Hello(ctx, look)
	if err == nil && !wire.ReadGreeting(hello.Val()).IsReplica {
		c.node.recordLook(sent, look)
		if c.recordInstance(look.Val()) {
			c.node.followMovedAddress()
		}
	}
	return hello, err
}

// dueLook returns the look that must precede these calls, or nil. Releases get none, since no reply would change them.
func (p pipeline) dueLook(ctx context.Context, now clock.Instant, calls []*call) *redis.Cmd {
	switch {
	case p.isCheck && p.lane == renewals && p.node.replicas.needsWait.Load():
		// The check of the waiters' subscription takes one, so that all clients in a queue miss a dead replica together.
		return newLookAtReplicas(ctx)
	case p.lane == releases || p.isCheck:
		return nil
	case p.node.isEvictionLookDue(now, slices.ContainsFunc(calls, (*call).readsJob)):
		return newLook(ctx)
	default:
		return p.node.takeDueLook(ctx, now)
	}
}

func (n *node) isEvictionLookDue(now clock.Instant, readsJob bool) bool {
	return n.looks.state().IsLookDue(now, readsJob)
}

func (c *call) readsJob() bool {
	if c.request == nil {
		return false
	}
	_, isRead := c.request.body.(wire.ReadRecord)
	return isRead
}

// recordLook gives the rules the reply to a look that was sent at sent. It reports whether that look shows that the
// server has evicted keys.
func (n *node) recordLook(sent clock.Instant, look *redis.Cmd) (hasEvicted bool) {
	n.countReplicas(sent, look)
	hasAllSections := len(look.Args()) == 1
	return hasAllSections && !n.transport.AcceptsEviction && n.recordEvictions(look).HasEvicted()
}

// recordEvictions returns what is known after a look. It warns when locks begin to be refused, since a call that waits
// shows no error.
func (n *node) recordEvictions(look *redis.Cmd) eviction.State {
	l := &n.looks
	l.mu.Lock()
	defer l.mu.Unlock()
	now := clock.Now()
	before := l.eviction.Pressure(now)
	if wire.IsPassingRefusal(look.Err()) {
		l.eviction.RecordFailedLook(now)
	} else {
		l.eviction.RecordLook(now, look.Val())
	}
	l.mayEvict.Store(l.eviction.MayEvict())
	if pressure := l.eviction.Pressure(now); before == eviction.None && pressure != eviction.None {
		// Log from a new goroutine, since a log handler may block.
		n.transport.tasks.Start(func() {
			n.transport.Logger.Warn("tenure: new locks are refused", "error", evicting{n.address, pressure})
		})
	}
	return l.eviction
}

// evictionRefusal returns why no new lock may be taken at this primary now, or nil.
func (n *node) evictionRefusal() error {
	if !n.looks.mayEvict.Load() {
		return nil
	}
	if pressure := n.looks.state().Pressure(clock.Now()); pressure != eviction.None {
		return evicting{n.address, pressure}
	}
	return nil
}

// IsEvicting reports whether new acquisitions are refused at the primary of this key, because that evicts keys.
func (t *Transport) IsEvicting(key string) bool {
	primary := t.directory.primaryOf(key)
	return primary != nil && primary.evictionRefusal() != nil
}

// refreshRefusal makes a look in a round trip of its own, if an old one would refuse some of these requests. The server
// may have room again.
func (p pipeline) refreshRefusal(ctx context.Context, requests []*request) error {
	if p.node.evictionRefusal() == nil || !slices.ContainsFunc(requests, (*request).beginsLease) {
		return nil
	}
	sent := clock.Now()
	if !p.node.isEvictionLookDue(sent, false) {
		return nil
	}
	look := newLook(ctx)
	err := p.roundTrip(ctx, look)
	if err == nil {
		p.node.recordLook(sent, look)
	}
	return err
}

// distrustGrants fails the new grants among the calls, if the look ahead of them has shown that the server evicts keys.
// Their outcome is then unknown, so their callers undo them.
func (n *node) distrustGrants(calls []*call) {
	refusal := n.evictionRefusal()
	if refusal == nil {
		return
	}
	for _, call := range calls {
		if call.err == nil && call.answer.Kind == wire.Granted && call.request.beginsLease() {
			call.err = refusal
		}
	}
}

// beginsLease reports whether the request may give its caller a new lease because the lock looks free.
func (r *request) beginsLease() bool {
	switch body := r.body.(type) {
	case wire.Acquire:
		return true
	case wire.Checked:
		return body.Step == wire.CheckedAcquire && !body.Restores
	default:
		return false
	}
}

// evicting is the error of an acquisition at a server that evicts keys.
type evicting struct {
	address  string
	pressure eviction.Pressure
}

func (e evicting) Error() string {
	return fmt.Sprintf("%s is out of memory and evicts keys, so it could grant a lock that is held: %s; %s",
		e.address, e.pressure, EvictionAdvice)
}

// EvictionAdvice says how to end the refusals at a server that evicts keys.
const EvictionAdvice = "set its maxmemory-policy to noeviction, use another server, or take the risk with " +
	"WithEvictionAccepted or eviction=accept"
