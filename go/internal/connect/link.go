// Package connect makes single connections with go-redis: it dials, logs in, and explains a refusal.
package connect

import (
	"context"
	"errors"
	"net"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/panics"
	"example.com/tenure/internal/wire"
)

// ErrReconnected says that a link's one connection has ended. Failing with it keeps go-redis from replacing the
// connection unnoticed.
var ErrReconnected = errors.New("the connection was closed")

// Link is a go-redis client with a single connection, which it opens with its first command and never replaces. With a
// go-redis pool, tenure could neither drop idle connections, nor tell which server is behind each.
type Link struct {
	endpoint *endpoint
	server   *redis.Client
	// end cancels the context that tells the link's credentials provider of the close.
	end context.CancelFunc
	// meter counts and limits the bytes received. It may be nil.
	meter *Meter

	socket   linkSocket
	login    login
	prompter prompter
	// renewal sends the later tokens of the user's StreamingCredentialsProvider. It is nil without one.
	renewal *tokenRenewal
}

// NewLink returns a link to this address, which connects only with its first command.
func (c *Connector) NewLink(address string) *Link {
	lifetime, end := context.WithCancel(context.Background())
	endpoint := c.endpointAt(address)
	source := &credentialSource{endpoint: endpoint, lifetime: lifetime}
	l := &Link{endpoint: endpoint, end: end, login: login{endpoint: endpoint, credentials: source}}
	options := endpoint.options
	if options.Dialer == nil {
		options.Dialer = dialerWith(options.TLSConfig)
	}
	dial := options.Dialer
	options.Dialer = func(ctx context.Context, network, address string) (_ net.Conn, err error) {
		defer panics.Catch("the Dialer", &err)
		return dial(ctx, network, address)
	}
	provide := providerIn(&options)
	// go-redis also prefers a streaming provider to the other kinds.
	if options.StreamingCredentialsProvider != nil {
		tokens := &stream{provider: options.StreamingCredentialsProvider, lifetime: lifetime, credentials: source, socket: &l.socket}
		l.renewal = &tokenRenewal{endpoint: endpoint, credentials: source, stream: tokens}
		provide = tokens.provide
		options.StreamingCredentialsProvider = nil
	}
	if provide != nil {
		options.CredentialsProviderContext = func(ctx context.Context) (string, string, error) {
			return source.choose(ctx, provide)
		}
	}
	options.OnConnect = l.login.finish
	// Clear the name, or go-redis would send CLIENT SETNAME, which needs a permission. [login.finish] sets the name
	// instead.
	options.ClientName = ""
	l.server = redis.NewClient(&options)
	if endpoint.hooks != nil {
		l.server.AddHook(endpoint.hooks)
	}
	l.server.AddHook(linkHook{link: l})
	return l
}

// Close closes the connection, which also ends a command that waits for its reply. It may be called again.
func (l *Link) Close() {
	l.socket.prepareClose()
	l.end()
	// Ignore the error, since nothing more can be done if closing fails.
	_ = l.server.Close()
}

// HangUp closes the socket itself. That interrupts a subscription that is still logging in, which Close does not.
func (l *Link) HangUp() { l.socket.hangUp() }

// AwaitProvider waits until a closed link has unsubscribed from its streaming provider, which its user may close next.
// It gives up on a provider that blocks.
func (l *Link) AwaitProvider() {
	if l.renewal != nil {
		l.renewal.stream.awaitEnd()
	}
}

