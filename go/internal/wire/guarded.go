package tenure

// The call of guarded.lua, whose head in crates/core/src/script lists its arguments and replies. Unlike
// the other scripts, it travels over the user's own client, which may send it more than once.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

var guardedScript = embedded("guarded", "")

// guardedCall is one read or one commit.
type guardedCall struct {
	keys []string
	args []any
	// placedKeys are those of the locks and of the data, which must be on one server.
	placedKeys []string
	// names has the name of each command.
	names []string
	gate  gate
}

func newGuardedRead(grants []grantID, command []any) (*guardedCall, error) {
	return newGuardedCall(grants, [][]any{command}, 0)
}

func newGuardedCommit(grants []grantID, commands [][]any) (*guardedCall, error) {
	if len(commands) == 0 {
		return nil, errors.New("the commit is empty; queue its commands on the function's argument")
	}
	call, err := newGuardedCall(grants, commands, receiptTTL)
	if err != nil {
		return nil, err
	}
	call.keys = append(call.keys, newReceiptKey(grants[0].key))
	return call, nil
}

func newGuardedCall(grants []grantID, commands [][]any, keepsReceipt time.Duration) (*guardedCall, error) {
	call := &guardedCall{}
	call.gate.text = strconv.Itoa(len(grants))
	call.args = []any{&call.gate, keepsReceipt.Milliseconds()}
	var lockKeys []string
	for _, grant := range grants {
		call.placedKeys = append(call.placedKeys, grant.key)
		lockKeys = append(lockKeys, grant.key, derivedKey(grant.key, "fence"))
		call.args = append(call.args, grant.holder, grant.fencingToken)
	}
	for i, words := range commands {
		name, hasName := wordAt(words, 0)
		key, hasKey := wordAt(words, 1)
		if !hasName || !hasKey {
			return nil, fmt.Errorf("command %d must begin with a name and a key, each a string of its own", i+1)
		}
		call.names = append(call.names, name)
		call.keys = append(call.keys, key)
		call.args = append(call.args, name, len(words)-2)
		call.args = append(call.args, words[2:]...)
	}
	call.placedKeys = slices.Concat(call.placedKeys, call.keys)
	call.keys = append(call.keys, lockKeys...)
	return call, nil
}

func wordAt(words []any, i int) (word string, isText bool) {
	if i >= len(words) {
		return "", false
	}
	if bytes, isBytes := words[i].([]byte); isBytes {
		return string(bytes), true
	}
	word, isText = words[i].(string)
	return word, isText
}

// send returns the script's reply. Nothing has run after a [rejection], a [missingGrant] or [errNotSent].
func (c *guardedCall) send(ctx context.Context, rdb redis.Scripter) (any, error) {
	value, err := rdb.EvalSha(ctx, guardedScript.hash, c.keys, c.args...).Result()
	if needsText(err) {
		value, err = rdb.Eval(ctx, guardedScript.text, c.keys, c.args...).Result()
	}
	if err == nil || errors.Is(err, redis.Nil) {
		return value, err
	}
	if strings.Contains(err.Error(), "redis: can't marshal") {
		return nil, rejection(err.Error() + "; nothing was changed")
	}
	if c.gate.shut() {
		return nil, fmt.Errorf("%w: %w", errNotSent, err)
	}
	return nil, readGuardedError(withoutArguments(err))
}

func needsText(err error) bool {
	return redis.HasErrorPrefix(err, "NOSCRIPT") || wasAnswered(err) && strings.Contains(err.Error(), "'evalsha'")
}

func readGuardedError(err error) error {
	if !wasAnswered(err) {
		return err
	}
	code, words, _ := strings.Cut(strings.TrimPrefix(err.Error(), "ERR "), " ")
	switch code {
	case "NOTHELD":
		return missingGrant{knowsLock: true}
	case "NOLOCK":
		return missingGrant{}
	case "NOTALLOWED":
		return rejection("nothing was changed, since " + words)
	case "CROSSSLOT":
		return rejection(fmt.Sprintf("nothing was changed: %v; %s", err, hashTagAdvice))
	case "NOPERM":
		return rejection(fmt.Sprintf("nothing was changed: %v; the Redis client's ACL must allow EVAL, the "+
			"commands, their keys, the lock's key and the keys beside it", err))
	default:
		return err
	}
}

// readOutcome judges the reply to a commit.
func (c *guardedCall) readOutcome(outcome any) error {
	if outcome == "" {
		return nil
	}
	text, _ := outcome.(string)
	digits, failure, _ := strings.Cut(text, " ")
	number, err := strconv.Atoi(digits)
	if err != nil || number < 1 || number > len(c.names) {
		return errStrayReply
	}
	return rejection(fmt.Sprintf("command %d (%s) has failed; earlier commands were applied, and later ones "+
		"were not: %s", number, strings.ToUpper(c.names[number-1]), failure))
}

// rejection says that a call cannot succeed as it is, and what it has changed.
type rejection string

func (r rejection) Error() string { return string(r) }

// missingGrant says that the data's server has run nothing, since it does not have the grant.
type missingGrant struct{ knowsLock bool }

func (missingGrant) Error() string { return "the data's server does not have the grant" }

// gate is an argument that notes when go-redis writes it. Unlike a [tracer], it can also prevent that,
// since a client that writes in the background may still have the command after an error.
type gate struct {
	text  string
	state atomic.Int32
}

func (g *gate) MarshalBinary() ([]byte, error) {
	g.state.CompareAndSwap(gateOpen, gatePassed)
	if g.state.Load() == gateShut {
		return nil, errLeft
	}
	return []byte(g.text), nil
}

// String is what hooks show.
func (g *gate) String() string { return g.text }

// shut reports whether the command has never been written, and then it never will be.
func (g *gate) shut() bool { return g.state.CompareAndSwap(gateOpen, gateShut) }

const (
	gateOpen = iota
	gatePassed
	gateShut
)

// receiptTTL outlasts the default retries of the Redis clients.
const receiptTTL = 2 * time.Minute
