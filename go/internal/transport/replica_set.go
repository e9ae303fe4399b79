package transport

// The replicas of one primary, which all connections to it share. With WithReplicas, that many must confirm each write.
// Otherwise package replicas decides, and this file gives it the replies, and turns its verdicts into errors and
// warnings.

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/clock"
	"example.com/tenure/internal/connect"
	"example.com/tenure/internal/replicas"
	"example.com/tenure/internal/wire"
)

// replicaSet is what a client has learnt about the replicas of one primary.
type replicaSet struct {
	// needsWait says that writes need a WAIT, and spares each request the mutex.
	needsWait atomic.Bool
	// isFailing says that the latest WAIT has confirmed nothing.
	isFailing atomic.Bool
	// firstTrusted is the number of the first generation since a replica was given up that may have been promoted.
	firstTrusted atomic.Int64

	// The node's and the directory's mutexes may be locked under mu.
	mu            sync.Mutex
	rule          replicas.State
	addressChecks replicas.AddressChecks
}

// mustConfirm reports whether any replica must confirm a write at this primary now.
func (n *node) mustConfirm() bool { return n.transport.Replicas > 0 || n.replicas.needsWait.Load() }

// predatesGivingUp reports whether the connection is from before a replica was given up. It may then lead to a former
// primary, at which that replica's confirmation is still needed.
func (c *connection) predatesGivingUp() bool {
	return c.generation.number < c.node.replicas.firstTrusted.Load()
}

// NeedsReplicas reports whether replicas must confirm the writes to this key now.
func (t *Transport) NeedsReplicas(key string) bool {
	if !t.CountsReplicas {
		return t.Replicas > 0
	}
	primary := t.directory.primaryOf(key)
	return primary != nil && primary.mustConfirm()
}

// takeDueLook returns the look at the replicas that the next pipeline must take along, or nil.
func (n *node) takeDueLook(ctx context.Context, now clock.Instant) *redis.Cmd {
	n.replicas.mu.Lock()
	defer n.replicas.mu.Unlock()
	switch {
	case !n.replicas.rule.TakeDueLook(now):
		return nil
	case n.replicas.rule.WatchesDepartures():
		return newLook(ctx)
	default:
		return newLookAtReplicas(ctx)
	}
}

// countReplicas gives the rule the reply to a look that was sent at sent.
func (n *node) countReplicas(sent clock.Instant, look *redis.Cmd) {
	if !n.transport.CountsReplicas || hasFailedForNow(look) {
		return
	}
	listing := wire.ReadListing(look.Val())
	s := &n.replicas
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rule.RecordLook(clock.Now(), sent, listing, n.witness)
	s.needsWait.Store(s.rule.MustConfirm())
	// While a replica must confirm, its WAIT reveals a former primary instead.
	if !s.rule.MustConfirm() && s.addressChecks.TakeDue(clock.Now()) {
		n.transport.tasks.Start(n.checkAddress)
	}
}

// hasFailedForNow reports whether a look has met a transient error, which says nothing about the server.
func hasFailedForNow(look *redis.Cmd) bool {
	return wire.IsPassingRefusal(look.Err()) || connect.HasLoginEnded(look.Err())
}

func (n *node) witness() replicas.Witness {
	d := n.transport.directory
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.view == nil {
		return replicas.Witness{}
	}
	return d.view.WitnessOf(time.Now(), n.address)
}

// openWait is a WAIT behind some writes. If the replicas are counted, a look follows it, which shows who has confirmed.
type openWait struct {
	replicas.Wait
	command, look *redis.Cmd
}

func (c *connection) newWait(ctx context.Context, timeout time.Duration) openWait {
	n := c.node
	w := openWait{Wait: replicas.Wait{Asked: n.transport.Replicas, Timeout: timeout}}
	if n.transport.CountsReplicas {
		n.replicas.mu.Lock()
		w.Asked = n.replicas.rule.ToAskFor()
		n.replicas.mu.Unlock()
		w.look = newLookAtReplicas(ctx)
		w.Sent = clock.Now()
		w.IsAtSingleAddress = n.transport.directory.only != nil
		w.Connected = c.generation.began
	}
	w.command = redis.NewCmd(ctx, "wait", w.Asked, timeout.Milliseconds())
	return w
}

func (w openWait) appendTo(commands []*redis.Cmd) []*redis.Cmd {
	commands = append(commands, w.command)
	if w.look != nil {
		commands = append(commands, w.look)
	}
	return commands
}

// judge returns an error unless the writes before an answered WAIT may be reported. The WAIT must follow a write, since
// any other succeeds without a replica.
func (c *connection) judge(w openWait) error {
	n := c.node
	count, err := w.command.Int()
	switch {
	case w.look == nil && err == nil && count < w.Asked:
		return wire.Refusal(fmt.Sprintf("only %d of %d replicas have acknowledged the write; check the replication", count, w.Asked))
	case w.look == nil:
		return err
	case err != nil && redis.HasErrorPrefix(err, "NOPERM") && n.mustConfirm() && !n.transport.hasGranted.Load():
		return &unconfirmed{address: n.address, isDenied: true}
	}
	w.Count = count
	w.IsRefused = err != nil
	// Opening a connection takes a few round trips, so this errs towards no warning.
	w.RoundTrip = c.openingTime
	verdict := replicas.Lagging
	if !hasFailedForNow(w.look) {
		verdict = c.applyRule(w)
	}
	n.replicas.isFailing.Store(verdict != replicas.Confirmed)
	if verdict == replicas.Confirmed {
		return nil
	}
	return &unconfirmed{address: n.address, count: count, asked: w.Asked, isInDoubt: verdict == replicas.InDoubt}
}

