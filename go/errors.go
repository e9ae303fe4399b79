package tenure

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/redis/go-redis/v9"
)

// Each error of this package matches exactly one of these with [errors.Is].
var (
	// ErrBusy says that another holder has the lock.
	ErrBusy = errors.New("another client holds the lock")
	// ErrUnavailable says that the outcome is unknown, since the server gave no usable answer.
	ErrUnavailable = errors.New("the state of the lock is unknown")
	// ErrLost says that the lease has ended.
	ErrLost = errors.New("the lock is no longer held")
	// ErrInvalid says that the call cannot succeed with this key, option or address.
	ErrInvalid = errors.New("bad input")
	// ErrClosed says that the client is closed.
	ErrClosed = errors.New("the client is closed")
)

// ErrRefused says that this call of [Guard.Read], [Guard.Commit] or [Guard.Fence] has written nothing,
// since the lease has ended. So it is safe to acquire the lock again and repeat the call.
//
// It is a kind of [ErrLost], and also matches that. ErrLost alone says nothing about a write, since the
// lease may have ended after it.
var ErrRefused error = &subkind{text: "nothing was written", kind: ErrLost}

// These match [ErrUnavailable], whose own text is about the lock and not about data.
var (
	errMaybeApplied = &subkind{text: "the commit may have been applied", kind: ErrUnavailable}
	errNoAnswer     = &subkind{text: "there is no usable answer", kind: ErrUnavailable}
	errRolledBack   = &subkind{text: "the transaction was rolled back", kind: ErrUnavailable}
)

// subkind matches a kind of error, and has a more exact text.
type subkind struct {
	text string
	kind error
}

func (s *subkind) Error() string { return s.text }

func (s *subkind) Unwrap() error { return s.kind }

// errNotSent marks the failure of a request that has never left this process.
var errNotSent = errors.New("the request was not sent")

// errLeft ends an attempt whose caller no longer waits.
var errLeft = errors.New("the caller has left")

// errReconnected keeps go-redis from replacing a connection unnoticed.
var errReconnected = errors.New("the connection was closed")

var errStrayReply = errors.New("the reply belongs to another request")

// misconfigured says that a server's answer does not fit the options of Open.
type misconfigured string

func (m misconfigured) Error() string { return string(m) }

// RedisError makes it a [redis.Error].
func (misconfigured) RedisError() {}

func isMisconfigured(err error) bool { return errors.As(err, new(misconfigured)) }

// isReadOnly looks at the whole text, since Redis 6 begins with the script's name.
func isReadOnly(err error) bool { return strings.Contains(err.Error(), "READONLY ") }

// endOf matches the error of a context. It only quotes the cause, which may be of another kind.
func endOf(ctx context.Context) error {
	if cause := context.Cause(ctx); cause != ctx.Err() {
		return fmt.Errorf("%w: %v", ctx.Err(), cause)
	}
	return ctx.Err()
}

// refusal is an error reply of the server.
type refusal string

func (r refusal) Error() string { return string(r) }

// RedisError makes it a [redis.Error].
func (refusal) RedisError() {}

// isPermanent reports whether the server will refuse the request until somebody changes a setting.
func isPermanent(err error) bool {
	for _, start := range []string{"NOAUTH", "WRONGPASS", "NOPERM", "unknown command", "DB index"} {
		if redis.HasErrorPrefix(err, start) {
			return true
		}
	}
	return isMisconfigured(err)
}

// withoutArguments shortens the error of a server that lacks a command. It quotes the arguments, such as
// a token or a password.
func withoutArguments(err error) error {
	if words, _, quotes := strings.Cut(err.Error(), ", with args"); quotes && wasAnswered(err) {
		return refusal(words)
	}
	return err
}

// wasAnswered reports whether the server has refused the request, so that it cannot arrive later.
func wasAnswered(err error) bool {
	var answer redis.Error
	return errors.As(err, &answer)
}
