package tenure

// The finish of an update: one script commits, and then releases the lock. It is sent, resent and confirmed as any
// commit is. The lease must not take that release for a loss.

import (
	"context"
	"errors"
	"fmt"

	"example.com/tenure/internal/transport"
	"example.com/tenure/internal/wire"
)

// finishState is what a guard knows about the finish of its update.
type finishState int

const (
	// noFinish says that no finish was sent, or that the server has certainly not run it.
	noFinish finishState = iota
	// finishUnderWay says that the finish awaits its reply.
	finishUnderWay
	// finishInDoubt says that the finish has ended without showing a release, although a copy of it may have made one.
	finishInDoubt
	// finishReleased says that the finish has released the lock.
	finishReleased
)

// mayHaveReleased reports whether the finish may have released the lock, so that a missing key is no loss.
func (f finishState) mayHaveReleased() bool { return f != noFinish }

// withholdsLoss reports whether a loss must be neither counted nor logged now. [Guard.endFinish] reports it if the
// finish fails.
func (f finishState) withholdsLoss() bool { return f == finishUnderWay || f == finishReleased }

// finish commits these writes, which may be none, under one lock. Unless that has released the lock, the caller must.
func (d Data) finish(ctx context.Context, writes [][]any) error {
	ctx = unwatched(ctx)
	guard := d.leases[0]
	call, err := wire.NewFinish(d.leases.grants(), writes)
	if err != nil {
		return d.leases.failure(committing, ErrInvalid, err)
	}
	// As a release does, let the next callers of the local queue join the server's queue first.
	awaitJoins(guard.release.joins)
	confirmer, err := d.leases.admitCommit(ctx, d.route(), call)
	if err != nil {
		return err
	}
	release, isHeld := guard.beginFinish()
	if !isHeld {
		return d.leases.refusal()
	}
	call.AddRelease(release)
	delivered := d.leases.deliverCommit(ctx, d.route(), call, confirmer)
	guard.endFinish(call.HasReleased(delivered.reply), delivered.err)
	return d.leases.confirmCommit(ctx, d.route(), call, delivered)
}

// beginFinish marks the lease as finishing, and returns the release that the finish carries. It reports false if the
// lease has ended.
func (g *Guard) beginFinish() (_ wire.Release, isHeld bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.loss != nil {
		return wire.Release{}, false
	}
	g.release.finish = finishUnderWay
	// The next holder may begin before the reply arrives, so no goroutine of the function may still see a valid lease.
	for _, cancel := range g.cancels {
		cancel(errFinishing)
	}
	return g.release.firstRequest(g.longestTTL), true
}

var errFinishing = fmt.Errorf("tenure: %w: the function of its update has returned", ErrLost)

// endFinish records the result of sending a finish, before any replica has confirmed it. If the finish has released the
// lock, the lease ends without a request.
func (g *Guard) endFinish(hasReleased bool, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if hasReleased {
		g.release.finish = finishReleased
		g.beginRelease(errReleased)
		close(g.released)
		return
	}
	g.release.finish = finishInDoubt
	if err != nil && transport.OutcomeOf(err) != transport.Unknown {
		g.release.finish = noFinish
	}
	if loss, isLost := errors.AsType[*lockError](g.loss); isLost {
		g.reportLoss(loss.cause)
	}
}
