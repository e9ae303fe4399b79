package transport

import (
	"context"
	"errors"
	"os"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/connect"
	"example.com/tenure/internal/wire"
)

// subscription is the state of the waiters' channel at one primary. Holders use its connection too, to notice a restart.
type subscription struct {
	isListening atomic.Bool
	// hasWaiters says that a waiter has ever asked for the subscription. Until then attempts carry no queue entry, which
	// would only make a free lock dearer.
	hasWaiters atomic.Bool
	// end cancels the subscription. It is set only while the server has confirmed the subscription, so a non-nil value
	// also means that messages can arrive.
	end atomic.Pointer[context.CancelCauseFunc]
	// hasFailed says that the last try to subscribe was refused, or the last two got no answer.
	hasFailed atomic.Bool
	// wasUsed says that a waiter has joined a queue since the last check.
	wasUsed atomic.Bool
	// isInDoubt says that a connection has failed, so the next one may lead to another server.
	isInDoubt atomic.Bool
	// pause is the delay before the next try to subscribe, which grows while the server refuses. Only the listener uses
	// it.
	pause time.Duration
	// wasSilent says that the last try to subscribe got no answer. Only the listener uses it.
	wasSilent bool
}

// Subscriber gets what arrives on [Config.Channel]. Its methods must not block.
type Subscriber interface {
	Deliver(wire.Message)
	// SubscriptionChanged is called when a subscription begins or ends, so that messages may have been missed. It is
	// also called when tries to subscribe begin to fail.
	SubscriptionChanged()
	// IsWaiting reports whether any caller waits for a message, so that the subscriptions are worth checking.
	IsWaiting() bool
}

// ListenFor begins to listen at the primary of this key, and reports whether messages arrive from
// there already.
func (t *Transport) ListenFor(key string) bool {
	primary := t.directory.primaryOf(key)
	if primary == nil {
		return false
	}
	s := &primary.subscription
	s.wasUsed.Store(true)
	if !s.hasWaiters.Swap(true) && s.mayQueue() {
		// Holders have subscribed before, so no change will wake the first waiter.
		t.Subscriber.SubscriptionChanged()
	}
	primary.startListening()
	return s.end.Load() != nil
}

func (n *node) startListening() {
	if !n.subscription.isListening.Swap(true) {
		n.transport.tasks.Start(n.listen)
	}
}

// MayQueue reports whether a waiter should join the queue of this key now. The scripts skip a waiter whose channel has
// no subscriber, so this is false until [Transport.ListenFor] has succeeded. It is also true if subscribing has failed;
// the waiter then joins and polls.
func (t *Transport) MayQueue(key string) bool {
	primary := t.directory.primaryOf(key)
	return primary != nil && primary.subscription.mayQueue()
}

func (s *subscription) mayQueue() bool {
	return s.hasWaiters.Load() && (s.end.Load() != nil || s.hasFailed.Load())
}

// listen serves one subscription until it fails. The next attempt of any waiter begins another one, and so do the
// holders after a pause.
func (n *node) listen() {
	s := &n.subscription
	ctx, end := context.WithCancelCause(n.ctx)
	began := time.Now()
	end(n.receive(ctx, end))
	if n.ctx.Err() != nil {
		return
	}
	err := context.Cause(ctx)
	wasSubscribed := s.end.Swap(nil) != nil
	if s.hasWaiters.Load() && (wasSubscribed || s.pause == 0) {
		n.transport.Logger.Debug("tenure: waiters poll until they are subscribed again", "error", err)
	}
	// Treat an unanswered subscription as failed only the second time in a row, since this process may just have been
	// frozen. After a failure, waiters join the queue unsubscribed, so the scripts skip them and they lose their order.
	isSilent := !wasSubscribed && errors.Is(err, errSilent)
	n.noteUnsubscribed(err, isSilent, time.Since(began))
	hasFailed := !wasSubscribed && (!isSilent || s.wasSilent)
	s.wasSilent = isSilent
	hadFailed := s.hasFailed.Swap(hasFailed)
	if wasSubscribed || hasFailed && !hadFailed {
		n.transport.Subscriber.SubscriptionChanged()
	}
	if wasSubscribed || !wire.IsPermanent(err) {
		s.pause = 0
	}
	s.pause = min(max(minSubscribePause, s.pause*3/2), maxSubscribePause)
	n.transport.sleep(s.pause)
	s.isListening.Store(false)
	n.resumeWatch()
}

