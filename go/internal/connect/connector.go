package connect

import (
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

// Settings say how to connect. They are the same for all servers of a client.
type Settings struct {
	// Options are the user's go-redis options. Their address is not used.
	Options redis.Options
	// NewClient, if set, is the function by which a cluster's client gives each node its own options.
	NewClient func(*redis.Options) *redis.Client
	Hooks     []func(*redis.Client)
	Logger    *slog.Logger
	// Timeout limits each read and write whose context has no earlier deadline.
	Timeout time.Duration
}

// Connector makes the links to servers that share a login.
type Connector struct {
	settings       Settings
	isForSentinels bool
	// hasWorked says that a server has accepted these settings.
	hasWorked   atomic.Bool
	wasDeferred atomic.Bool
	// hasWarned says that the current series of login failures was logged.
	hasWarned atomic.Bool

	mu        sync.Mutex
	endpoints map[string]func() *endpoint
}

// endpoint is what the links to one address have in common.
type endpoint struct {
	connector *Connector
	options   redis.Options
	// hooks runs the user's go-redis hooks. It is nil if the user has none.
	hooks *sharedHooks
	// lastLogin has the last credentials from the provider that the server has accepted, and not refused since.
	lastLogin atomic.Pointer[credentials]
	// hasAnswered says that the server has replied to the first command of some link, if only with an error.
	hasAnswered atomic.Bool
	// hangsUpOnExtra says that [Link.Hello] must send no further command with HELLO.
	hangsUpOnExtra atomic.Bool
}

// NewConnector returns a connector for primaries and the nodes of a cluster.
func NewConnector(settings Settings) *Connector {
	return &Connector{settings: settings, endpoints: map[string]func() *endpoint{}}
}

// NewSentinelConnector returns a connector that has the sentinels' own login from the given options.
func NewSentinelConnector(settings Settings, given *redis.UniversalOptions) *Connector {
	settings.Options = forSentinels(settings.Options, given)
	connector := NewConnector(settings)
	connector.isForSentinels = true
	return connector
}

// WasDeferred reports whether a connection was ever put off for a temporary reason: the server could admit none for
// now, or the credentials provider was slow. Such a delay is no sign of a wrong address.
func (c *Connector) WasDeferred() bool { return c.wasDeferred.Load() }

// HasHooks reports whether the user's hooks see the commands.
func (c *Connector) HasHooks() bool { return len(c.settings.Hooks) > 0 }

// endpointAt returns the endpoint of an address, which it creates on demand. Creating it calls the user's NewClient and
// hook functions, so that happens once for each address, and outside the mutex.
func (c *Connector) endpointAt(address string) *endpoint {
	c.mu.Lock()
	get := c.endpoints[address]
	if get == nil {
		get = sync.OnceValue(func() *endpoint { return c.newEndpoint(address) })
		c.endpoints[address] = get
	}
	c.mu.Unlock()
	return get()
}

func (c *Connector) newEndpoint(address string) *endpoint {
	options := c.settings.Options
	options.Addr = address
	options = forLink(&options, c.settings.Timeout)
	if c.settings.NewClient != nil {
		// Call the user's NewClient only to get this node's options. Discard the client that it returns, which may
		// retry commands or have a pool.
		model := c.settings.NewClient(&options)
		options = forLink(model.Options(), c.settings.Timeout)
		_ = model.Close()
	}
	if options.Network == "" {
		options.Network = "tcp"
		if strings.HasPrefix(options.Addr, "/") {
			options.Network = "unix"
		}
	}
	e := &endpoint{connector: c, options: options}
	if len(c.settings.Hooks) > 0 {
		e.hooks = newSharedHooks(options, c.settings.Hooks)
	}
	return e
}

// warn logs only the first of a series of login failures. Waiting calls retry after such a failure and do not return
// it, so the log may be its only sign.
func (c *Connector) warn(failure *Failure) {
	if !c.hasWarned.Swap(true) {
		// Log from a new goroutine: a log handler may block, and a renewal may be waiting for this login.
		go c.settings.Logger.Warn("tenure: a login failed, and is retried", "error", failure)
	}
}

// rearmWarning ends a series of login failures, so that the next failure is logged.
func (c *Connector) rearmWarning() { c.hasWarned.Store(false) }
