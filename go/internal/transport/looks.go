package transport

// The commands of a look at a primary.
//
// Each connection has a look with its HELLO. A later one leads a pipeline that leaves anyway, so it costs no round trip.

import (
	"context"
	"slices"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/clock"
	"example.com/tenure/internal/connect"
	"example.com/tenure/internal/primary"
	"example.com/tenure/internal/wire"
)

// openLook is a look that is being sent. Its commands are nil if they are not due.
type openLook struct {
	scope               primary.Scope
	sent                clock.Instant
	command, statistics *redis.Cmd
}

func newLook(ctx context.Context, now clock.Instant, due primary.DueLook) openLook {
	look := openLook{scope: due.Scope, sent: now}
	switch due.Scope {
	case primary.All:
		look.command = redis.NewCmd(ctx, "info")
	case primary.Replication:
		look.command = redis.NewCmd(ctx, "info", "replication")
	case primary.Server:
		look.command = redis.NewCmd(ctx, "info", "server")
	case primary.Acknowledgements:
		look.command = redis.NewCmd(ctx, "wait", 0, 1)
	}
	if due.HasStatistics {
		// It is a command of its own, since Redis 6 accepts only one section.
		look.statistics = redis.NewCmd(ctx, "info", "commandstats")
	}
	return look
}

func (l openLook) appendTo(commands []*redis.Cmd) []*redis.Cmd {
	if l.statistics != nil {
		commands = append(commands, l.statistics)
	}
	if l.command != nil {
		commands = append(commands, l.command)
	}
	return commands
}

// read returns the look with its replies.
func (l openLook) read() primary.Look {
	look := primary.Look{Scope: l.scope, Sent: l.sent}
	if l.statistics != nil {
		look.Statistics = l.statistics.Val()
	}
	if l.command == nil {
		return look
	}
	reply, err := l.command.Result()
	look.Reply = reply
	if err != nil {
		look.IsDenied = redis.HasErrorPrefix(err, "NOPERM")
		look.HasFailed = wire.IsPassingRefusal(err) || connect.HasLoginEnded(err)
	}
	return look
}

// firstLook returns the look that goes with the greeting of each connection.
func (t *Transport) firstLook() primary.Scope {
	switch {
	case !t.AcceptsEviction || t.CountsReplicas:
		return primary.All
	case t.IsVoter:
		return primary.NoLook
	default:
		return primary.Server
	}
}

// greet logs in, with a first look, and returns the reply to HELLO.
func (c *connection) greet(ctx context.Context) (*redis.Cmd, error) {
	n := c.node
	open := newLook(ctx, clock.Now(), primary.DueLook{Scope: n.transport.firstLook()})
	hello, err := c.server.Hello(ctx, open.command)
	if err != nil || open.command == nil || wire.ReadGreeting(hello.Val()).IsReplica {
		return hello, err
	}
	look := open.read()
	server := look.Reply
	// A quorum has markers, which keep a restarted server from voting.
	if n.transport.IsVoter {
		server = nil
	}
	record := func(state *primary.State, now clock.Instant) primary.Actions {
		return state.RecordGreeting(now, server, look)
	}
	if n.learn(c, record).Refuse {
		return nil, &unconfirmed{address: n.address, isInDoubt: true, isReplaced: true}
	}
	return hello, nil
}

// dueLook returns the look that must precede these calls. Releases get none, since no reply would change them.
func (p pipeline) dueLook(now clock.Instant, calls []*call) primary.DueLook {
	switch {
	// The check of the waiters' subscription is their heartbeat.
	case p.isCheck && p.lane == renewals && p.node.standing().LooksWithHeartbeats:
		return primary.DueLook{Scope: primary.Replication}
	case p.lane == releases || p.isCheck:
		return primary.DueLook{}
	}
	k := &p.node.knowledge
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.state.TakeDueLook(now, slices.ContainsFunc(calls, (*call).readsJob))
}

func (c *call) readsJob() bool {
	if c.request == nil {
		return false
	}
	_, isRead := c.request.body.(wire.ReadRecord)
	return isRead
}

// recordLook reports whether the look shows that the server has evicted keys.
func (n *node) recordLook(open openLook) (hasEvicted bool) {
	n.learn(nil, func(state *primary.State, now clock.Instant) primary.Actions {
		actions := state.RecordLook(now, open.read())
		hasEvicted = open.scope == primary.All && state.Standing().Eviction.HasEvicted()
		return actions
	})
	return hasEvicted
}