func (n *node) receive(ctx context.Context, end context.CancelCauseFunc) error {
	t := n.transport
	// due tracks the answer that the server owes to a SUBSCRIBE. It is nil while none is owed.
	due := n.expectSubscriptionReply(end)
	defer func() { stopAwaiting(due) }()
	messages, err := t.subscribe(ctx, t.Connector, n.address, t.Channel)
	nextCheck := time.Now().Add(CheckInterval)
	for err == nil {
		var event any
		event, err = messages.ReceiveTimeout(ctx, CheckInterval)
		switch event := event.(type) {
		case *redis.Message:
			t.Subscriber.Deliver(wire.ReadMessage(event.Payload))
		case *redis.Subscription:
			if n.subscription.end.Swap(&end) == nil {
				t.Subscriber.SubscriptionChanged()
				n.noteSubscribed()
			}
		}
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
		if err == nil {
			stopAwaiting(due)
			due = nil
		}
		err = nil
		// Check the subscription at each interval, even if messages arrive. They do not show that this server is still
		// the primary, since a replica passes on its primary's messages.
		if due != nil || time.Now().Before(nextCheck) {
			continue
		}
		nextCheck = time.Now().Add(CheckInterval)
		if n.hasOverdue() {
			// Other replies are overdue, so the check would only join a backlog.
			continue
		}
		if n.subscription.wasUsed.Swap(false) || t.Subscriber.IsWaiting() {
			n.checkSubscription()
			// Subscribe again, since nothing else would show that the connection has died silently. PING would need one
			// more permission.
			due = n.expectSubscriptionReply(end)
			err = messages.Subscribe(ctx, t.Channel)
		}
	}
	return err
}

var errSilent = errors.New("the subscription is not answered")

func (n *node) expectSubscriptionReply(end context.CancelCauseFunc) *awaitedReply {
	abort := func() { end(errSilent) }
	a := &awaitedReply{node: n, isCheck: true, limit: MaxLimit, abort: abort}
	a.start(CheckInterval)
	return a
}

func stopAwaiting(a *awaitedReply) {
	if a != nil {
		// Ignore the result, since the subscription's context has the cause of an abort.
		_ = a.stop(nil)
	}
}

// checkSubscription asks the primary whether our channel has a subscriber, and ends the subscription if not. That
// happens when a failover behind one address leaves the subscription at the old server. The request uses the lane of
// renewals, whose pipelines also check the server's role.
func (n *node) checkSubscription() {
	end := n.subscription.end.Load()
	if end == nil {
		return
	}
	t := n.transport
	r := &request{body: wire.CountSubscribers(t.Channel), node: n, lane: renewals, limit: CheckInterval, isCheck: true}
	t.submit(n.ctx, r, func(result Result, _ error) {
		if result.Kind == wire.NoSubscriber {
			(*end)(errors.New("the subscription is not at the primary"))
		}
	})
}

// subscribe subscribes to a channel over a new connection, which lasts until the context ends.
func (t *Transport) subscribe(ctx context.Context, connector *connect.Connector, address, channel string) (*redis.PubSub, error) {
	// Keep the link from closing by itself when ctx ends. It is closed below, after the subscription, since go-redis
	// logs an error for the other order.
	link := t.newLink(context.WithoutCancel(ctx), connector, address)
	messages := link.server.Subscribe(ctx)
	// The subscription cannot be closed while it connects, so close its socket if ctx ends meanwhile.
	stop := context.AfterFunc(ctx, link.server.HangUp)
	err := messages.Subscribe(ctx, channel)
	stop()
	context.AfterFunc(ctx, func() {
		_ = messages.Close()
		link.close()
	})
	return messages, err
}

const (
	// CheckInterval is how often a subscription with waiters is checked. A waiter notices a dead connection within
	// twice this time.
	CheckInterval     = time.Second
	minSubscribePause = 100 * time.Millisecond
	// maxSubscribePause is the longest pause between two tries to subscribe. It limits how long waiters keep polling
	// once their user has the permission for channels again.
	maxSubscribePause = 5 * time.Second
)
