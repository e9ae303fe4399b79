package tenure

import (
	"fmt"
	"log/slog"
	"slices"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"
)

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
// Sentinel, or IsClusterMode for a cluster. The options for timeouts, retries, the protocol, caching
// and replicas are ignored.
//
// It returns [ErrInvalid] for several addresses without either, since those would be a quorum.
func Open(options redis.UniversalOptions, more ...ClientOption) (*Client, error) {
	options = forLocks(options)
	switch {
	case len(options.Addrs) == 0 || slices.Contains(options.Addrs, ""):
		return nil, fmt.Errorf("tenure: %w: an address is missing in Addrs", ErrInvalid)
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
		if usesSentinel(model) {
			return nil, fmt.Errorf("tenure: %w: a failover client hides its sentinels; call Open "+
				"with their Addrs and MasterName", ErrInvalid)
		}
		return Open(redis.UniversalOptions{
			Addrs:                        []string{given.Addr},
			DB:                           given.DB,
			Dialer:                       given.Dialer,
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

// usesSentinel knows such a client by the name that go-redis gives it in place of an address.
func usesSentinel(server redis.UniversalClient) bool {
	client, isSimple := server.(*redis.Client)
	return isSimple && client.Options().Addr == "FailoverClient"
}

// forLocks overrides the settings that a lock cannot leave to its user.
func forLocks(options redis.UniversalOptions) redis.UniversalOptions {
	// Each request has a time limit, and only tenure decides what to try again.
	options.ContextTimeoutEnabled = true
	options.DialTimeout = maxLimit
	options.ReadTimeout = maxLimit
	options.WriteTimeout = maxLimit
	options.DialerRetries = 1
	// A request that gets a connection at its last moment would only break it, and under load all would.
	options.PoolTimeout = maxLimit / 2
	// A replica knows nothing for sure.
	options.ReadOnly = false
	options.RouteByLatency = false
	options.RouteRandomly = false
	// So a new connection takes one round trip, and needs no further permission.
	options.Protocol = 2
	options.DisableIdentity = true
	options.MaintNotificationsConfig = &maintnotifications.Config{Mode: maintnotifications.ModeDisabled}
	options.ClientSideCache = nil
	options.ClientSideCacheConfig = nil
	return options
}
