package tenure

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

// Client serves any number of locks. It has connections of its own, so the program's commands delay
// no renewal. Goroutines may share it.
type Client struct {
	server  redis.UniversalClient
	logger  *slog.Logger
	waiters *waiters

	requests atomic.Uint64
	// isProven says that a script has found a primary, and the permissions that a lease needs.
	isProven atomic.Bool

	// closing ends all waits, and closed then ends all that runs in the background.
	closing, closed      context.Context
	beginClose, endClose context.CancelFunc
	close                func() error

	acquisitions sync.WaitGroup
	// releases counts those that the server has not answered yet.
	releases sync.WaitGroup
	tasks    sync.WaitGroup

	mu     sync.Mutex
	guards map[*Guard]struct{}
}

// A ClientOption changes a setting of a [Client].
type ClientOption func(*Client)

// WithLogger sets where the client logs losses and failed renewals. The default is [slog.Default].
func WithLogger(logger *slog.Logger) ClientOption {
	return func(c *Client) {
		if logger != nil {
			c.logger = logger
		}
	}
}

// Open creates a client, and sends nothing. Give one address for one primary, MasterName for
// Sentinel, or IsClusterMode for a cluster. Options that read from replicas are ignored.
//
// It returns [ErrInvalid] for several addresses without either, since those would be a quorum.
func Open(options redis.UniversalOptions, more ...ClientOption) (*Client, error) {
	options.ContextTimeoutEnabled = true
	options.ReadOnly = false
	options.RouteByLatency = false
	options.RouteRandomly = false
	switch {
	case len(options.Addrs) == 0:
		return nil, fmt.Errorf("tenure: %w: Addrs is empty", ErrInvalid)
	case options.MasterName != "":
		return newClient(redis.NewFailoverClient(options.Failover()), more), nil
	case options.IsClusterMode && options.DB != 0:
		return nil, fmt.Errorf("tenure: %w: a cluster has only database 0", ErrInvalid)
	case options.IsClusterMode:
		cluster := options.Cluster()
		cluster.DisableRoutingPolicies = true
		return newClient(redis.NewClusterClient(cluster), more), nil
	case len(options.Addrs) > 1:
		return nil, fmt.Errorf("tenure: %w: the Go client has no quorum (Redlock) of independent "+
			"servers; set IsClusterMode if Addrs are nodes of a cluster, or MasterName if they "+
			"are sentinels", ErrInvalid)
	default:
		return newClient(redis.NewClient(options.Simple()), more), nil
	}
}

// OpenLike is [Open] with the address, login and TLS settings of a go-redis client for one server or
// a cluster. It does not use that client's connections.
//
// It returns [ErrInvalid] for a [redis.Ring], and for a client of Sentinel, which hides its settings.
func OpenLike(model redis.UniversalClient, more ...ClientOption) (*Client, error) {
	switch model := model.(type) {
	case *redis.Client:
		given := model.Options()
		if given.Addr == "FailoverClient" {
			return nil, fmt.Errorf("tenure: %w: a failover client hides its sentinels; call Open "+
				"with their Addrs and MasterName", ErrInvalid)
		}
		return Open(redis.UniversalOptions{
			Addrs:                        []string{given.Addr},
			DB:                           given.DB,
			Dialer:                       given.Dialer,
			Protocol:                     given.Protocol,
			Username:                     given.Username,
			Password:                     given.Password,
			CredentialsProvider:          given.CredentialsProvider,
			CredentialsProviderContext:   given.CredentialsProviderContext,
			StreamingCredentialsProvider: given.StreamingCredentialsProvider,
			TLSConfig:                    given.TLSConfig,
		}, more...)
	case *redis.ClusterClient:
		given := model.Options()
		if given.ClusterSlots != nil {
			return nil, fmt.Errorf("tenure: %w: this client divides the slots by itself; call Open "+
				"with the address of a real cluster or of sentinels", ErrInvalid)
		}
		return Open(redis.UniversalOptions{
			Addrs:                        given.Addrs,
			IsClusterMode:                true,
			Dialer:                       given.Dialer,
			Protocol:                     given.Protocol,
			Username:                     given.Username,
			Password:                     given.Password,
			CredentialsProvider:          given.CredentialsProvider,
			CredentialsProviderContext:   given.CredentialsProviderContext,
			StreamingCredentialsProvider: given.StreamingCredentialsProvider,
			TLSConfig:                    given.TLSConfig,
		}, more...)
	case *redis.Ring:
		return nil, fmt.Errorf("tenure: %w: a Ring moves keys to another shard when one seems down, "+
			"so two clients could hold one lock; use one of its servers, or a cluster", ErrInvalid)
	default:
		return nil, fmt.Errorf("tenure: %w: cannot copy the settings of a %T; call Open", ErrInvalid, model)
	}
}