func (c *connection) applyRule(w openWait) replicas.Verdict {
	n := c.node
	listing := wire.ReadListing(w.look.Val())
	s := &n.replicas
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.predatesGivingUp() {
		return replicas.InDoubt
	}
	verdict, warning := s.rule.Judge(clock.Now(), w.Wait, listing, n.witness)
	if w.IsAtSingleAddress && warning.GaveUp != nil {
		s.addressChecks.Restart(clock.Now())
	}
	isUnheard := func(name replicas.Name) bool { return !replicas.IsHeardIn(listing, name) }
	if w.IsAtSingleAddress && slices.ContainsFunc(warning.GaveUp, isUnheard) {
		n.leaveFormerPrimary()
	}
	s.needsWait.Store(s.rule.MustConfirm())
	if warning.GaveUp != nil || warning.IsStalled || warning.HasNoWait || warning.IsSlow {
		// Log from a new goroutine, since a log handler may block.
		n.transport.tasks.Start(func() { n.warnOfReplicas(warning) })
	}
	return verdict
}

func (n *node) warnOfReplicas(warning replicas.Warning) {
	logger := n.transport.Logger
	for _, name := range warning.GaveUp {
		replica := net.JoinHostPort(name.IP, name.Port)
		if name == (replicas.Name{}) {
			replica = "one that left unseen, perhaps to be promoted"
		}
		logger.Warn("tenure: writes go on without a replica", "server", n.address, "replica", replica,
			"advice", "a failover to it can lose locks and commits, so check that replica")
	}
	if warning.IsStalled {
		logger.Warn("tenure: writes wait for replicas that do not answer", "server", n.address,
			"advice", "no lock is granted or renewed until one answers, a failover ends, or they are given up; "+
				"check the replicas and any sentinels")
	}
	if warning.HasNoWait {
		logger.Warn("tenure: the client cannot wait for the server's replicas", "server", n.address,
			"advice", "a failover can lose locks and commits; permit WAIT and INFO (+wait and +info in an ACL), "+
				"or accept that with WithReplicas(0) or replicas=0")
	}
	if warning.IsSlow {
		logger.Warn("tenure: each write waits for slow replicas", "server", n.address,
			"advice", "they keep taking over 20 ms; if a distant one is never promoted, set WithReplicas or "+
				"replicas=N to the number of the others")
	}
}

// unconfirmed is the error of a write that the primary has, and the counted replicas may lack.
type unconfirmed struct {
	address      string
	count, asked int
	// isInDoubt says that the server may have been replaced, so that a new connection would lead elsewhere.
	isInDoubt bool
	// isDenied says that the user lacks the permission for WAIT.
	isDenied bool
}

func (u *unconfirmed) Error() string {
	if u.isDenied {
		return u.address + " has replicas, but does not let this user wait for them (NOPERM); add +wait to the user's " +
			"ACL, or let a failover lose locks and commits with WithReplicas(0) or replicas=0"
	}
	return fmt.Sprintf("%s got too few acknowledgements from its replicas (%d of %d); a failover may be under way, so "+
		"try again; if this lasts, check the replicas and any sentinels, or set WithReplicas or replicas=N", u.address, u.count, u.asked)
}

// RedisError makes it a [redis.Error], since the server has answered.
func (*unconfirmed) RedisError() {}

// IsPermanent reports whether writes fail until somebody changes a setting.
func (u *unconfirmed) IsPermanent() bool { return u.isDenied }

// IsUnconfirmed reports whether a request has run at its primary, and has failed only for the counted replicas.
func IsUnconfirmed(err error) bool { return errors.As(err, new(*unconfirmed)) }

// Repeats limits how long one call is repeated while counted replicas do not confirm it. A replica that restarts is
// given up after 3 s. Even a call that does not wait for its lock is repeated for longer than that, so that the restart
// costs time, but fails no call.
type Repeats struct{ end clock.Instant }

// Pause reports whether to repeat a request for this key, which was sent at sent and has failed with err. If so, it has
// paused briefly.
func (r *Repeats) Pause(ctx context.Context, t *Transport, key string, sent clock.Instant, err error) bool {
	if err == nil || t == nil || wire.IsPermanent(err) {
		return false
	}
	// While the replicas fail, a request may also time out behind another one's WAIT, or lose its connection.
	primary := t.directory.primaryOf(key)
	isAffected := primary != nil && primary.replicas.isFailing.Load() && primary.mustConfirm() && !wire.IsRefusal(err)
	if !IsUnconfirmed(err) && !isAffected {
		return false
	}
	if r.end == 0 {
		r.end = sent.Add(replicas.RepeatFor)
	}
	pause := repeatPause
	if !IsUnconfirmed(err) {
		pause = reconnectPause
	}
	return clock.Until(r.end) > pause && t.pause(ctx, pause)
}

const (
	// repeatPause is short, since WAIT itself has usually waited.
	repeatPause = 5 * time.Millisecond
	// reconnectPause spares an address that closes each new connection at once.
	reconnectPause = 50 * time.Millisecond
)
