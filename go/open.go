package tenure

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/connect"
)

// Open creates a client, and sends nothing. Give one address for one primary, MasterName for
// Sentinel, or IsClusterMode for a cluster.
//
// It returns [ErrInvalid] for several addresses without either, since those would be a quorum.
//
// # Options
//
// The client has connections of its own, so only these options have an effect:
//
//   - The addresses, Network, DB, Dialer, TLSConfig and OnConnect.
//   - Users and passwords, also for sentinels, and the three credentials providers. As in go-redis, a
//     user without a password is not sent.
//   - ClientName, which needs no permission, ReadBufferSize, WriteBufferSize, ConnMaxIdleTime,
//     ConnMaxLifetime with its jitter, and OTelRecorder.
//   - MaxActiveConns and PoolSize, which limit the connections that carry requests to a primary;
//     waiters have one more, and [Data] as many again, up to 32.
//     With fewer than three, or four in a cluster, acquisitions can delay
//     releases or renewals. [OpenLike] and [OpenURL] ignore both, since they describe your own pool.
//
// It ignores the other options for pools and pipelines. It ignores timeouts, retries and Limiter, since
// the TTL sets each request's timeout, and the client decides what to retry. It finds the primaries
// itself, and so ignores ReadOnly, routing, redirects and the reloading of slots. It uses RESP2, without
// push notifications or client-side caching.
//
// If a name has several addresses, the client tries the next one after 250 ms. A Dialer chooses by
// itself, and so does the dialer that [OpenLike] copies from a single server's client.
// redisotel.InstrumentMetrics in [WithHooks] measures commands, but shows an empty pool.
//
// # Failed logins
//
// The error matches [ErrUnavailable], and names the server, the cause and the option to correct.
// A call that waits for the lock:
//
//   - Ends after a missing or wrong password, a missing permission or database, protected mode, or TLS
//     on only one side. With a Dialer, that last cause can look like an outage.
//   - Ends after a refused certificate, unless these options have worked before. Then it goes on, with
//     one warning in the log.
//   - Goes on with one warning if a credentials provider fails, its token is refused, or the client does
//     not know the refusal.
//   - Goes on if the server has too many clients or is loading, or if a cloud's login service is
//     unavailable or throttled.
//
// Each new connection calls the credentials provider. If that takes over 20 ms, the connection uses the
// last login that worked, and waits for the provider only if the server refuses that login. A
// StreamingCredentialsProvider is always awaited. A slow first token ends no wait.
func Open(options redis.UniversalOptions, more ...ClientOption) (*Client, error) {
	c := &Client{settings: newSettings(options)}
	for _, option := range more {
		option(c)
	}
	if err := c.checkSettings(options); err != nil {
		return nil, fmt.Errorf("tenure: %w: %w", ErrInvalid, err)
	}
	c.start(options)
	return c, nil
}

// checkSettings quotes no address, since a bad one may contain a password.
func (c *Client) checkSettings(options redis.UniversalOptions) error {
	switch {
	case len(options.Addrs) == 0 || slices.Contains(options.Addrs, ""):
		return errors.New("an address is missing in Addrs")
	case options.DB < 0:
		return errors.New("the number of the database is negative")
	case strings.ContainsFunc(options.ClientName, func(letter rune) bool { return letter < '!' || letter > '~' }):
		return errors.New("a server takes only ASCII letters, digits and punctuation in ClientName")
	case c.replicas < 0:
		return errors.New("the number of replicas is negative")
	case c.isCluster && options.DB != 0:
		return errors.New("a cluster has only database 0")
	case len(options.Addrs) > 1 && !c.isCluster && options.MasterName == "":
		return errors.New("the Go client has no quorum (Redlock) of independent servers; set " +
			"IsClusterMode if Addrs are nodes of a cluster, or MasterName if they are sentinels")
	}
	for _, address := range options.Addrs {
		_, _, err := net.SplitHostPort(address)
		isURL := strings.Contains(address, "://") || strings.ContainsAny(address[1:], "@,?")
		// A Dialer may have names of its own, and a path is a Unix socket.
		isSocket := address[0] == '/' || c.options.Network == "unix"
		if !isSocket && (isURL || err != nil && options.Dialer == nil) {
			return errors.New("each address in Addrs must be HOST:PORT; for a URL, call OpenURL")
		}
	}
	return nil
}

