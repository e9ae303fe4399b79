package connect

import (
	"reflect"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"
)

// Ignored lists the options of go-redis that never reach a link. It lists them by name, since they belong to several
// structs. The documentation of Open describes them for users.
var Ignored = []string{
	// Each request has a time limit, and only tenure decides what to try again.
	"DialTimeout", "ReadTimeout", "WriteTimeout", "ContextTimeoutEnabled", "MaxRetries", "MinRetryBackoff",
	"MaxRetryBackoff", "DialerRetries", "DialerRetryTimeout", "DialerRetryBackoff", "Limiter",
	// A link is one connection, and tenure fills its pipelines.
	"PoolSize", "MaxActiveConns", "PoolFIFO", "PoolTimeout", "MinIdleConns", "MaxIdleConns", "MaxConcurrentDials",
	"ConnMaxLifetimeReapInterval", "PipelinePoolSize", "PipelineMinIdleConns", "PipelineReadBufferSize",
	"PipelineWriteBufferSize", "AutoPipelineOptions",
	// Locks are at primaries, which tenure finds by itself.
	"ReadOnly", "RouteByLatency", "RouteByLatencyTolerance", "RouteRandomly", "MaxRedirects", "NodeAddress",
	"FailingTimeoutSeconds", "DisableRoutingPolicies", "ShardPicker", "ClusterStateReloadInterval", "CommandMetadata",
	// tenure sets these itself or leaves them unset, so that the login takes one round trip, needs no further
	// permission, and starts no cache.
	"Protocol", "UnstableResp3", "DisableIdentity", "DisableIndentity", "IdentitySuffix",
	"PushNotificationProcessor", "MaintNotificationsConfig", "ClientSideCache", "ClientSideCacheConfig",
	"ClientSideCacheTrackingMode", "ClientSideCacheable", "ClientSideCacheStrategy",
	"ClientSideCacheRefreshOnInvalidate", "ClientSideCacheCoalesceMisses", "ClientSideCacheInvalidationBatchWindow",
}

// Convert copies each option that is not ignored to the field of the same name, if T has one. from
// points to any of go-redis's structs of options.
func Convert[T any](from any) T {
	var to T
	source := reflect.ValueOf(from).Elem()
	target := reflect.ValueOf(&to).Elem()
	for _, field := range reflect.VisibleFields(source.Type()) {
		if !field.IsExported() || slices.Contains(Ignored, field.Name) {
			continue
		}
		if twin := target.FieldByName(field.Name); twin.IsValid() && twin.Type() == field.Type {
			twin.Set(source.FieldByIndex(field.Index))
		}
	}
	return to
}

// dialTimeout limits a dial, and is the default of go-redis. With less, the user's Dialer may never get to the second
// IP address of a host name. No request waits for that long.
const dialTimeout = 5 * time.Second

// forLink returns the user's options for one link, with our own values for those that a lock cannot leave to its user.
func forLink(given *redis.Options, timeout time.Duration) redis.Options {
	options := Convert[redis.Options](given)
	options.ContextTimeoutEnabled = true
	options.DialTimeout = dialTimeout
	options.ReadTimeout = timeout
	options.WriteTimeout = timeout
	options.MaxRetries = -1
	options.DialerRetries = 1
	// Use a pool size of 2, although a link has one connection. With a size of 1, go-redis would redial in the
	// background.
	options.PoolSize = 2
	// Turn off the separate pool that go-redis has for pipelines.
	options.PipelinePoolSize = -1
	options.Protocol = 2
	options.DisableIdentity = true
	options.MaintNotificationsConfig = NoMaintenanceNotifications()
	return options
}

// NoMaintenanceNotifications returns the settings that turn go-redis's maintenance notifications off. With them on,
// go-redis would look the address up in DNS, which blocks [redis.NewClient] for up to 2 s.
func NoMaintenanceNotifications() *maintnotifications.Config {
	return &maintnotifications.Config{Mode: maintnotifications.ModeDisabled}
}

// forSentinels returns the options with the sentinels' login and database 0, in place of the primary's.
func forSentinels(options redis.Options, given *redis.UniversalOptions) redis.Options {
	options.DB = 0
	options.Username = given.SentinelUsername
	options.Password = given.SentinelPassword
	options.CredentialsProvider = nil
	options.CredentialsProviderContext = nil
	options.StreamingCredentialsProvider = nil
	options.AuthEmptyPassword = given.SentinelAuthEmptyPassword
	return options
}

// The second IP address of a host name is tried within a dial.
const _ = uint64(dialTimeout - headStart - 1)
