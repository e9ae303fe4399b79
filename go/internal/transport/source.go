package transport

import (
	"context"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/connect"
	"example.com/tenure/internal/topology"
	"example.com/tenure/internal/wire"
)

// source talks to one sentinel or cluster node. Each has its own goroutine, so a silent server delays no other.
type source struct {
	transport *Transport
	address   string
	questions chan topology.Ask
	ctx       context.Context
	stop      context.CancelFunc
	// isAsked says that a question awaits its answer. Only the driver uses it.
	isAsked bool
	// open is the connection that has given the last answer, or nil.
	open *sourceConnection
}

// sourceConnection is a connection to a sentinel or a cluster node, which ends with its context.
type sourceConnection struct {
	link
	ctx context.Context
	end context.CancelFunc
	// hasNamedPrimary says that the sentinel has named its primary over this connection, and that the client listens
	// for its failover announcements.
	hasNamedPrimary bool
	switches        chan struct{}
}

func startSource(t *Transport, address string, events chan<- sourceEvent) *source {
	s := &source{transport: t, address: address, questions: make(chan topology.Ask, 1)}
	s.ctx, s.stop = context.WithCancel(t.closed)
	t.tasks.Start(func() {
		for s.ctx.Err() == nil {
			select {
			case events <- sourceEvent{from: s, event: s.nextEvent()}:
			case <-s.ctx.Done():
			}
		}
	})
	return s
}

func (s *source) nextEvent() topology.Event {
	ended := s.ctx.Done()
	var switches chan struct{}
	if s.open != nil {
		ended = s.open.ctx.Done()
		switches = s.open.switches
	}
	select {
	case ask := <-s.questions:
		return s.answer(ask)
	case <-switches:
		return topology.Switched{}
	case <-ended:
		s.open = nil
		return topology.Closed{}
	}
}

// answer asks over the open connection, and over a new one if that fails or is too slow. go-redis does not notice that
// an unused connection has ended, so a failure of the old connection says nothing about the source.
func (s *source) answer(ask topology.Ask) topology.Event {
	ctx, cancel := context.WithTimeout(s.ctx, MaxLimit)
	defer cancel()
	type outcome struct {
		over  *sourceConnection
		reply topology.Event
		err   error
	}
	outcomes := make(chan outcome, 2)
	var tried []*sourceConnection
	try := func(c *sourceConnection) {
		tried = append(tried, c)
		s.transport.tasks.Start(func() {
			reply, err := s.askOver(ctx, c, ask.Question)
			outcomes <- outcome{over: c, reply: reply, err: err}
		})
	}
	defer func() {
		for _, c := range tried {
			if c != s.open {
				c.end()
			}
		}
	}()

	old := s.open
	s.open = nil
	var tooSlow <-chan time.Time
	if old == nil {
		try(s.connect())
	} else {
		try(old)
		if ask.ReconnectAfter > 0 {
			tooSlow = time.After(ask.ReconnectAfter)
		}
	}
	for {
		select {
		case <-ctx.Done():
			return s.failure(ctx.Err())
		case <-tooSlow:
		case o := <-outcomes:
			if o.err == nil {
				s.open = o.over
				return o.reply
			}
			if o.over != old {
				return s.failure(o.err)
			}
		}
		if len(tried) == 1 && ctx.Err() == nil {
			try(s.connect())
		}
	}
}

func (s *source) failure(err error) topology.Failure {
	if wire.IsPermanent(err) {
		return topology.Failure{Err: err, IsPermanent: true, IsWrongAddress: wire.IsMisconfigured(err)}
	}
	return topology.Failure{Err: fmt.Errorf("asking %s for the primary: %w", s.address, err)}
}

func (s *source) connect() *sourceConnection {
	c := &sourceConnection{switches: make(chan struct{}, 1)}
	c.ctx, c.end = context.WithCancel(s.ctx)
	c.link = s.transport.newLink(c.ctx, s.connector(), s.address)
	return c
}

func (s *source) connector() *connect.Connector {
	if s.transport.MasterName != "" {
		return s.transport.SentinelConnector
	}
	return s.transport.Connector
}

// awaitSwitches listens for a sentinel's failover announcements, and tries to subscribe again after a transient error.
// Without a subscription, the client learns of a failover by its regular polling. If the subscription ends, it closes
// the connection, so that the next one subscribes again.
func (s *source) awaitSwitches(c *sourceConnection) {
	for {
		wasSubscribed, err := s.receiveSwitches(c)
		if wasSubscribed {
			c.end()
			return
		}
		if wire.IsPermanent(err) || !s.transport.pause(c.ctx, maxSubscribePause) {
			return
		}
	}
}

// receiveSwitches subscribes once, and passes the announcements on until that fails.
func (s *source) receiveSwitches(c *sourceConnection) (wasSubscribed bool, _ error) {
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	messages, err := s.transport.subscribe(ctx, s.connector(), s.address, "+switch-master")
	for err == nil {
		var event any
		event, err = messages.Receive(ctx)
		wasSubscribed = wasSubscribed || err == nil
		if message, ok := event.(*redis.Message); ok && wire.IsSwitchOf(s.transport.MasterName, message.Payload) {
			offer(c.switches, struct{}{})
		}
	}
	return wasSubscribed, err
}
