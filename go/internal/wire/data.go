package wire

// The limits and refusals of guarded calls over the lock client's own connections.

import (
	"encoding"
	"errors"
	"fmt"
	"time"
)

// MaxDataSize limits a request and a reply. The server renews no lease while a script copies them.
const MaxDataSize = 32 << 20

// ErrLargeReply is the error of a read beyond [MaxDataSize].
var ErrLargeReply = Rejection(fmt.Sprintf("the reply exceeds %d MiB; read a part of a collection, or store smaller values", MaxDataSize>>20))

// Measure sets the call's size, and returns an error if that exceeds [MaxDataSize]. It also replaces each argument that
// has MarshalBinary, except a time, with its bytes, so that a resent call is identical.
func (c *GuardedCall) Measure() error {
	// perWord is the allowance in bytes for each key or argument: enough for a number, or for the framing of a string.
	const perWord = 16
	c.Size = perWord * (len(c.Keys) + len(c.MoreArgs))
	for _, key := range c.Keys {
		c.Size += len(key)
	}
	for i, arg := range c.MoreArgs {
		switch arg := arg.(type) {
		case string:
			c.Size += len(arg)
		case *string:
			if arg != nil {
				c.Size += len(*arg)
			}
		case []byte:
			c.Size += len(arg)
		case time.Time, *time.Time:
			// Leave times alone: go-redis writes them as text, although they have MarshalBinary.
		case encoding.BinaryMarshaler:
			bytes, err := arg.MarshalBinary()
			if err != nil {
				return fmt.Errorf("cannot marshal a %T: %w", arg, err)
			}
			c.MoreArgs[i] = bytes
			c.Size += len(bytes)
		}
	}
	if c.Size > MaxDataSize {
		return fmt.Errorf("the request has about %d bytes, and the limit is %d MiB; split the work", c.Size, MaxDataSize>>20)
	}
	return nil
}

// Freeze lets another goroutine write the call, even after the caller has returned: it copies each slice of bytes. It
// reports false if an argument could still change, as a pointer's value can, or if go-redis may fail to write it.
func (c *GuardedCall) Freeze() bool {
	for i, arg := range c.MoreArgs {
		switch arg := arg.(type) {
		case []byte:
			c.MoreArgs[i] = string(arg)
		case nil, string, bool, int, int8, int16, int32, int64, uint, uint8, uint16, uint32, uint64, float32, float64:
		case time.Time, time.Duration:
		default:
			return false
		}
	}
	return true
}

// IsPassingRefusal reports whether a failover, a restart or another client's script keeps a server from running a call.
func IsPassingRefusal(err error) bool {
	// With cluster-allow-reads-when-down, a script starts, and its first write gets an error without a code.
	if refusalSays(err, "while the cluster is down") {
		return true
	}
	return IsRefusal(err) && IsReadOnly(err) || hasCode(err, "MOVED", "CLUSTERDOWN", "MASTERDOWN", "LOADING", "BUSY")
}

// PrecedesWrites reports whether an error from [ReadGuardedError] proves that this copy of the call has written
// nothing.
func PrecedesWrites(err error) bool {
	if errors.As(err, new(Rejection)) || errors.As(err, new(MissingGrant)) || errors.As(err, new(Migrating)) {
		return true
	}
	return IsPassingRefusal(err) || hasCode(err, "OOM", "NOREPLICAS", "MISCONF")
}
