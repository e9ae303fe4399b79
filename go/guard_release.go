package tenure

import (
	"context"
	"errors"
	"fmt"
	"time"

	"example.com/tenure/internal/clock"
	"example.com/tenure/internal/transport"
	"example.com/tenure/internal/wire"
)

// release removes a lock token from a lock and its queue.
type release struct {
	lock         *Lock
	session      transport.Session
	token, entry string
	// wait describes the caller's wait, and is nil if the lock token has not waited. If it is set, the release reports
	// what its local queue knows of timeouts.
	wait *endedWait
	// joins are closed once the next callers of the local queue have joined the server's queue. The release waits
	// briefly for them, to keep the order.
	joins []chan struct{}
	// hasTimedOut says that the caller's time has run out, during its wait or its work.
	hasTimedOut bool
	// leavesTombstone keeps a request that arrives later from taking the lock.
	leavesTombstone bool
	// mayBeRenewed says that a renewal may still reach the server, and prolong the key.
	mayBeRenewed bool
	// hasLongTTL says that the key may last for longer than [wire.LongTTL].
	hasLongTTL bool
	// cooling, if set, is the value that replaces the lock token at the key until keepUntil, to enforce MinHold.
	cooling   string
	keepUntil clock.Instant
	// endsHold says that the lease was still valid at this release. held is how long it was held.
	endsHold bool
	held     time.Duration
	// requested is when the attempt that got the lock was sent.
	requested clock.Instant
	// isUndo says that this release cleans up after attempts that gave no caller the lock.
	isUndo bool
	// undoesEntry says that this is an undo whose lock token may be in the server's queue.
	undoesEntry bool
	// isPrecaution says that the server has refused all attempts with an error. The undo is then sent only because a
	// script may have written something before it failed.
	isPrecaution bool
	// finish says whether the finish of an update has made this release. It needs the guard's mutex until the release
	// starts, and does not change afterwards.
	finish finishState
	// confirmed is closed when a repetition is answered. It is made only once the first request has failed.
	confirmed chan struct{}
}

// endedWait is what a release keeps of a caller's wait: its length, its timeout and its rank.
type endedWait struct {
	span, limit time.Duration
	rank        time.Time
}

// start sends the release in the background, and repeats it if it fails. The channel gets the first result.
func (r *release) start(ctx context.Context, keyLasts time.Duration) <-chan error {
	client := r.lock.client
	first := make(chan error, 1)
	if r.finish == finishReleased {
		r.report(first, nil)
		return first
	}
	if !client.releases.Enter() {
		first <- r.closedError()
		return first
	}
	pending := client.pending.Begin(r.lock.key)
	request := r.firstRequest(keyLasts)
	done := func(result transport.Result, err error) {
		if err == nil && !result.HasMore && !r.mustServeShares(result.Answer) {
			client.pending.End(pending)
			r.report(first, r.judge(result, nil))
			client.releases.Leave()
			return
		}
		// Further requests are needed. Send them from a new goroutine, since this callback must not block.
		go func(result transport.Result) {
			defer client.releases.Leave()
			r.removeDeadWaiters(ctx, result.Answer)
			client.pending.End(pending)
			r.confirmed = make(chan struct{})
			r.report(first, r.judge(result, err))
			r.serveShares(ctx, result.Answer)
			if err != nil && r.repeat(ctx, clock.Now().Add(keyLasts), err) {
				close(r.confirmed)
			}
		}(result)
	}
	if len(r.joins) > 0 {
		go func() {
			awaitJoins(r.joins)
			r.session.Release(ctx, request, done)
		}()
		return first
	}
	r.session.Release(ctx, request, done)
	return first
}

// awaitJoins waits until all these channels are closed, or undoTimeout has passed. A share's release has hundreds, so
// they share one timer, and need none if all are closed already.
func awaitJoins(joins []chan struct{}) {
	end := time.Now().Add(undoTimeout)
	var timeout <-chan time.Time
	for _, join := range joins {
		select {
		case <-join:
			continue
		default:
		}
		if timeout == nil {
			timeout = time.After(time.Until(end))
		}
		select {
		case <-join:
		case <-timeout:
			// Wait a little longer if this process was frozen or starved of CPU.
			var oversleep transport.Oversleep
			receiveWithin(join, oversleep.Grace(end))
			return
		}
	}
}

func (r *release) closedError() error {
	return r.lock.failure("releasing", ErrClosed, errors.New("the key stays until its TTL ends"))
}

// isConfirmed reports whether a repetition was answered.
func (r *release) isConfirmed() bool {
	select {
	case <-r.confirmed:
		return true
	default:
		return false
	}
}

func (r *release) report(first chan<- error, result error) {
	if r.endsHold {
		r.lock.meter.countRelease(result, r.held)
	}
	if !r.isUndo && r.lock.client.isQuorum() {
		r.lock.client.queues.passOn(r.lock, time.Duration(clock.Now()-r.requested))
	}
	first <- result
}

