package transport

// The early read of an update travels behind an attempt, or stands by at the server until the lock's bell rings. It only
// saves time, so it is never resent, and its errors are ignored.

import (
	"context"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/connect"
	"example.com/tenure/internal/wire"
)

// newEarlyRead returns the command of an early read. The first on a connection has the script's text.
func (c *connection) newEarlyRead(ctx context.Context, read *wire.EarlyRead) *redis.Cmd {
	withText := !c.hasEarlyReadScript || c.needsTexts()
	c.hasEarlyReadScript = true
	return redis.NewCmd(ctx, read.Words(withText)...)
}

// earlyReplyOf returns the reply to an early read that the server has answered, or nil after a refusal.
func (c *connection) earlyReplyOf(read *redis.Cmd) any {
	if err := read.Err(); err != nil && wire.NeedsText(err) {
		c.hasEarlyReadScript = false
		c.learnFrom(err)
	}
	return read.Val()
}

// earlyReads are the early reads of one pipeline. Each has a slot among the pool's reads.
type earlyReads struct {
	pool  *dataPool
	reads []sentRead
}

type sentRead struct {
	attempt *request
	command *redis.Cmd
}

// addEarlyReads takes the early reads from these calls, and from the members of their batches. It drops those for which
// the limit on guarded calls has no room.
func (p pipeline) addEarlyReads(ctx context.Context, early *earlyReads, calls []*call) {
	for _, call := range calls {
		p.addEarlyReads(ctx, early, call.members)
		attempt := call.request
		if attempt == nil || attempt.earlyRead == nil {
			continue
		}
		read := attempt.earlyRead
		attempt.earlyRead = nil
		if !p.seemsDirect() || !p.node.transport.sharesData() {
			continue
		}
		if early.pool == nil {
			early.pool = p.node.currentDataPool()
		}
		if early.pool.reads.calls.takeSpare() {
			early.pool.earlyReads.Add(1)
			early.reads = append(early.reads, sentRead{attempt: attempt, command: p.newEarlyRead(ctx, read)})
		}
	}
}

func (e *earlyReads) appendTo(commands []*redis.Cmd) []*redis.Cmd {
	for _, read := range e.reads {
		commands = append(commands, read.command)
	}
	return commands
}

// endEarlyReads frees the slots of the reads. If the round trip has succeeded, it gives each attempt its read's reply.
func (p pipeline) endEarlyReads(early *earlyReads, isAnswered bool) {
	for _, read := range early.reads {
		early.pool.earlyReads.Add(-1)
		early.pool.reads.calls.free()
		if isAnswered {
			read.attempt.earlyReply = p.earlyReplyOf(read.command)
		}
	}
}

// Standby is an early read that waits at the server, behind XREAD, until a finish hands the lock on. It has a connection
// for data to itself, and does not count as a guarded call.
type Standby struct {
	// ctx has the values that the dialer and the credentials provider see. It never ends.
	ctx  context.Context
	pool *dataPool
	read *wire.EarlyRead
	// holder is the fencing token of the grant that precedes the reader's.
	holder int64
	// patience is how long Reply waits.
	patience time.Duration
	// done is closed once reply is valid.
	done  chan struct{}
	reply any
}

// StandBy sends a read that runs when the holder with this fencing token finishes. It returns nil instead if the client
// has hooks, or has no connection to spare.
func (t *Transport) StandBy(ctx context.Context, read *wire.EarlyRead, holder int64) *Standby {
	n := t.directory.primaryOf(read.Key())
	if n == nil || !t.sharesData() {
		return nil
	}
	pool := n.currentDataPool()
	now := time.Now()
	n.mu.Lock()
	defer n.mu.Unlock()
	isCrowded := len(pool.inUse) >= cap(pool.inUse)/standbyShare
	if isCrowded || pool.isSilent || now.Before(pool.standbyPauseEnd) || now.Before(n.clientLimitEnd) {
		return nil
	}
	select {
	case pool.inUse <- struct{}{}:
	default:
		return nil
	}
	standby := &Standby{ctx: context.WithoutCancel(ctx), pool: pool, read: read, holder: holder, done: make(chan struct{})}
	standby.patience = max(minStandbyPatience, n.rtt.distance)
	n.startSender(start{standby: standby})
	return standby
}

// serveStandby makes the round trip of a standby, and frees its slot in the pool.
func (n *node) serveStandby(s *Standby) {
	// Give the connection back before the caller wakes, so that its finish finds it.
	defer close(s.done)
	conn, err := n.takeForData(s.ctx, s.pool, false)
	if err != nil {
		if connect.IsClientLimit(err) {
			n.pauseStandbys(s.pool)
		}
		return
	}
	defer n.giveBackData(s.pool, conn)
	// The wait for the bell says nothing about the server's distance.
	defer func() { conn.lastSend = time.Time{} }()
	if !conn.seemsDirect() {
		n.pauseStandbys(s.pool)
		return
	}
	bell := redis.NewCmd(s.ctx, "xread", "block", standbyLimit.Milliseconds(), "streams", s.read.Bell(), s.holder)
	read := conn.newEarlyRead(s.ctx, s.read)
	silence := conn.watchSilence(FirstDataTimeout, maxSharedReplies)
	err = conn.roundTrip(s.ctx, bell, read)
	wasSilent := silence.stop()
	conn.isBroken = err != nil || wasSilent
	if err != nil {
		return
	}
	s.reply = conn.earlyReplyOf(read)
	if refusal := bell.Err(); refusal != nil && refusal != redis.Nil {
		// The server may have been demoted, or may lack XREAD. Only the latter lasts.
		conn.learnFromShared(refusal)
		if _, isLasting := wire.ReadGuardedError(refusal).(wire.Rejection); isLasting {
			n.pauseStandbys(s.pool)
		}
	}
}

func (n *node) pauseStandbys(pool *dataPool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	pool.standbyPauseEnd = time.Now().Add(RefusedPause)
}

// Reply returns the read's reply, or nil. Call it after the grant. It waits for only one round trip, since a plain
// release rings no bell.
func (s *Standby) Reply() any {
	select {
	case <-s.done:
		return s.reply
	default:
	}
	select {
	case <-s.done:
		return s.reply
	case <-time.After(s.patience):
		return nil
	}
}

const (
	// standbyLimit is how long an early read waits for the bell. After longer work, a saved round trip does not matter.
	standbyLimit = 100 * time.Millisecond
	// standbyShare keeps standbys to a quarter of the connections for data, so that no commit waits for one.
	standbyShare = 4
	// minStandbyPatience allows for the scheduler, where a round trip takes only microseconds.
	minStandbyPatience = time.Millisecond
)
