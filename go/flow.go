package tenure

// Flow control: what an attempt waits for in the client, before it is sent.

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"example.com/tenure/internal/transport"
)

// flowControl limits the attempts of one client.
type flowControl struct {
	// window has an element for each attempt under way.
	window chan struct{}
	// failedUndos counts those that are being repeated.
	failedUndos atomic.Int64
}

func newFlowControl() *flowControl { return &flowControl{window: make(chan struct{}, windowSize)} }

// timeInWindow frees the slot of an overdue attempt. Attempts at one silent node of a cluster must not keep
// the window from the others.
func (f *flowControl) timeInWindow() (overdue *time.Timer) {
	return time.AfterFunc(undoPatience, func() { <-f.window })
}

func (f *flowControl) leaveWindow(overdue *time.Timer) {
	if overdue.Stop() {
		<-f.window
	}
}

// admitAcquisition fails while an outage has left too many undos.
func (f *flowControl) admitAcquisition() error {
	if f.failedUndos.Load() < maxFailedUndos {
		return nil
	}
	cause := fmt.Errorf("the server has yet to answer the undos of %d attempts", maxFailedUndos)
	return &transport.Failure{Outcome: transport.NotSent, Cause: cause}
}

// takeSlot waits for room in a semaphore. It reports false if the wait ends first, or becomes urgent.
func (a *acquisition) takeSlot(ctx context.Context, slots chan<- struct{}) bool {
	if a.isUrgent {
		return false
	}
	// The usual case, at a fraction of the cost of the full select.
	select {
	case slots <- struct{}{}:
		return true
	default:
	}
	var wakeup <-chan int64
	var hurried <-chan struct{}
	if a.entry != nil {
		wakeup = a.entry.waiter.wakeup
		hurried = a.entry.hurried
	}
	for !a.isUrgent {
		select {
		case slots <- struct{}{}:
			return true
		case number := <-wakeup:
			a.isUrgent = number > 0
		case <-hurried:
			a.isUrgent = true
		case <-ctx.Done():
			return false
		case <-a.lock.client.closing.Done():
			return false
		}
	}
	return false
}

// attemptInWindow waits until few enough attempts of the local queue and of the client are under way. So a
// backlog counts against neither the time limit of a request nor its lease.
func (a *acquisition) attemptInWindow(ctx context.Context) (step, bool) {
	client := a.lock.client
	// A try is in its local queue's window already.
	if a.entry != nil && a.takeSlot(ctx, a.entry.queue.window) {
		defer func() { <-a.entry.queue.window }()
	}
	if a.takeSlot(ctx, client.flow.window) {
		defer client.flow.leaveWindow(client.flow.timeInWindow())
	}
	a.isUrgent = false
	if ctx.Err() != nil || client.closing.Err() != nil {
		return step{}, false
	}
	return a.attempt(ctx)
}

// awaitServer receives from a channel, unless the client gets no answer at all for the given time, or
// a request's time limit passes.
func awaitServer[T any](c *Client, channel <-chan T, patience time.Duration) (value T, isReceived bool) {
	for range maxLimit / patience {
		before := c.transport.Answers()
		select {
		case value = <-channel:
			return value, true
		case <-time.After(patience):
		}
		if c.transport.Answers() == before && len(channel) == 0 {
			break
		}
	}
	return value, false
}

const (
	// windowSize attempts take a server about 20 ms.
	windowSize = 512
	// maxFailedUndos bounds the goroutines that an outage leaves. From there on, no acquisition begins.
	maxFailedUndos = 4096
)
