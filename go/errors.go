package tenure

import (
	"context"
	"errors"
	"fmt"
)

// Each error of this package, except a [BatchError], matches exactly one of these with [errors.Is].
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

// ErrRefused says that a guarded call, such as [Data.Commit] or [Guard.Fence], has written nothing,
// since the lease has ended. So it is safe to acquire the lock again and repeat the call.
//
// It is a kind of [ErrLost], and also matches that. ErrLost alone says nothing about a write, since the
// lease may have ended after it.
var ErrRefused error = &subkind{text: "nothing was written", kind: ErrLost}

// errHeldByThisClient matches [ErrBusy], whose own text names another client.
var errHeldByThisClient = &subkind{text: "this client itself holds the lock", kind: ErrBusy}

// These match [ErrUnavailable], whose own text is about the lock and not about data.
var (
	errMaybeApplied = &subkind{text: "the commit may have been applied", kind: ErrUnavailable}
	errNoAnswer     = &subkind{text: "there is no usable answer", kind: ErrUnavailable}
	errNotFenced    = &subkind{text: "the transaction is not fenced, so roll it back", kind: ErrUnavailable}
	errRolledBack   = &subkind{text: "the transaction was rolled back", kind: ErrUnavailable}
)

// subkind matches a kind of error, and has a more exact text.
type subkind struct {
	text string
	kind error
}

func (s *subkind) Error() string { return s.text }

func (s *subkind) Unwrap() error { return s.kind }

// endOf matches the error of a context. It only quotes the cause, which may be of another kind.
func endOf(ctx context.Context) error {
	if cause := context.Cause(ctx); cause != ctx.Err() {
		return fmt.Errorf("%w: %v", ctx.Err(), cause)
	}
	return ctx.Err()
}
