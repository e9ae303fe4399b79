package tenure

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

// subscription is the state of the waiters' channel at one primary.
type subscription struct {
	isListening atomic.Bool
	// end is set while messages arrive.
	end atomic.Pointer[context.CancelCauseFunc]
	// wasUsed says that a waiter has joined a queue since the last check.
	wasUsed atomic.Bool
	// isInDoubt says that a connection has failed, so the next one may lead to another server.
	isInDoubt atomic.Bool
	// pause grows while the server refuses the subscription. Only the listener uses it.
	pause time.Duration
}

// listenFor begins to listen at the primary of this key, and reports whether messages arrive from
// there already.
func (w *waiters) listenFor(_ context.Context, key string) bool {
	primary := w.client.directory.primaryOf(key)
	if primary == nil {
		return false
	}
	primary.subscription.wasUsed.Store(true)
	if !primary.subscription.isListening.Swap(true) {
		w.client.tasks.start(primary.listen)
	}
	return primary.subscription.end.Load() != nil
}

// listen serves one subscription until it fails. The next attempt of any waiter begins another one.
func (n *node) listen() {
	s := &n.subscription
	ctx, end := context.WithCancelCause(n.ctx)
	end(n.receive(ctx, end))
	if n.ctx.Err() != nil {
		return
	}
	err := context.Cause(ctx)
	wasSubscribed := s.end.Swap(nil) != nil
	if wasSubscribed || s.pause == 0 {
		n.client.logger.Debug("tenure: waiters poll until they are subscribed again", "error", err)
	}
	if wasSubscribed {
		n.client.waiters.wakeAll()
	}
	if wasSubscribed || !isPermanent(err) {
		s.pause = 0
	}
	s.pause = min(max(shortPoll, s.pause*3/2), maxSubscribePause)
	n.client.sleep(s.pause)
	s.isListening.Store(false)
}

func (n *node) receive(ctx context.Context, end context.CancelCauseFunc) error {
	waiters := n.client.waiters
	messages, err := n.client.subscribe(ctx, n.client.options, n.address, waiters.channel)
	isAnswerDue := true
	nextCheck := time.Now().Add(checkInterval)
	for err == nil {
		var event any
		event, err = messages.ReceiveTimeout(ctx, checkInterval)
		switch event := event.(type) {
		case *redis.Message:
			waiters.deliver(strings.Fields(event.Payload))
		case *redis.Subscription:
			if n.subscription.end.Swap(&end) == nil {
				waiters.wakeAll()
			}
		}
		if err != nil && (isAnswerDue || !errors.Is(err, os.ErrDeadlineExceeded)) {
			return err
		}
		err = nil
		isAnswerDue = false
		// Messages are no reason to skip the check, since a replica passes on those of its primary.
		if time.Now().Before(nextCheck) {
			continue
		}
		nextCheck = time.Now().Add(checkInterval)
		if n.subscription.wasUsed.Swap(false) || waiters.areThereAny() {
			n.checkSubscription()
			// Nothing else would show that the connection has died silently. PING would need one more
			// permission.
			isAnswerDue = true
			err = messages.Subscribe(ctx, waiters.channel)
		}
	}
	return err
}

// checkSubscription ends a subscription that the scripts cannot see, as after a failover behind one
// address. The lane of renewals also checks the server's role.
func (n *node) checkSubscription() {
	end := n.subscription.end.Load()
	if end == nil {
		return
	}
	client := n.client
	client.directory.refresh(client.directory.interval())
	r := &request{args: []string{"pubsub", "numsub", client.waiters.channel}, node: n, lane: renewals, limit: checkInterval}
	client.submit(n.ctx, r, func(answer reply, _ error) {
		if answer.text(1) == "0" {
			(*end)(errors.New("the subscription is not at the primary"))
		}
	})
}

// subscribe opens a connection that lasts until the context ends.
func (c *Client) subscribe(ctx context.Context, options redis.Options, address, channel string) (*redis.PubSub, error) {
	// go-redis logs an error unless the subscription is closed before its client.
	link := c.newLink(context.WithoutCancel(ctx), options, address)
	messages := link.server.Subscribe(ctx)
	err := messages.Subscribe(ctx, channel)
	context.AfterFunc(ctx, func() {
		_ = messages.Close()
		link.close()
	})
	return messages, err
}

const (
	// checkInterval: a waiter notices a dead connection within twice this time.
	checkInterval = time.Second
	// maxSubscribePause is how long waiters poll at most after their user has got its channels back.
	maxSubscribePause = 5 * time.Second
)
