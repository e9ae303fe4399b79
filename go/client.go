package tenure

import (
	"container/list"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

// Client serves any number of locks. It has connections of its own, so the program's commands delay
// no renewal. Goroutines may share it.
type Client struct {
	settings
	directory *directory
	waiters   *waiters

	requests, answers atomic.Uint64
	isReached         atomic.Bool
	// isOneServer says that the server has shown that it is no proxy.
	isOneServer atomic.Bool

	// closing ends all waits, and closed then ends all that runs in the background.
	closing, closed      context.Context
	beginClose, endClose context.CancelFunc
	close                func() error

	crowds  crowds
	pending pendingReleases
	// window has an element for each attempt under way.
	window chan struct{}
	// failedUndos counts those that are being repeated.
	failedUndos atomic.Int64

	acquisitions group
	// releases are those that the server has not answered yet.
	releases group
	tasks    group

	// No other mutex is locked under mu.
	mu sync.Mutex
	// guards are those whose key may exist, and which nobody has released.
	guards map[*Guard]struct{}
}

// start finishes a client whose settings are valid.
func (c *Client) start(given redis.UniversalOptions) {
	c.guards = map[*Guard]struct{}{}
	c.closing, c.beginClose = context.WithCancel(context.Background())
	c.closed, c.endClose = context.WithCancel(context.Background())
	c.close = sync.OnceValue(c.closeOnce)
	c.waiters = newWaiters(c)
	c.crowds.byLock = map[Lock]*crowd{}
	c.pending.byKey = map[string]*list.List{}
	c.window = make(chan struct{}, windowSize)
	c.directory = newDirectory(c, given)
	c.tasks.start(c.watchForSuspend)
}

// wasReached reports whether a server has ever shown that the address is right.
func (c *Client) wasReached() bool { return c.isReached.Load() }

// Close ends all waits, releases all guards, and disconnects. Other clients may have those locks at
// once, so stop the work under them first. A MinHold still keeps its lock.
//
// It returns [ErrUnavailable] if the server answers no release for 2 s. Those keys end with their TTL.
func (c *Client) Close() error { return c.close() }

func (c *Client) closeOnce() error {
	c.beginClose()
	// First, or a release would hand its lock to a waiter of this very client.
	c.acquisitions.shutAndWait()
	for _, guard := range c.unreleased() {
		guard.abandon("the client was closed")
	}

	err := c.awaitReleases()
	c.endClose()
	c.directory.unpark(nil)
	c.tasks.shutAndWait()
	return err
}

// awaitReleases waits for as long as the server answers, since thousands of releases take a while.
func (c *Client) awaitReleases() error {
	done := make(chan struct{})
	c.tasks.start(func() {
		c.releases.shutAndWait()
		close(done)
	})
	for {
		before := c.answers.Load()
		select {
		case <-done:
			return nil
		case <-time.After(maxLimit):
		}
		if c.answers.Load() == before {
			return fmt.Errorf("tenure: closing: %w: some releases were not answered, so their keys "+
				"stay until their TTL ends", ErrUnavailable)
		}
	}
}

// sleep reports false if the client is closed before the time is over.
func (c *Client) sleep(span time.Duration) bool {
	select {
	case <-c.closed.Done():
		return false
	case <-time.After(span):
		return true
	}
}

func (c *Client) remember(guard *Guard) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.guards[guard] = struct{}{}
}

func (c *Client) forget(guard *Guard) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.guards, guard)
}

func (c *Client) unreleased() []*Guard {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Keys(c.guards))
}

// watchForSuspend sets the timers of all leases anew after the machine was suspended, since Go's
// timers have stood still meanwhile.
func (c *Client) watchForSuspend() {
	began, beganByLease := time.Now(), now()
	var known time.Duration
	for c.sleep(suspendCheck) {
		suspended := time.Duration(now()-beganByLease) - time.Since(began)
		if (suspended - known).Abs() < minSuspend {
			continue
		}
		known = suspended
		for _, guard := range c.unreleased() {
			guard.onTimer()
		}
	}
}

const (
	suspendCheck = 250 * time.Millisecond
	// minSuspend is far less than the margin of a lease, and more than two readings differ by.
	minSuspend = 10 * time.Millisecond
)
