package tenure

import (
	"context"
	"math"
	"time"

	"example.com/tenure/internal/clock"
	"example.com/tenure/internal/transport"
	"example.com/tenure/internal/wire"
)

// onTimer ends a lease that has expired, or makes a renewal that is due. The timer keeps running during the renewal,
// since that request may hang.
func (g *Guard) onTimer() {
	tasks := g.lock.client.tasks
	// Each call of a timer has its own goroutine, so the renewal needs no second one.
	if g.tick() && tasks.Enter() {
		defer tasks.Leave()
		g.renew()
	}
}

// tick begins the watch if that is due, and then does what [Guard.advance] does.
func (g *Guard) tick() (mustRenew bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := clock.Now()
	if now >= g.watchAt {
		g.watchPrimary(g.release.requested)
	}
	return g.advance(now)
}

// renewIfDue ends a lease that has expired, or starts a renewal that is due in the background. The caller holds g.mu.
func (g *Guard) renewIfDue() {
	if g.advance(clock.Now()) {
		g.lock.client.tasks.Start(g.renew)
	}
}

// advance ends a lease that has expired, or else sets its timer. It reports whether a renewal is due, which the caller
// must then make. The caller holds g.mu, and passes the time, since each reading of the clock is a system call.
func (g *Guard) advance(now clock.Instant) (mustRenew bool) {
	if g.checkClockAt(now) != nil {
		return false
	}
	mustRenew = now >= g.renewAt || g.isInDoubt && !g.isRenewing
	if mustRenew {
		g.renewAt = never
		g.isRenewing = true
		g.isInDoubt = false
	}
	g.setTimer(now)
	return mustRenew
}

func (g *Guard) nextEvent() clock.Instant {
	return min(g.renewAt, g.watchAt, g.trustedUntil, g.holdEnd)
}

// setTimer sets the timer to the next renewal, the watch or the end of the lease, whichever is first. The caller holds
// g.mu.
func (g *Guard) setTimer(now clock.Instant) {
	if g.loss == nil {
		g.timer.Reset(time.Duration(g.nextEvent() - now))
	}
}

