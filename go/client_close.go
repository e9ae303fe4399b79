package tenure

// The close of a client. A lease under which work is running is lost at the close, but keeps its key until that work
// has ended. So no other client begins in the middle of a step.

import (
	"errors"
	"fmt"
	"time"
)

// Close ends all waits and leases, and disconnects. Stop the work first.
//
// Work that is still running under [Lock.Run], [Lock.Once] or a [Batcher] loses its lease, which ends its context. Close
// waits up to 2 s for that work. The work keeps its key until it returns or the TTL ends, and releases the key even
// after Close has returned.
//
// The guards from [Lock.Acquire] are released at once, so other clients may have those locks. A MinHold still keeps
// its lock. The result of a job that has ended is recorded before its lock is released.
//
// Close unsubscribes from a StreamingCredentialsProvider, and waits up to 2 s for it.
//
// It returns [ErrUnavailable] if the server answers no release for 2 s. Those keys end with their TTL.
func (c *Client) Close() error { return c.close() }

func (c *Client) closeOnce() error {
	c.beginClose()
	c.servers.EndAttempts()
	// End the waits first, or a release would hand its lock to a waiter of this very client.
	c.acquisitions.ShutAndWait()
	c.queues.close()
	// Only the holder can write a job's result, so no release may overtake it.
	c.results.ShutAndWait()

	began, answers := time.Now(), c.servers.Answers()
	var keysLast time.Duration
	for _, guard := range c.unreleased() {
		keysLast = max(keysLast, guard.endAtClose())
	}
	_, hasWorkEnded := receiveWithin(c.interrupted.Idle(), maxLimit-lastReleases)
	// Work that has ended late may get too little time for its release.
	isLate := time.Since(began) > lastReleases
	err := c.awaitReleases(began, answers)
	if !hasWorkEnded || isLate && err != nil {
		go c.linger(keysLast)
		return err
	}
	c.disconnect()
	return err
}

// linger keeps a closed client connected until its work has released its keys, or they have expired.
func (c *Client) linger(keysLast time.Duration) {
	receiveWithin(c.interrupted.Idle(), keysLast)
	// Ignore the error, since each release logs its own.
	_ = c.awaitReleases(time.Now(), c.servers.Answers())
	c.disconnect()
}

// awaitReleases waits for all releases to end, and fails only if the server falls silent. It has no fixed timeout,
// since thousands of releases take a while. answers is how many the servers had given at the time since.
func (c *Client) awaitReleases(since time.Time, answers uint64) error {
	done := c.releases.Idle()
	for {
		// Leave the last releases some time, even if this process was stopped during the wait for the work.
		if _, isDone := receiveWithin(done, max(maxLimit-time.Since(since), lastReleases)); isDone {
			return nil
		}
		if c.servers.Answers() == answers {
			return fmt.Errorf("tenure: closing: %w: some releases were not answered, so their keys "+
				"stay until their TTL ends", ErrUnavailable)
		}
		since, answers = time.Now(), c.servers.Answers()
	}
}

func (c *Client) disconnect() {
	c.endClose()
	c.servers.Close()
	c.releases.ShutAndWait()
	c.tasks.ShutAndWait()
}

// setWorking notes whether work is running under the lease.
func (g *Guard) setWorking(isWorking bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.isWorking = isWorking
}

// endAtClose ends the lease, and releases it unless work is running. Otherwise it returns for how long the key may
// last. The holder's Release then returns [ErrLost].
func (g *Guard) endAtClose() (keyLasts time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.isReleased {
		return 0
	}
	if g.isWorking {
		g.isInterrupted = g.lock.client.interrupted.Enter()
		// checkClock comes first, so that an earlier expiry remains the reason.
		if g.checkClock() == nil {
			g.lose(errClientClosed)
			g.isLostByClose = true
		}
		return g.longestTTL
	}
	g.beginRelease(errClientClosed)
	g.result = g.loss
	close(g.released)
	return 0
}

var errClientClosed = errors.New("the client was closed")

// lastReleases is the part of Close's 2 s in which it no longer waits for work, so that the last releases are answered.
const lastReleases = 250 * time.Millisecond

// Close leaves part of its time for running work.
const _ = uint64(maxLimit - lastReleases - 1)