// repeat resends a failed release with growing pauses, until it is answered or the key must have expired. It goes on
// even after the server refuses it, since nobody else would retry once an operator has corrected the server. Only an
// undo with isPrecaution stops at a refusal, and only one that outlastsKey goes on after the expiry.
func (r *release) repeat(ctx context.Context, expiry clock.Instant, err error) (isAnswered bool) {
	client := r.lock.client
	if r.leavesTombstone || r.mayBeRenewed {
		expiry = expiry.Add(transport.LatestArrival)
	}
	if r.isUndo {
		client.servers.AddFailedUndos(r.lock.key, 1)
		defer client.servers.AddFailedUndos(r.lock.key, -1)
	}
	r.logFailure(ctx, err)
	for pause := transport.MinReleasePause; err != nil; pause = min(2*pause, transport.MaxReleasePause) {
		if r.isPrecaution && wire.IsRefusal(err) {
			return false
		}
		next := clock.Now().Add(jittered(pause))
		if late, isAnswered := transport.AwaitLate(err); isAnswered {
			r.removeDeadWaiters(ctx, late.Answer)
			r.serveShares(ctx, late.Answer)
			return true
		}
		if clock.Until(expiry) <= 0 && !r.outlastsKey(err) {
			return false
		}
		if !client.sleep(clock.Until(next)) {
			return false
		}
		var result transport.Result
		result, err = r.send(ctx)
		r.serveShares(ctx, result.Answer)
	}
	return true
}

// logFailure logs in the background, since a log handler may block, and the lock stays taken until the release is
// repeated.
func (r *release) logFailure(ctx context.Context, err error) {
	message := "tenure: a release was not answered"
	if wire.IsRefusal(err) {
		message = "tenure: the server has refused a release"
	}
	client := r.lock.client
	client.tasks.Start(func() { client.logger.WarnContext(ctx, message, "key", r.lock.key, "error", err) })
}

// outlastsKey reports whether a release that has failed with err is still needed once the key must have expired. That
// holds for the undo of a queue entry, unless the refusal is permanent. Other waiters keep the queue from expiring, so
// the entry could get the lock at any later time, and block it for a TTL.
func (r *release) outlastsKey(err error) bool {
	return r.undoesEntry && !wire.IsPermanent(err)
}

// send sends the release, and further requests while dead waiters remain. It returns the result of the first request.
func (r *release) send(ctx context.Context) (transport.Result, error) {
	result, err := r.session.Do(ctx, r.request(), maxLimit)
	r.removeDeadWaiters(ctx, result.Answer)
	return result, err
}

// removeDeadWaiters repeats the release while the server reports more dead waiters at the head of the queue.
func (r *release) removeDeadWaiters(ctx context.Context, answer wire.Answer) {
	for round := 0; round < maxServingRounds && answer.HasMore; round++ {
		// Ignore an error, which ends the loop: the waiters' own polls then find the free lock.
		result, _ := r.session.Do(ctx, r.request(), maxLimit)
		answer = result.Answer
	}
}

// serveShares lets in the readers or permit holders who waited behind a writer that has left the queue. Only the
// scripts for shares can admit them, so it triggers one by releasing a made-up reader's token.
func (r *release) serveShares(ctx context.Context, answer wire.Answer) {
	if !r.mustServeShares(answer) {
		return
	}
	reader := r.lock.Reader()
	unused := &release{lock: reader, session: r.session, token: reader.newToken()}
	// Ignore an error: the next renewal or poll of a share then admits those waiters.
	_, _ = unused.send(ctx)
}

func (r *release) mustServeShares(answer wire.Answer) bool {
	return r.entry != "" && answer.Holder == wire.SharedValue
}

// firstRequest is request with the report of timeouts. Later requests have none, since a repeated report would count
// twice.
func (r *release) firstRequest(keyLasts time.Duration) wire.Release {
	r.hasLongTTL = keyLasts > wire.LongTTL
	request := r.request()
	if r.wait != nil {
		request.Timeouts = r.lock.client.queues.report(r)
	}
	return request
}

func (r *release) request() wire.Release {
	request := wire.Release{Keys: r.lock.keys(), Token: r.token, Entry: r.entry, Tombstone: r.leavesTombstone}
	request.OtherLibraries = r.lock.options.OtherLibraries
	request.HasLongTTL = r.hasLongTTL
	if r.cooling != "" {
		if left := clock.Until(r.keepUntil); left > 0 {
			request.CoolDown = &wire.CoolDown{Token: r.cooling, Span: left + time.Millisecond}
		}
	}
	return request
}

// judge turns the result of a release into the error for its caller, or nil.
func (r *release) judge(result transport.Result, err error) error {
	if err != nil {
		return r.lock.failure("releasing", ErrUnavailable, err)
	}
	switch result.Kind {
	case wire.Released:
		return nil
	case wire.Free, wire.AlreadyReleased, wire.Held, wire.WrongType:
		if (result.WasResent || r.finish.mayHaveReleased()) && result.Kind != wire.WrongType {
			// An earlier copy or a finish may have freed the lock. So report success, and not a lost lease.
			return nil
		}
		return r.lock.failure("releasing", ErrLost, lossOf(result.Answer))
	default:
		return r.lock.failure("releasing", ErrUnavailable, result.Unexpected())
	}
}

// lossOf says why a renewal or a release has not found its lock token at the key.
func lossOf(answer wire.Answer) error {
	switch answer.Kind {
	case wire.Held:
		return fmt.Errorf("it belongs to %s", wire.HolderOf(answer.Holder))
	case wire.WrongType:
		return fmt.Errorf("the key holds a %.20s", answer.Type)
	default:
		return errors.New("the key is gone from the server")
	}
}

// maxServingRounds limits the requests of removeDeadWaiters. Each request removes 64 dead waiters, so only a faulty
// server reaches this limit.
const maxServingRounds = 10_000