func (g *Guard) renew() {
	options := &g.lock.options
	ttl := options.TTL
	sent := clock.Now()
	g.mu.Lock()
	if options.ManualRenewal {
		// A fixed lease is only checked, so ask for no more than it has left.
		ttl = max(time.Millisecond, time.Duration(g.trustedUntil-sent).Truncate(time.Millisecond))
	}
	// Leave the fence key out after a failure. While a slot migrates, a cluster may refuse a script with two keys, and
	// accept a script with one. The script of a share names all keys anyway.
	mayExtendFence := g.failure == nil || g.lock.isShare()
	withFence := sent >= g.fenceDue && mayExtendFence && !options.ManualRenewal
	g.mu.Unlock()

	start, failure := g.raiseTTL(g.values, wire.Renew{TTL: ttl, WithFence: withFence, IsRoutine: true})

	var failedAt clock.Instant
	if failure != nil {
		failedAt = clock.Now()
		g.reportFailedRenewal(failure)
		// If the renewal has timed out but is still under way, wait for its answer. A second renewal would only queue
		// behind it at the server.
		if late, isAnswered := transport.AwaitLate(failure); isAnswered {
			start = g.startOfValidity(late, sent)
			failure = g.applyRenewal(late, start, ttl)
		}
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	g.failure = failure
	g.isRenewing = false
	if failure != nil {
		g.renewAt = failedAt.Add(jittered(min(options.TTL/10, maxRenewalPause)))
		g.renewIfDue()
		return
	}
	if !options.ManualRenewal {
		g.renewAt = nextRenewal(start, ttl)
	}
	if withFence {
		g.fenceDue = sent.Add(fenceInterval)
	}
	if g.isWatching {
		// The key may have another primary by now.
		g.watchPrimary(sent)
	}
	g.renewIfDue()
}

func (g *Guard) reportFailedRenewal(failure error) {
	g.mu.Lock()
	isNews := g.failure == nil && g.loss == nil
	if !g.isReleased {
		g.lock.meter.count(renewalFailed)
	}
	g.failure = failure
	g.mu.Unlock()
	if isNews {
		// Log from a new goroutine: a log handler may block, and neither the next renewal nor Close may wait for it.
		go g.lock.client.logger.WarnContext(g.values, "tenure: a renewal failed", "key", g.lock.key, "error", failure)
	}
}

// extendConfirmed is raiseTTL for a caller, and is repeated while a replica comes back or is given up.
func (g *Guard) extendConfirmed(ctx context.Context, ttl time.Duration) error {
	var repeats transport.Repeats
	for {
		sent := clock.Now()
		_, err := g.raiseTTL(ctx, wire.Renew{TTL: ttl, WithFence: true})
		if !repeats.Pause(ctx, g.lock.client.primary, g.lock.key, sent, err) || g.Err() != nil {
			return err
		}
	}
}

// raiseTTL sends this renewal once for the guard's lock, and extends or ends the lease by its answer. It returns the time
// from which the new TTL counts, or an error if the outcome is unknown.
func (g *Guard) raiseTTL(ctx context.Context, request wire.Renew) (start clock.Instant, err error) {
	g.mu.Lock()
	g.longestTTL = max(g.longestTTL, request.TTL)
	sent := clock.Now()
	g.lastRequest = sent
	g.unsettledRenewals++
	g.mu.Unlock()
	request.Keys = g.lock.keys()
	request.Token = g.release.token
	result, err := g.release.session.Do(ctx, request, transport.RequestLimit(g.lock.options.TTL))
	if !result.WasResent && transport.OutcomeOf(err) != transport.Unknown {
		g.mu.Lock()
		g.unsettledRenewals--
		g.mu.Unlock()
	}
	if err != nil {
		return 0, err
	}
	start = g.startOfValidity(result, sent)
	return start, g.applyRenewal(result, start, request.TTL)
}

// startOfValidity returns when a renewal that was made at sent has left the client, since the server cannot have run it
// earlier. So a backlog in the client makes renewals rarer, and does not use up their validity.
func (g *Guard) startOfValidity(result transport.Result, sent clock.Instant) clock.Instant {
	if g.lock.options.ManualRenewal {
		// The check of a fixed lease must not prolong it.
		return sent
	}
	return sent.Add(result.Queued)
}

func (g *Guard) applyRenewal(result transport.Result, start clock.Instant, ttl time.Duration) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := clock.Now()
	// If the lease has ended meanwhile, ignore the answer: a lost lease stays lost.
	if g.checkClockAt(now) != nil {
		return nil
	}
	switch result.Kind {
	case wire.Renewed:
		g.lastRequest = now
		g.trustedUntil = max(g.trustedUntil, start.Add(clock.Trusted(ttl)))
	case wire.Gone, wire.Held, wire.WrongType:
		// The finish of an update releases the lock before its reply arrives.
		if !g.release.finish.mayHaveReleased() {
			g.lose(lossOf(result.Answer))
		}
	default:
		return result.Unexpected()
	}
	return nil
}

// nextRenewal returns when to renew a lease: after a third of its validity, which leaves two thirds for retries. The
// time is rounded down by up to 3 %, to a grid, so that the renewals of many leases fall due together and share
// scripts.
func nextRenewal(sent clock.Instant, ttl time.Duration) clock.Instant {
	interval := clock.Trusted(ttl) / 3
	due := sent.Add(interval)
	return due - due%clock.Instant(interval/32)
}

const (
	never = clock.Instant(math.MaxInt64)
	// fenceInterval is how often renewals also extend the fence key. So the fence key outlives the lock by at least
	// nine tenths of its retention.
	fenceInterval = wire.FenceRetention / 10
	// maxRenewalPause is the longest pause after a failed renewal, and so how soon a holder notices the end of an
	// outage.
	maxRenewalPause = 250 * time.Millisecond
)
