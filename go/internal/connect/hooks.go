package connect

import (
	"context"
	"errors"
	"net"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/panics"
)

// sharedHooks runs the user's hooks for all links to one address. Adding them to each link would leak,
// since functions such as redisotel.InstrumentMetrics keep every client that they are given.
//
// go-redis does not expose a client's hooks. So we add the user's hooks to a client that never connects, between two of
// our own. The first, head, captures the chain of the user's hooks. The last, tail, passes each call on to the real
// link, which it finds in the context.
type sharedHooks struct {
	dial     redis.DialHook
	process  redis.ProcessHook
	pipeline redis.ProcessPipelineHook
}

func newSharedHooks(options redis.Options, adders []func(*redis.Client)) *sharedHooks {
	var chain sharedHooks
	carrier := redis.NewClient(&options)
	defer carrier.Close()
	carrier.AddHook(head{chain: &chain})
	for _, add := range adders {
		add(carrier)
	}
	carrier.AddHook(tail{})
	// Return a copy, since go-redis would overwrite chain if somebody later added a hook to the carrier.
	finished := chain
	return &finished
}

// nextKey is the context key under which a link passes its next hook to tail, which calls it after the user's hooks.
type nextKey struct{}

// hookSource names the user's hooks in errors.
const hookSource = "a hook of WithHooks"

var errContextDropped = errors.New(hookSource + " has dropped its context; pass it on, or one derived from it")

func (s *sharedHooks) DialHook(next redis.DialHook) redis.DialHook {
	return func(ctx context.Context, network, address string) (_ net.Conn, err error) {
		defer panics.Catch(hookSource, &err)
		return s.dial(context.WithValue(ctx, nextKey{}, next), network, address)
	}
}

func (s *sharedHooks) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, command redis.Cmder) (err error) {
		defer panics.Catch(hookSource, &err)
		return s.process(context.WithValue(ctx, nextKey{}, next), command)
	}
}

func (s *sharedHooks) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, commands []redis.Cmder) (err error) {
		defer panics.Catch(hookSource, &err)
		return s.pipeline(context.WithValue(ctx, nextKey{}, next), commands)
	}
}

type head struct{ chain *sharedHooks }

func (h head) DialHook(next redis.DialHook) redis.DialHook {
	h.chain.dial = next
	return next
}

func (h head) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	h.chain.process = next
	return next
}

func (h head) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	h.chain.pipeline = next
	return next
}

type tail struct{}

func (tail) DialHook(redis.DialHook) redis.DialHook {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if next, isThere := ctx.Value(nextKey{}).(redis.DialHook); isThere {
			return next(ctx, network, address)
		}
		return nil, errContextDropped
	}
}

func (tail) ProcessHook(redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, command redis.Cmder) error {
		if next, isThere := ctx.Value(nextKey{}).(redis.ProcessHook); isThere {
			return next(ctx, command)
		}
		return errContextDropped
	}
}

func (tail) ProcessPipelineHook(redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, commands []redis.Cmder) error {
		if next, isThere := ctx.Value(nextKey{}).(redis.ProcessPipelineHook); isThere {
			return next(ctx, commands)
		}
		return errContextDropped
	}
}
