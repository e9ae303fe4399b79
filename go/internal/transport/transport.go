// Package transport takes requests to the primary of their key, and brings back answers and messages.
package transport

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"example.com/tenure/internal/connect"
	"example.com/tenure/internal/task"
	"example.com/tenure/internal/wire"
)

// Config does not change after [New].
type Config struct {
	// Addrs are one primary, nodes of a cluster, or with MasterName sentinels.
	Addrs      []string
	MasterName string
	IsCluster  bool
	// Connector makes the links to primaries and cluster nodes, and SentinelConnector those to sentinels.
	Connector, SentinelConnector *connect.Connector
	Logger                       *slog.Logger
	AvoidsBatches                bool
	Replicas                     int
	// MaxConnections is for all lanes of a primary.
	MaxConnections int

	// Channel is where the scripts publish their messages for Subscriber.
	Channel    string
	Subscriber Subscriber
	// OnNewPrimary says that some keys have another primary. It must not block, or call the transport.
	OnNewPrimary func()
	// IsInUse reports whether the client holds a lease or waits for one, and so must follow a failover.
	IsInUse func() bool
	// IsVoter is set for a server of a quorum, whose results have its run ID.
	IsVoter bool
}

// Transport has the connections of one client.
type Transport struct {
	Config
	directory *directory

	requests, answers atomic.Uint64
	isReached         atomic.Bool

	// closing ends all attempts, and closed then ends all that runs in the background.
	closing, closed      context.Context
	beginClose, endClose context.CancelFunc
	tasks                task.Group
}

// New connects to nothing before the first request.
func New(config Config) *Transport {
	t := &Transport{Config: config}
	t.closing, t.beginClose = context.WithCancel(context.Background())
	t.closed, t.endClose = context.WithCancel(context.Background())
	t.directory = newDirectory(t)
	return t
}

// Session takes the requests of one lock token, from its first attempt to its release.
type Session interface {
	Do(ctx context.Context, body wire.Request, limit time.Duration) (Result, error)
	Release(ctx context.Context, body wire.Release, done func(Result, error))
}

// NewSession takes the lock's longest TTL. A primary needs neither that nor a state for each token.
func (t *Transport) NewSession(time.Duration) Session { return t }

// Answers counts the requests that were answered, so it shows whether the servers make progress.
func (t *Transport) Answers() uint64 { return t.answers.Load() }

// WasReached reports whether a server has ever shown that the address is right.
func (t *Transport) WasReached() bool { return t.isReached.Load() || t.Connector.WasDeferred() }

// Refresh asks the sentinels or the nodes for the primaries, in the background.
func (t *Transport) Refresh() { t.directory.refresh() }

// PrimaryOf returns an address, or nothing if no primary is known for the key.
func (t *Transport) PrimaryOf(key string) string {
	if primary := t.directory.primaryOf(key); primary != nil {
		return primary.address
	}
	return ""
}

// PrimariesInUse counts the servers to which requests have gone, and which have not been replaced.
func (t *Transport) PrimariesInUse() int {
	t.directory.mu.Lock()
	defer t.directory.mu.Unlock()
	return len(t.directory.nodes)
}

// EndAttempts fails all attempts from now on with [ErrLeft]. Renewals and releases go on.
func (t *Transport) EndAttempts() { t.beginClose() }

// Close disconnects, fails all requests, and waits for the transport's goroutines.
func (t *Transport) Close() {
	t.endClose()
	t.directory.failParked()
	t.tasks.ShutAndWait()
}

// sleep ends early with Close.
func (t *Transport) sleep(span time.Duration) {
	select {
	case <-t.closed.Done():
	case <-time.After(span):
	}
}

// offer wakes the receiver of a channel with room for one value.
func offer[T any](channel chan T, value T) {
	select {
	case channel <- value:
	default:
	}
}

// RequestLimit leaves time for further renewals after one that is not answered.
func RequestLimit(ttl time.Duration) time.Duration {
	return min(max(ttl/4, 50*time.Millisecond), MaxLimit)
}

const (
	// MaxLimit is more than any healthy server takes for a script.
	MaxLimit = 2 * time.Second
	// The pause before a failed release is repeated doubles from MinReleasePause to MaxReleasePause.
	MinReleasePause = 20 * time.Millisecond
	MaxReleasePause = time.Second
	// LatestArrival is the longest that a command may sit in a dead connection or a stopped server.
	LatestArrival = time.Minute
)
