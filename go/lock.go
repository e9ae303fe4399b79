package tenure

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"example.com/tenure/internal/eviction"
	"example.com/tenure/internal/replicas"
	"example.com/tenure/internal/wire"
)

// Options are the settings of a lock. The zero value has the defaults.
type Options struct {
	// TTL is how long others wait if the holder crashes: 10 s by default, and from 100 ms to ten
	// years. It does not limit the hold, unless ManualRenewal is set.
	TTL time.Duration
	// MinHold keeps the lock for this long after it was acquired, even if it is released earlier.
	// So a host whose clock is late by less than this does not run a short job again. On a quorum, it must
	// be at most MaxTTL.
	MinHold time.Duration
	// MaxHold ends the lease after this time, for work that may hang. Without a release, the key
	// then stays for up to the TTL, so that the work has time to stop.
	MaxHold time.Duration
	// Label is what others see as the holder, in at most 64 bytes. The default is host/pid.
	// On a quorum, give each client a different one, since clients recognize their rivals by it.
	Label string
	// ConfirmHandOver lets a waiter ask the server once more before it gets the lock, which costs a round
	// trip. In return, a process that freezes while it waits blocks the lock for a second, not for a TTL.
	ConfirmHandOver bool
	// OtherLibraries says that clients of another library, such as redsync, poll for this lock. A busy
	// queue then leaves the lock free for them after 100 ms, and at least every 2 s, which costs
	// throughput. Otherwise they may wait 20 s for a turn. Give all clients of a lock the same value.
	// A quorum has no queue, and ignores this and ConfirmHandOver.
	OtherLibraries bool
	// Class is the label under which [Metrics] count this lock, "default" by default. Name a kind of lock,
	// such as "stock", and never its key: each class stays in memory and adds time series.
	Class string
	// ManualRenewal makes a fixed lease, as of a plain SET NX PX: it ends after the TTL, unless
	// [Guard.Extend] prolongs it.
	ManualRenewal bool
	// MaxTTL matters only on a quorum. It is the longest TTL, extension or MinHold with which any client takes this lock:
	// 30 s by default, or the TTL if that is longer. A server that may have lost its data has no vote for so long.
	MaxTTL time.Duration
}

// Lock is a key with its settings. It holds nothing, so goroutines may share it; each acquisition
// returns a [Guard] of its own.
type Lock struct {
	client            *Client
	key, fence, queue string
	options           Options
	// share has the permits and the limit of a reader or a semaphore. It is zero for the exclusive lock.
	share share
	// isCandidate marks the holder as a leader.
	isCandidate bool
	// meter counts the lock's events for [Metrics]. It is nil if the lock is not counted.
	meter *meter
}

// Lock returns the lock at this key, which is used exactly as given. If the key or an option is
// bad, each acquisition returns [ErrInvalid] and sends nothing.
func (c *Client) Lock(key string, options Options) *Lock {
	lock := c.uncountedLock(key, options)
	lock.meter = c.metrics.meterOf(options.Class)
	return lock
}

func (c *Client) uncountedLock(key string, options Options) *Lock {
	if options.TTL == 0 {
		options.TTL = defaultTTL
	}
	if options.MaxTTL == 0 {
		options.MaxTTL = max(defaultMaxTTL, options.TTL)
	}
	if options.Label == "" {
		options.Label = defaultLabel()
	}
	return &Lock{
		client:  c,
		key:     key,
		fence:   wire.FenceKey(key),
		queue:   wire.QueueKey(key),
		options: options,
	}
}

// Acquire waits for the lock, in the order of arrival. The context limits the wait, and not the lease.
//
// If the context ends first, the error matches the context's error, and [ErrBusy] or
// [ErrUnavailable]. The wait outlasts an outage of the server, unless it has no deadline and this
// client has never reached the server. After any error, the attempt is undone.
//
// While many callers time out, the queue favours those with time left. On a quorum, the waiters of
// different clients have no order.
func (l *Lock) Acquire(ctx context.Context) (*Guard, error) { return l.acquire(ctx, true) }

// TryAcquire makes one attempt. It returns [ErrBusy] if another client holds the lock or waits for it.
func (l *Lock) TryAcquire(ctx context.Context) (*Guard, error) { return l.acquire(ctx, false) }

// Candidate returns this lock for an election. It behaves the same, but `tenure dashboard` knows its
// holder as a leader, whose long term raises no alert. Readers and permit holders are never leaders.
//
// Set [Options].Label to the value that others should see, such as an address. They read it as Holder from
// [Lock.Inspect].
func (l *Lock) Candidate() *Lock {
	changed := *l
	changed.isCandidate = true
	return &changed
}

