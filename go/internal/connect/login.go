package connect

import (
	"context"
	"errors"
	"net"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/panics"
	"example.com/tenure/internal/wire"
)

// The stages of a login, in their order.
const (
	dialing int32 = iota
	gettingCredentials
	loggingIn
	inOnConnect
	settingName
	loggedIn
)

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
		if l.isWithoutHello.Load() && l.stage.Load() == loggedIn {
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
		return nil, l.explain(ctx, err)
	default:
		l.noteSuccess()
		return hello, nil
	}
}

var errSentinel = errors.New("it is a sentinel")

// lacksHello reports whether a refusal means only that HELLO is unavailable, so that the connection is usable without
// it. Any other refusal must fail the connection: the next command would be refused too, or the server's role would go
// unchecked.
func lacksHello(err error) bool {
	return says(err, "noproto", "noperm", "unknown command", "unknown protocol", "unsupported", "not support")
}

// says reports whether the error text contains one of these lower-case parts. It ignores case, and the arguments that
// the error quotes.
func says(err error, parts ...string) bool {
	errorText := strings.ToLower(withoutArguments(err.Error()))
	for _, part := range parts {
		if strings.Contains(errorText, part) {
			return true
		}
	}
	return false
}

// withoutArguments shortens the reply to an unknown command, which may quote a password.
func withoutArguments(errorText string) string {
	errorText, _, _ = strings.Cut(errorText, ", with args")
	return errorText
}

// finishLogin is the link's OnConnect, which go-redis calls after it has sent the password and selected the database.
// It runs the user's OnConnect, sets the client's name, and refuses a reconnection.
func (l *Link) finishLogin(ctx context.Context, conn *redis.Conn) (err error) {
	defer panics.Catch("OnConnect", &err)
	if l.stage.Load() >= inOnConnect {
		return ErrReconnected
	}
	l.stage.Store(inOnConnect)
	given := &l.endpoint.options
	if given.OnConnect != nil {
		if err := given.OnConnect(ctx, conn); err != nil {
			return err
		}
	}
	l.stage.Store(settingName)
	if given.ClientName != "" {
		if err := setName(ctx, conn, given.ClientName); err != nil {
			return err
		}
	}
	l.stage.Store(loggedIn)
	return nil
}

// setName names the connection. It prefers HELLO, which needs no permission, and ignores a refusal, since locks also
// work without a name.
func setName(ctx context.Context, conn *redis.Conn, name string) error {
	err := conn.Process(ctx, redis.NewCmd(ctx, "hello", "2", "setname", name))
	if wire.IsRefusal(err) {
		err = conn.ClientSetName(ctx, name).Err()
	}
	if wire.IsRefusal(err) {
		return nil
	}
	return err
}

// watchProvider sets wasDeferred if the credentials provider is slow before the first successful login. A waiting call
// then keeps retrying, and does not take the delay for a wrong address.
func (l *Link) watchProvider() {
	if !hasProvider(&l.endpoint.options) || l.connector.hasWorked.Load() {
		return
	}
	time.AfterFunc(SlowProvider, func() {
		if l.stage.Load() == gettingCredentials && !l.hasFailed.Load() {
			l.connector.wasDeferred.Store(true)
		}
	})
}

// SlowProvider is the time after which a credentials provider counts as slow. It is less than the time limit of any
// attempt.
const SlowProvider = 250 * time.Millisecond

// witness is a hook that sees how far go-redis gets with the login, since its errors do not tell.
type witness struct{ link *Link }

func (w witness) DialHook(next redis.DialHook) redis.DialHook {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		// Refuse a second dial for a subscription. go-redis would redial before it reports the failure, while holding a
		// mutex that Close needs. Other links refuse a second connection in finishLogin instead, since go-redis would
		// log a failed dial for them.
		if w.link.isForMessages.Load() && w.link.socket.Load() != nil {
			return nil, ErrReconnected
		}
		conn, err := next(ctx, network, address)
		w.link.hasDialFailed.Store(err != nil)
		if err == nil {
			if !w.link.isForMessages.Load() {
				// Make the socket discard its unsent bytes when it is closed. Set that now and not in Close, since
				// go-redis closes the socket itself when a request times out.
				setLinger(conn, discardUnsent)
			}
			conn = closingOnce(conn)
			w.link.socket.Store(&conn)
			w.link.stage.CompareAndSwap(dialing, gettingCredentials)
			w.link.watchProvider()
		}
		if err == nil && ctx.Err() != nil {
			// The context has ended during the dial. A HangUp at that time may have found no socket yet, so call it
			// again.
			w.link.HangUp()
		}
		if err == nil && w.link.meter != nil {
			return w.link.prompting(meteredConn{Conn: conn, meter: w.link.meter}), nil
		}
		// A user's hook may rely on the type of the connection.
		if err == nil && !w.link.isForMessages.Load() && !w.link.connector.HasHooks() {
			return w.link.prompting(conn), nil
		}
		return conn, err
	}
}

func (w witness) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, command redis.Cmder) error {
		isGreeting := w.link.stage.CompareAndSwap(gettingCredentials, loggingIn)
		err := next(ctx, command)
		if isGreeting && (err == nil || wire.IsRefusal(err)) {
			w.link.endpoint.hasAnswered.Store(true)
		}
		if isGreeting && wire.IsRefusal(err) {
			w.link.isWithoutHello.Store(true)
		}
		if isGreeting && wire.IsRefusal(err) && !lacksHello(err) {
			refusal := err
			w.link.greeting.Store(&refusal)
		}
		return err
	}
}

func (witness) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}