func newClient(server redis.UniversalClient, options []ClientOption) *Client {
	c := &Client{server: server, logger: slog.Default(), guards: map[*Guard]struct{}{}}
	for _, option := range options {
		option(c)
	}
	c.closing, c.beginClose = context.WithCancel(context.Background())
	c.closed, c.endClose = context.WithCancel(context.Background())
	c.close = sync.OnceValue(c.closeOnce)
	c.waiters = newWaiters(c)
	c.tasks.Go(c.watchForSuspend)
	return c
}

// Close ends all waits, releases all locks that are still held, and disconnects. Other clients may
// have those locks at once, so stop the work under them first.
//
// It returns [ErrUnavailable] if releases stay unanswered for 2 s. Their keys end with their TTL.
func (c *Client) Close() error { return c.close() }

func (c *Client) closeOnce() error {
	c.mu.Lock()
	c.beginClose()
	c.mu.Unlock()
	// First, or a release would hand its lock to a waiter of this very client.
	c.acquisitions.Wait()
	for _, guard := range c.held() {
		guard.abandon("the client was closed")
	}

	answered := make(chan struct{})
	c.tasks.Go(func() {
		c.releases.Wait()
		close(answered)
	})
	var err error
	select {
	case <-answered:
	case <-time.After(maxLimit):
		err = fmt.Errorf("tenure: closing: %w: some releases were not answered, so their keys "+
			"stay until their TTL ends", ErrUnavailable)
	}

	c.mu.Lock()
	c.endClose()
	c.mu.Unlock()
	// This also ends the requests that still wait for a reply. Its own error changes nothing.
	_ = c.server.Close()
	c.tasks.Wait()
	return err
}

// beginAcquisition counts an acquisition, unless the client is closing.
func (c *Client) beginAcquisition() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closing.Err() != nil {
		return false
	}
	c.acquisitions.Add(1)
	return true
}

// background runs a task that Close waits for. It reports false if the client is closed.
func (c *Client) background(task func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed.Err() != nil {
		return false
	}
	c.tasks.Go(task)
	return true
}

// sleep reports false if the client is closed before the time is over.
func (c *Client) sleep(span time.Duration) bool {
	select {
	case <-c.closed.Done():
		return false
	case <-time.After(span):
		return true
	}
}

func (c *Client) remember(guard *Guard) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.guards[guard] = struct{}{}
}

func (c *Client) forget(guard *Guard) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.guards, guard)
}

func (c *Client) held() []*Guard {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Keys(c.guards))
}

// watchForSuspend sets the timers of all leases anew after the machine was suspended, since Go's
// timers have stood still meanwhile.
func (c *Client) watchForSuspend() {
	began, beganByLease := time.Now(), now()
	var known time.Duration
	for c.sleep(suspendCheck) {
		suspended := time.Duration(now()-beganByLease) - time.Since(began)
		if (suspended - known).Abs() < minSuspend {
			continue
		}
		known = suspended
		for _, guard := range c.held() {
			guard.onTimer()
		}
	}
}

const (
	suspendCheck = 250 * time.Millisecond
	// minSuspend is far less than the margin of a lease, and more than two readings differ by.
	minSuspend = 10 * time.Millisecond
)
