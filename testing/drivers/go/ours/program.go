package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"example.com/tenure"

	"interop/turns"
)

// What the program keeps between orders.
type program struct {
	client      *tenure.Client
	firstServer string
	options     tenure.Options
	// Makes the lock of a new key a reader or a semaphore, unless it is nil.
	usage func(*tenure.Lock) *tenure.Lock
	locks map[string]*tenure.Lock
	// For each key, the oldest first.
	guards map[string][]*tenure.Guard
	waits  map[string]chan acquisition
	// By a server's address, where its connections go instead.
	detours sync.Map
	job     *yearlyJob
}

type acquisition struct {
	guard *tenure.Guard
	err   error
}

func (p *program) obey(ctx context.Context, words []string) (string, error) {
	switch words[0] {
	case "max-hold":
		p.options.MaxHold = turns.Millis(words[1])
		return "set", nil
	case "renew":
		p.options.ManualRenewal = words[1] == "no"
		return "set", nil
	case "detour":
		p.detours.Store(words[1], words[2])
		return "set", nil
	case "use":
		return "set", p.use(words[1:])
	case "resume":
		guard, err := p.lock(words[1]).Resume(ctx, words[2])
		return p.keep(words[1], acquisition{guard, err})
	case "acquire-all":
		return "held", p.acquireAll(ctx, words[1:])
	case "loop":
		newLock := func(key string) turns.Lock { return &inTurns{lock: p.client.Lock(key, p.options)} }
		return turns.Loop(newLock, p.firstServer, words[1:])
	case "sale":
		return turns.Sale(p.seller(), words[1:])
	case "buyers":
		return turns.Buyers(p.seller(), words[1:])
	case "feature":
		return p.repeatOperation(ctx, words[1:])
	case "job":
		p.job = startJob(p.lock(words[1]))
		return "started", nil
	case "runs":
		return p.job.runs(), nil
	case "end-runs":
		close(p.job.mayEnd)
		return "set", nil
	case "block":
		fmt.Println("blocked")
		for {
			time.Sleep(time.Hour)
		}
	default:
		return p.obeyAt(ctx, words[0], words[1])
	}
}

func (p *program) use(words []string) error {
	switch words[0] {
	case "reader":
		p.usage = (*tenure.Lock).Reader
		return nil
	case "permits":
		permits, badPermits := strconv.Atoi(words[1])
		limit, badLimit := strconv.Atoi(words[2])
		p.usage = func(lock *tenure.Lock) *tenure.Lock { return lock.Permits(permits, limit) }
		return errors.Join(badPermits, badLimit)
	default:
		return fmt.Errorf("unknown use %s", words[0])
	}
}

func (p *program) acquireAll(ctx context.Context, keys []string) error {
	held, err := p.client.LockAll(keys, p.options).Acquire(ctx)
	if err != nil {
		return err
	}
	for _, key := range keys {
		p.guards[key] = append(p.guards[key], held.Guard(key))
	}
	return nil
}

func (p *program) obeyAt(ctx context.Context, order, key string) (string, error) {
	switch order {
	case "try":
		guard, err := p.lock(key).TryAcquire(ctx)
		return p.keep(key, acquisition{guard, err})
	case "acquire":
		guard, err := p.lock(key).Acquire(ctx)
		return p.keep(key, acquisition{guard, err})
	case "start":
		lock := p.lock(key)
		wait := make(chan acquisition, 1)
		p.waits[key] = wait
		go func() {
			guard, err := lock.Acquire(ctx)
			wait <- acquisition{guard, err}
		}()
		return "started", nil
	case "join":
		if p.waits[key] == nil {
			return "", errors.New("no wait was started")
		}
		return p.keep(key, <-p.waits[key])
	default:
		return p.obeyAsHolder(ctx, order, key)
	}
}

func (p *program) obeyAsHolder(ctx context.Context, order, key string) (string, error) {
	if len(p.guards[key]) == 0 {
		return "", errors.New("nothing is held")
	}
	guard := p.guards[key][0]
	switch order {
	case "fence":
		return fmt.Sprint("fence ", guard.FencingToken()), nil
	case "slots":
		return fmt.Sprint("slots ", guard.Slots()), nil
	case "detach":
		p.guards[key] = p.guards[key][1:]
		return guard.Detach(ctx)
	case "check":
		return stateOf(guard), nil
	case "lost":
		p.guards[key] = p.guards[key][1:]
		<-guard.Context().Done()
		return stateOf(guard), nil
	case "extend":
		return "extended", guard.Extend(ctx, p.options.TTL)
	case "release":
		p.guards[key] = p.guards[key][1:]
		// kalbasit/ncps #913: a deferred release got the context of a request that had ended, and
		// left the key.
		ended, cancel := context.WithCancel(ctx)
		cancel()
		return "released", guard.Release(ended)
	default:
		return "", fmt.Errorf("unknown order %s", order)
	}
}

// The one lock object of a key.
func (p *program) lock(key string) *tenure.Lock {
	if p.locks[key] == nil {
		p.locks[key] = p.client.Lock(key, p.options)
		if p.usage != nil {
			p.locks[key] = p.usage(p.locks[key])
		}
	}
	return p.locks[key]
}

func (p *program) keep(key string, acquired acquisition) (string, error) {
	if acquired.err != nil {
		return "", acquired.err
	}
	p.guards[key] = append(p.guards[key], acquired.guard)
	return "held", nil
}

func (p *program) dial(ctx context.Context, network, server string) (net.Conn, error) {
	if detour, exists := p.detours.Load(server); exists {
		server = detour.(string)
	}
	return new(net.Dialer).DialContext(ctx, network, server)
}

// Asks the context, as work under the lock does. The client gives its reasons only as text.
func stateOf(guard *tenure.Guard) string {
	if guard.Context().Err() == nil {
		return "held"
	}
	reason := context.Cause(guard.Context()).Error()
	if strings.Contains(reason, "is gone") {
		return "lost gone"
	}
	return "lost " + reason
}

// A lock for the workers of a loop.
type inTurns struct {
	lock  *tenure.Lock
	guard *tenure.Guard
}

func (l *inTurns) Acquire() (err error) {
	l.guard, err = l.lock.Acquire(context.Background())
	return err
}

func (l *inTurns) Release() error { return l.guard.Release(context.Background()) }