// Hello logs in at a server for locks, and returns its reply to HELLO. It refuses a sentinel. The reply is empty if the
// server lacks HELLO.
//
// The extra command, which may be nil, shares the round trip. It is left out, and gets no reply, once a server without
// HELLO has hung up on it, as a proxy may.
func (l *Link) Hello(ctx context.Context, extra *redis.Cmd) (*redis.Cmd, error) {
	hello := redis.NewCmd(ctx, "hello", "2")
	commands := []*redis.Cmd{hello}
	if extra != nil && !l.endpoint.hangsUpOnExtra.Load() {
		commands = append(commands, extra)
	}
	if err := l.RoundTrip(ctx, commands...); err != nil {
		if l.login.isWithoutHello.Load() && l.login.isComplete() {
			l.endpoint.hangsUpOnExtra.Store(true)
		}
		return nil, err
	}
	fields, err := hello.Result()
	switch {
	case wire.ReadGreeting(fields).IsSentinel:
		found := diagnosis{"holds no locks", "call Open with MasterName, and all sentinels in Addrs", correct}
		return nil, &Failure{address: l.endpoint.options.Addr, diagnosis: found, cause: errSentinel}
	case errors.As(err, new(*Failure)):
		return nil, err
	case wire.IsRefusal(err) && !lacksHello(err):
		return nil, l.login.explain(ctx, err)
	default:
		l.login.noteSuccess()
		return hello, nil
	}
}

var errSentinel = errors.New("it is a sentinel")

// Subscribe returns a subscription without channels. Close it before the link, or go-redis logs an error.
func (l *Link) Subscribe(ctx context.Context) *redis.PubSub {
	l.socket.isForMessages.Store(true)
	return l.server.Subscribe(ctx)
}

// RoundTrip sends the commands together, and waits for their replies. It fails unless each command gets a reply, which
// may be a refusal.
func (l *Link) RoundTrip(ctx context.Context, commands ...*redis.Cmd) error {
	l.socket.awaitsReply.Store(true)
	failure := l.process(ctx, commands)
	isAnswered := failure == nil || wire.IsRefusal(failure)
	l.socket.endRoundTrip(ctx, isAnswered)
	if !l.login.hasServed.Load() && (!isAnswered || !l.login.isComplete()) {
		return l.login.fail(ctx, failure)
	}
	if !isAnswered {
		return failure
	}
	if failure == nil {
		l.login.noteSuccess()
		return nil
	}
	for _, command := range commands {
		// Give the error to each command that has neither a value nor an error. go-redis can leave a pipeline's
		// commands so, if it reconnects and is refused.
		if command.Val() == nil && command.Err() == nil {
			command.SetErr(failure)
		}
		if isOfLogin(command.Err()) {
			command.SetErr(l.login.explain(ctx, command.Err()))
		}
	}
	return nil
}

// process sends the commands, as a pipeline if there are several, and returns the first error of any.
func (l *Link) process(ctx context.Context, commands []*redis.Cmd) error {
	if l.renewal != nil && l.login.hasServed.Load() {
		if err := l.renewal.sendIfDue(ctx, l.server); err != nil {
			for _, command := range commands {
				command.SetErr(err)
			}
			return err
		}
	}
	if len(commands) == 1 {
		return l.server.Process(ctx, commands[0])
	}
	l.prompter.beginPipeline(commands)
	defer l.prompter.endPipeline()
	pipeline := l.server.Pipeline()
	for _, command := range commands {
		// Process only queues the command here, so it has no error to check.
		_ = pipeline.Process(ctx, command)
	}
	_, err := pipeline.Exec(ctx)
	return err
}

// linkHook is the go-redis hook that passes a link's dials and commands to its parts.
type linkHook struct{ link *Link }

func (h linkHook) DialHook(next redis.DialHook) redis.DialHook {
	l := h.link
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := l.socket.dial(ctx, next, network, address)
		if err != nil {
			return conn, err
		}
		l.login.noteDial()
		if l.meter != nil {
			return l.prompter.wrap(meteredConn{Conn: conn, meter: l.meter}), nil
		}
		// A subscription has no pipelines, and a user's hook may rely on the type of the connection.
		if l.socket.isForMessages.Load() || l.endpoint.connector.HasHooks() {
			return conn, nil
		}
		return l.prompter.wrap(conn), nil
	}
}

func (h linkHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, command redis.Cmder) error { return h.link.login.process(ctx, next, command) }
}

func (linkHook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}