// OpenURL is [Open] for one primary at redis://USER:PASSWORD@HOST:PORT/DATABASE, at rediss:// for TLS,
// or at unix:///PATH. Only the host is required. The parameters replicas=N and batch=no stand for
// [WithReplicas] and [WithoutBatches]. Those of [redis.ParseURL] count as options do in [OpenLike].
//
// It returns [ErrInvalid] for any other scheme or parameter. No error quotes the URL.
func OpenURL(address string, more ...ClientOption) (*Client, error) {
	malformed := fmt.Errorf("tenure: %w: the URL must be redis://USER:PASSWORD@HOST:PORT/DATABASE, rediss:// or "+
		"unix:///PATH, with the password percent-encoded; for a cluster or sentinels, call Open", ErrInvalid)
	parsed, err := url.Parse(address)
	if err != nil || strings.Contains(parsed.Host, ",") || parsed.Fragment != "" {
		return nil, malformed
	}
	// go-redis would connect to localhost for a missing host, and drop the host before a socket's path.
	if isSocket := parsed.Scheme == "unix"; isSocket != (parsed.Hostname() == "") {
		return nil, malformed
	}
	parameters, err := url.ParseQuery(parsed.RawQuery)
	if err != nil {
		return nil, malformed
	}
	parsed.RawQuery = ""
	if _, err := redis.ParseURL(parsed.String()); err != nil {
		return nil, malformed
	}

	options := takeOwnParameters(parameters)
	parsed.RawQuery = parameters.Encode()
	given, err := redis.ParseURL(parsed.String())
	if err != nil {
		// Ignoring one, such as a prefix of the keys, could give a lock two holders. The error of go-redis
		// may quote a part of the password.
		return nil, fmt.Errorf("tenure: %w: the URL has an unknown parameter or a bad value; it may have replicas=N, "+
			"batch=no, and what redis.ParseURL of go-redis %s accepts", ErrInvalid, redis.Version())
	}
	return openServer(given, append(options, more...))
}

// takeOwnParameters removes those that go-redis does not know, if their values are valid.
func takeOwnParameters(parameters url.Values) (options []ClientOption) {
	if count, err := strconv.Atoi(strings.Join(parameters["replicas"], ",")); err == nil {
		options = append(options, WithReplicas(count))
		parameters.Del("replicas")
	}
	if slices.Equal(parameters["batch"], []string{"no"}) {
		options = append(options, WithoutBatches())
		parameters.Del("batch")
	}
	return options
}

// OpenLike is [Open] with the options of a go-redis client for one server or a cluster. It also obeys
// Network, and takes the options of each node from the client that a cluster's NewClient returns. It uses
// neither the model's connections nor its hooks, so the size of that pool and its Limiter have no effect.
//
// It returns [ErrInvalid] for a [redis.Ring], for ClusterSlots, and for a client of Sentinel, which hides its settings.
func OpenLike(model redis.UniversalClient, more ...ClientOption) (*Client, error) {
	switch model := model.(type) {
	case *redis.Client:
		given := model.Options()
		// go-redis gives such a client this name in place of an address.
		if given.Addr == "FailoverClient" {
			return nil, fmt.Errorf("tenure: %w: a failover client hides its sentinels; call Open "+
				"with their Addrs and MasterName", ErrInvalid)
		}
		return openServer(given, more)
	case *redis.ClusterClient:
		given := model.Options()
		if given.ClusterSlots != nil {
			return nil, fmt.Errorf("tenure: %w: this client divides the slots by itself; call Open "+
				"with the address of a real cluster or of sentinels", ErrInvalid)
		}
		return openNodes(given, more)
	case *redis.Ring:
		return nil, fmt.Errorf("tenure: %w: a Ring moves keys to another shard when one seems down, "+
			"so two clients could hold one lock; use one of its servers, or a cluster", ErrInvalid)
	default:
		return nil, fmt.Errorf("tenure: %w: cannot copy the settings of a %T; call Open", ErrInvalid, model)
	}
}

func openServer(given *redis.Options, more []ClientOption) (*Client, error) {
	options := connect.Convert[redis.UniversalOptions](given)
	options.Addrs = []string{given.Addr}
	withNetwork := func(c *Client) { c.options.Network = given.Network }
	return Open(options, append([]ClientOption{withNetwork}, more...)...)
}

func openNodes(given *redis.ClusterOptions, more []ClientOption) (*Client, error) {
	options := connect.Convert[redis.UniversalOptions](given)
	options.IsClusterMode = true
	// go-redis puts its own constructor in place of nil, and that would bring its dialer.
	if reflect.ValueOf(given.NewClient).Pointer() == reflect.ValueOf(redis.NewClient).Pointer() {
		return Open(options, more...)
	}
	withNodeClients := func(c *Client) { c.newNodeClient = given.NewClient }
	return Open(options, append([]ClientOption{withNodeClients}, more...)...)
}