// Logger returns the logger of the lock's client, for adapters whose callers drop errors.
func (l *Lock) Logger() *slog.Logger { return l.client.givenLogger }

// log logs a message with the lock's key and further fields.
func (l *Lock) log(ctx context.Context, level slog.Level, message string, fields ...any) {
	l.client.logger.Log(ctx, level, message, append([]any{"key", l.key}, fields...)...)
}

func (l *Lock) keys() wire.Keys {
	return wire.Keys{Lock: l.key, Fence: l.fence, Queue: l.queue, IsShare: l.isShare()}
}

// newToken returns a new lock token with this lock's label, and its permits or its mark as a candidate.
func (l *Lock) newToken() string {
	if l.isShare() {
		return wire.NewShareToken(l.options.Label, l.share.permits, l.share.limit)
	}
	if l.isCandidate {
		return wire.NewCandidateToken(l.options.Label)
	}
	return wire.NewToken(l.options.Label)
}

// check returns what is wrong with the key or the options.
func (l *Lock) check() error {
	options := l.options
	switch {
	case l.key == "":
		return errors.New("the key is empty")
	case len(l.key) > maxKeyBytes:
		return fmt.Errorf("the key has %d bytes; the maximum is %d", len(l.key), maxKeyBytes)
	case wire.IsReserved(l.key):
		return errors.New("tenure keeps its own data at such keys; use another one")
	case l.client.isCluster && !wire.HasHashTag(l.key) && strings.Contains(l.key, "}"):
		return errors.New("in a cluster, a key with a } needs a hash tag, as in {order:7}:lock")
	case options.MinHold < 0 || options.MinHold > maxSpan:
		return fmt.Errorf("MinHold is %v; it must be from zero to ten years", options.MinHold)
	case options.MaxHold < 0 || options.MaxHold > maxSpan:
		return fmt.Errorf("MaxHold is %v; it must be from zero to ten years", options.MaxHold)
	case options.MaxHold > 0 && options.MinHold > options.MaxHold:
		return fmt.Errorf("MinHold is %v; it must be at most MaxHold", options.MinHold)
	case options.MaxTTL < options.TTL || options.MaxTTL > max(maxSpan, options.TTL):
		return fmt.Errorf("MaxTTL is %v; it must be from the TTL to ten years", options.MaxTTL)
	case options.MinHold > options.MaxTTL && l.client.isQuorum():
		return fmt.Errorf("MinHold is %v; on a quorum it must be at most MaxTTL, which is %v, so raise that in all clients",
			options.MinHold, options.MaxTTL)
	case l.isShare() && l.client.isQuorum():
		return errors.New("a quorum has no readers and no permits; use the exclusive lock, or one primary")
	case len(options.Label) > wire.MaxLabelBytes:
		return fmt.Errorf("the label has %d bytes; the maximum is %d", len(options.Label), wire.MaxLabelBytes)
	}
	if err := checkClass(options.Class); err != nil {
		return err
	}
	if l.isShare() {
		if err := l.share.check(options); err != nil {
			return err
		}
	}
	return checkTTL(options.TTL)
}

// checkClass refuses a class that is not valid UTF-8. With such a label, an exporter would fail all its metrics.
func checkClass(class string) error {
	if !utf8.ValidString(class) {
		return fmt.Errorf("the class is %.64q; it must be valid UTF-8", class)
	}
	return nil
}

func checkTTL(ttl time.Duration) error {
	if ttl < minTTL || ttl > maxSpan {
		return fmt.Errorf("the TTL is %v; it must be from %v to ten years", ttl, minTTL)
	}
	return nil
}

var defaultLabel = sync.OnceValue(func() string {
	// Ignore the error: without a host name, the label has only the process ID.
	host, _ := os.Hostname()
	pid := fmt.Sprintf("/%d", os.Getpid())
	return host[:min(len(host), wire.MaxLabelBytes-len(pid))] + pid
})

const (
	defaultTTL    = 10 * time.Second
	defaultMaxTTL = 30 * time.Second
	// minTTL is the shortest TTL allowed. It has room for three renewals.
	minTTL = 100 * time.Millisecond
	// maxSpan is the longest TTL, MinHold or MaxHold: ten years. It keeps every sum of times far from overflowing a
	// Duration.
	maxSpan = 3650 * 24 * time.Hour

	maxKeyBytes = 64 * 1024
)

const (
	// A holder with a default TTL notices that its key was evicted while new locks are still refused.
	_ = uint64(eviction.RiseLasts - max(defaultTTL, defaultMaxTTL) - 1)
	// A lease with the default TTL, which is renewed after a third of it, survives the wait for a dead replica.
	_ = uint64(defaultTTL*2/3 - replicas.RepeatFor - 1)
)
