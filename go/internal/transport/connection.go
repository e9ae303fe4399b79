package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/wire"
)

// link is a go-redis client that connects only once. A pool could neither drop its idle connections,
// nor tell which server is behind each.
type link struct {
	server *redis.Client
	close  func()
}

// newLink connects with its first command, and closes when the context ends.
func (t *Transport) newLink(ctx context.Context, options redis.Options, address string) link {
	var hasConnected atomic.Bool
	onConnect := options.OnConnect
	options.Addr = address
	options.OnConnect = func(ctx context.Context, conn *redis.Conn) error {
		if hasConnected.Swap(true) {
			return errReconnected
		}
		if onConnect == nil {
			return nil
		}
		return onConnect(ctx, conn)
	}
	server := redis.NewClient(&options)
	for _, addHooks := range t.Hooks {
		addHooks(server)
	}
	ctx, cancel := context.WithCancel(ctx)
	if t.tasks.Enter() {
		context.AfterFunc(ctx, func() {
			defer t.tasks.Leave()
			// This also ends a request that waits for its reply. The error changes nothing.
			_ = server.Close()
		})
	} else {
		_ = server.Close()
	}
	return link{server: server, close: func() {
		_ = server.Close()
		cancel()
	}}
}

// roundTrip fails unless each command gets a reply, which may be a refusal.
func (l link) roundTrip(ctx context.Context, commands ...*redis.Cmd) error {
	var failure error
	if len(commands) == 1 {
		failure = l.server.Process(ctx, commands[0])
	} else {
		pipeline := l.server.Pipeline()
		for _, command := range commands {
			// It only queues the command.
			_ = pipeline.Process(ctx, command)
		}
		_, failure = pipeline.Exec(ctx)
	}
	if failure != nil && !wire.IsRefusal(failure) {
		return failure
	}
	for _, command := range commands {
		// After a refused login, go-redis may leave the commands of a pipeline without an error.
		if command.Val() == nil && command.Err() == nil {
			command.SetErr(failure)
		}
	}
	return nil
}

// connection is a link to a primary, with all that the client knows about that server. So nothing
// that it has learned outlasts a reconnection.
type connection struct {
	link
	node *node
	era  int

	isOpen bool
	// openingTime is that of about three round trips.
	openingTime time.Duration
	greeting    wire.Greeting
	// proven has the scripts that have found the permissions for a lease.
	proven      map[*wire.Script]bool
	isOneServer bool
	// A refused feature is tried again at these times.
	nextProbe, nextEvalsha time.Time
}

func (n *node) newConnection() *connection {
	link := n.transport.newLink(n.ctx, n.transport.Options, n.address)
	n.mu.Lock()
	defer n.mu.Unlock()
	return &connection{link: link, node: n, era: n.era, proven: map[*wire.Script]bool{}}
}

// open connects, and checks that the server is a primary and no stranger.
func (c *connection) open(ctx context.Context, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	stop := context.AfterFunc(c.node.ctx, cancel)
	defer stop()

	began := time.Now()
	// The argument shows whether an error is from this command, or from the login before it.
	version := &tracer{text: "2"}
	hello := c.server.Do(ctx, "hello", version)
	err := hello.Err()
	if errors.Is(err, io.EOF) {
		return fmt.Errorf("%s has closed the new connection; it may be down, need TLS, or be a proxy "+
			"such as twemproxy, which does not accept the HELLO of go-redis: %w", c.node.address, err)
	}
	if err != nil && (!wire.IsRefusal(err) || !version.wasWritten) {
		return err
	}
	c.openingTime = time.Since(began)
	c.greeting = wire.ReadGreeting(hello.Val())
	if err := c.checkRole(hello); err != nil {
		return err
	}
	if err := c.node.transport.directory.recognize(ctx, c); err != nil {
		return err
	}
	c.isOpen = true
	c.node.transport.isReached.Store(true)
	if c.node.subscription.isInDoubt.Swap(false) {
		c.node.checkSubscription()
	}
	return nil
}

// checkRole refuses a replica. One with `replica-read-only no` would grant and renew locks.
func (c *connection) checkRole(hello *redis.Cmd) error {
	if wire.ReadGreeting(hello.Val()).IsReplica {
		return wire.ReadOnly(c.node.address)
	}
	return nil
}

// tracer is an argument that notes when go-redis writes it. No error tells whether it got that far.
type tracer struct {
	text       string
	wasWritten bool
}

func (t *tracer) MarshalBinary() ([]byte, error) {
	t.wasWritten = true
	return []byte(t.text), nil
}

// String is what hooks show.
func (t *tracer) String() string { return t.text }

// RefusedPause keeps a user that lacks an optional permission from filling the server's log.
const RefusedPause = time.Minute
