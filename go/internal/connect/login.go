package connect

// The login of a link: how far go-redis has got with it, since its errors do not tell, and the steps that tenure adds.

import (
	"context"
	"strings"
	"sync/atomic"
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

// login is the progress of one link's login. failure.go explains its errors.
type login struct {
	endpoint    *endpoint
	credentials *credentialSource
	stage       atomic.Int32
	// hasServed says that the server has accepted a command after the login.
	hasServed atomic.Bool
	// hasFailed says that the login has ended without success.
	hasFailed atomic.Bool
	// isWithoutHello says that the server has refused the HELLO of go-redis.
	isWithoutHello atomic.Bool
	// greeting is the server's error reply to the HELLO of go-redis, which go-redis itself ignores. It explains why a
	// server hangs up in protected mode or with too many clients.
	greeting atomic.Pointer[error]
}

// noteDial records that the link has a connection, for which go-redis next asks for credentials.
func (l *login) noteDial() {
	l.stage.CompareAndSwap(dialing, gettingCredentials)
	l.watchProvider()
}

// process runs a command with the next hook of go-redis, and records the reply to the first, which is go-redis's HELLO.
func (l *login) process(ctx context.Context, next redis.ProcessHook, command redis.Cmder) error {
	isGreeting := l.stage.CompareAndSwap(gettingCredentials, loggingIn)
	err := next(ctx, command)
	if isGreeting {
		l.noteGreeting(err)
	}
	return err
}

func (l *login) noteGreeting(err error) {
	if err == nil || wire.IsRefusal(err) {
		l.endpoint.hasAnswered.Store(true)
	}
	if !wire.IsRefusal(err) {
		return
	}
	l.isWithoutHello.Store(true)
	if !lacksHello(err) {
		l.greeting.Store(new(err))
	}
}

// isComplete reports whether all steps of the login have run. The server may still refuse the first command.
func (l *login) isComplete() bool { return l.stage.Load() == loggedIn }

// fail records that the login has ended without success, and returns the error for the caller.
func (l *login) fail(ctx context.Context, err error) error {
	l.hasFailed.Store(true)
	return l.explain(ctx, err)
}

// noteSuccess records that the server has accepted a command.
func (l *login) noteSuccess() {
	if l.hasServed.Swap(true) {
		return
	}
	l.credentials.remember()
	l.endpoint.connector.hasWorked.Store(true)
	// An outage of the provider goes on although a reused login works. Each new link would otherwise log it again.
	if l.credentials.origin.Load() != reusedAfterFailure {
		l.endpoint.connector.rearmWarning()
	}
}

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

// finish is the link's OnConnect, which go-redis calls after it has sent the password and selected the database.
// It runs the user's OnConnect, sets the client's name, and refuses a reconnection.
func (l *login) finish(ctx context.Context, conn *redis.Conn) (err error) {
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
func (l *login) watchProvider() {
	if !hasProvider(&l.endpoint.options) || l.endpoint.connector.hasWorked.Load() {
		return
	}
	time.AfterFunc(SlowProvider, func() {
		if l.stage.Load() == gettingCredentials && !l.hasFailed.Load() {
			l.endpoint.connector.wasDeferred.Store(true)
		}
	})
}

// SlowProvider is the time after which a credentials provider counts as slow. It is less than the time limit of any
// attempt.
const SlowProvider = 250 * time.Millisecond
