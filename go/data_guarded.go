package tenure

// Guarded reads and writes of data in Redis. Package wire has their requests and replies.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/clock"
	"example.com/tenure/internal/transport"
	"example.com/tenure/internal/wire"
)

// Read is [Data.Read] over your own Redis client, with the conditions of [Guard.Commit].
func (g *Guard) Read(ctx context.Context, rdb redis.UniversalClient, command ...any) *redis.Cmd {
	return leases{g}.read(ctx, usersClient{rdb}, command)
}

// Commit is [Data.Commit] over your own Redis client, for data that needs another login or that client's hooks.
// The client must reach the lock's server and database, and cannot be a [redis.Ring]. To follow a failover
// promptly, it needs ContextTimeoutEnabled. In a cluster, also set ClusterStateReloadInterval to 2 s.
// At an address that can move to another server, set ConnMaxLifetime to 2 s.
//
// Unlike those of [Data.Commit], these commits are not kept in order, so a delayed one could overwrite a later one.
// Release the lock after [ErrUnavailable]. Do not mix this method with [Data.Commit] in one hold.
func (g *Guard) Commit(ctx context.Context, rdb redis.UniversalClient, queue func(redis.Pipeliner)) error {
	return leases{g}.commit(ctx, usersClient{rdb}, queue)
}

// Read is [Guard.Read] on a server that has the grants of all locks.
func (s *SetGuard) Read(ctx context.Context, rdb redis.UniversalClient, command ...any) *redis.Cmd {
	return leases(s.guards).read(ctx, usersClient{rdb}, command)
}

// Commit is [Guard.Commit] while all locks are held. In a cluster, they need one hash tag.
func (s *SetGuard) Commit(ctx context.Context, rdb redis.UniversalClient, queue func(redis.Pipeliner)) error {
	return leases(s.guards).commit(ctx, usersClient{rdb}, queue)
}

// dataRoute carries guarded calls, over tenure's connections or the user's Redis client. Its String names the route in
// errors.
type dataRoute interface {
	fmt.Stringer
	// client returns the go-redis client whose pipeline collects a commit's commands, and whose type shows how keys are
	// routed.
	client() redis.UniversalClient
	// prepare readies a call for this route, or returns why the route cannot carry it.
	prepare(*wire.GuardedCall) error
	send(context.Context, *wire.GuardedCall) (any, error)
}

// usersClient is the route of [Guard.Read] and [Guard.Commit].
type usersClient struct{ rdb redis.UniversalClient }

func (usersClient) String() string { return "the Redis client" }

func (u usersClient) client() redis.UniversalClient { return u.rdb }

func (usersClient) prepare(*wire.GuardedCall) error { return nil }

func (u usersClient) send(ctx context.Context, call *wire.GuardedCall) (any, error) {
	return transport.SendGuarded(ctx, u.rdb, call)
}

// leases are the guards that protect a read, a commit or a transaction, in the order of their keys.
type leases []*Guard

// check returns why these leases cannot protect any data.
func (l leases) check(operation string) error {
	for _, g := range l {
		if g.lock.isShare() {
			return g.lock.failure(operation, ErrInvalid, errDataUnderShare)
		}
	}
	return l.refusal()
}

// refusal returns an error that matches [ErrRefused] if any lease has ended, and otherwise nil. Only a call that has
// written nothing may return that error.
func (l leases) refusal() error {
	now := clock.Now()
	for _, g := range l {
		if loss := g.errAt(now); loss != nil {
			g.isWatched.Store(true)
			return fmt.Errorf("%w; %w", loss, ErrRefused)
		}
	}
	return nil
}

// failure returns the error of a guarded call. After a loss, that error may stop the work as a refusal would.
func (l leases) failure(operation string, kind, cause error) error {
	for _, g := range l {
		if g.Err() != nil {
			g.isWatched.Store(true)
		}
	}
	return l[0].lock.failure(operation, kind, cause)
}

func (l leases) grants() []wire.GrantID {
	grants := make([]wire.GrantID, len(l))
	for i, g := range l {
		grants[i] = wire.NewGrantID(g.lock.keys(), g.release.token, g.fencingToken)
	}
	return grants
}

func (l leases) read(ctx context.Context, route dataRoute, commands ...[]any) *redis.Cmd {
	ctx = unwatched(ctx)
	if err := checkDataClient(route.client()); err != nil {
		return redis.NewCmdResult(nil, l.failure(reading, ErrInvalid, err))
	}
	call, err := wire.NewGuardedRead(l.grants(), commands)
	if err != nil {
		return redis.NewCmdResult(nil, l.failure(reading, ErrInvalid, err))
	}
	if err := l.admit(ctx, reading, route, call); err != nil {
		return redis.NewCmdResult(nil, err)
	}
	value, err := l.send(ctx, route, call)
	if err != nil && err != redis.Nil {
		err = l.explain(ctx, reading, route, err)
	}
	return redis.NewCmdResult(value, err)
}

func (l leases) commit(ctx context.Context, route dataRoute, queue func(redis.Pipeliner)) error {
	ctx = unwatched(ctx)
	call, err := l.newCommit(route, queue)
	if err != nil {
		return err
	}
	return l.running().track(ctx, func() error { return l.sendCommit(ctx, route, call) })
}

func (l leases) newCommit(route dataRoute, queue func(redis.Pipeliner)) (*wire.GuardedCall, error) {
	if err := checkDataClient(route.client()); err != nil {
		return nil, l.failure(committing, ErrInvalid, err)
	}
	commands, err := collectCommands(route.client().Pipeline(), queue)
	if err != nil {
		return nil, l.failure(committing, ErrInvalid, err)
	}
	call, err := wire.NewGuardedCommit(l.grants(), commands)
	if err != nil {
		return nil, l.failure(committing, ErrInvalid, err)
	}
	return call, nil
}

func (l leases) sendCommit(ctx context.Context, route dataRoute, call *wire.GuardedCall) error {
	confirmer, err := l.admitCommit(ctx, route, call)
	if err != nil {
		return err
	}
	delivered := l.deliverCommit(ctx, route, call, confirmer)
	return l.confirmCommit(ctx, route, call, delivered)
}

// admitCommit is [leases.admit] for a commit. It also notes which primary must confirm it.
func (l leases) admitCommit(ctx context.Context, route dataRoute, call *wire.GuardedCall) (transport.Confirmer, error) {
	if err := l.admit(ctx, committing, route, call); err != nil {
		return transport.Confirmer{}, err
	}
	confirmer := l[0].lock.client.primary.ConfirmerOf(call.Receipt).OverUsersClient()
	if confirmer.Check() != nil {
		return confirmer, l.unapplied(committing, errors.New("the lock's primary is not known, so nothing was sent; retry"))
	}
	return confirmer, nil
}

// commitOutcome is the result of sending a commit, before the replicas have confirmed it.
type commitOutcome struct {
	reply any
	err   error
	// confirmer asks the replicas of the primary at which the commit has run.
	confirmer transport.Confirmer
	// receiptEnd is the earliest time at which the commit's receipt can expire.
	receiptEnd clock.Instant
}

// deliverCommit sends an admitted commit. The caller must pass the outcome to [leases.confirmCommit].
func (l leases) deliverCommit(ctx context.Context, route dataRoute, call *wire.GuardedCall, confirmer transport.Confirmer) commitOutcome {
	delivered := commitOutcome{confirmer: confirmer, receiptEnd: clock.Now().Add(wire.ReceiptTTL)}
	delivered.reply, delivered.err = l.send(ctx, route, call)
	// Over its own connections, the transport knows better where the commit has run.
	if committed, isOwn := delivered.reply.(transport.Committed); isOwn {
		delivered.reply = committed.Reply
		delivered.confirmer = committed.Confirmer
	}
	return delivered
}

// confirmCommit has the replicas confirm a commit that was sent, and returns the error for its caller, or nil.
func (l leases) confirmCommit(ctx context.Context, route dataRoute, call *wire.GuardedCall, delivered commitOutcome) error {
	err := delivered.err
	if clock.Until(delivered.receiptEnd) <= 0 && transport.OutcomeOf(err) != transport.NotSent {
		return l.failure(committing, errMaybeApplied, fmt.Errorf(
			"it took %v or longer, so a retry may have applied it twice", wire.ReceiptTTL))
	}
	if err == nil && delivered.confirmer.IsNeeded() {
		// Wait for the replicas even if one of the commit's commands has failed, since that error tells the caller that
		// the earlier commands were applied.
		err = awaitReplicas(ctx, delivered.confirmer)
	}
	if err == nil {
		err = call.ReadOutcome(delivered.reply)
	}
	if err != nil {
		return l.explain(ctx, committing, route, err)
	}
	return nil
}

// send sends a guarded call with a time limit: the shortest TTL, but at least minDataLimit. Without it, a call on a
// dead connection could hang while renewals keep the lease alive. Unless go-redis has ContextTimeoutEnabled, only its
// ReadTimeout interrupts a request.
func (l leases) send(ctx context.Context, route dataRoute, call *wire.GuardedCall) (any, error) {
	limit := maxSpan
	for _, guard := range l {
		limit = min(limit, max(guard.lock.options.TTL, minDataLimit))
	}
	if lease, isOfLease := ctx.(leaseContext); isOfLease {
		// admit has just checked this lease. A child context would check it three more times, each with a system call.
		ctx = lease.Context
	}
	call.MayGather = len(l) == 1 && l[0].wasUncontended
	deadline := time.Now().Add(limit)
	limited, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	value, err := sendGuarded(limited, route, call)
	// Compare the time and do not ask limited.Err, which may still be nil: the socket's deadline can fire before the
	// context's timer.
	hasExpired := !time.Now().Before(deadline)
	// If our own time limit has expired, do not wrap DeadlineExceeded. The caller would think that its context had
	// ended.
	if errors.Is(err, context.DeadlineExceeded) && hasExpired && ctx.Err() == nil {
		cause := fmt.Errorf("%v got no answer within %v: %v", route, limit, err)
		return nil, &transport.Failure{Outcome: transport.OutcomeOf(err), Cause: cause}
	}
	return value, err
}

// sendGuarded repeats a call for a while if its slot migrates. A commit's receipt makes that safe.
func sendGuarded(ctx context.Context, route dataRoute, call *wire.GuardedCall) (any, error) {
	value, err := route.send(ctx, call)
	if err == nil {
		return value, nil
	}
	retryEnd := clock.Now().Add(maxLimit)
	for errors.As(err, new(wire.Migrating)) && clock.Until(retryEnd) > 0 {
		select {
		case <-time.After(migrationPause):
		case <-ctx.Done():
			return nil, err
		}
		refusal := err
		value, err = route.send(ctx, call)
		if transport.OutcomeOf(err) == transport.NotSent {
			// Return the earlier refusal: that request was sent, so the call must not count as unsent.
			return nil, refusal
		}
	}
	return value, err
}

// awaitReplicas returns once the primary's replicas have a commit. A renewal would not do: it also
// succeeds at a new primary that lacks the commit.
func awaitReplicas(ctx context.Context, confirmer transport.Confirmer) error {
	isConfirmed, err := confirmer.Confirm(ctx)
	if err != nil {
		// Do not wrap err. If it says that the confirmation was not sent, the caller would wrongly conclude that the
		// commit was not sent either.
		return fmt.Errorf("the replicas have not confirmed it: %v", err)
	}
	if !isConfirmed {
		return errors.New("the lock's primary does not have it, as after a failover")
	}
	return nil
}

// admit runs the checks that precede a guarded call, and returns why the call must not be sent, or nil.
func (l leases) admit(ctx context.Context, operation string, route dataRoute, call *wire.GuardedCall) error {
	if l[0].lock.client.isQuorum() {
		return l.failure(operation, ErrInvalid, errDataOnQuorum)
	}
	if err := route.prepare(call); err != nil {
		return l.failure(operation, ErrInvalid, err)
	}
	if err := l.check(operation); err != nil {
		return err
	}
	if ctx.Err() != nil {
		return l.unapplied(operation, endOf(ctx))
	}
	err := l[0].lock.client.checkColocation(ctx, route.client(), call.ColocatedKeys)
	if err != nil && errors.As(err, new(notColocated)) {
		return l.failure(operation, ErrInvalid, err)
	}
	if err != nil {
		return l.unapplied(operation, err)
	}
	// Check the leases again, since asking whether the keys share a server may have taken a while.
	return l.refusal()
}

// unapplied returns the error of a call that has certainly written nothing. If a lease is lost, it reports the loss
// instead of the cause, since the loss also ends the work's context.
func (l leases) unapplied(operation string, cause error) error {
	if refused := l.refusal(); refused != nil {
		return refused
	}
	return l.failure(operation, errNoAnswer, cause)
}

// explain turns the failure of a call into an error for the caller.
func (l leases) explain(ctx context.Context, operation string, route dataRoute, err error) error {
	missing, isMissing := errors.AsType[wire.MissingGrant](err)
	switch {
	case errors.As(err, new(wire.Rejection)):
		return l.failure(operation, ErrInvalid, err)
	case isMissing:
		return l.explainMissingGrant(ctx, operation, route, missing)
	case operation == committing && transport.OutcomeOf(err) == transport.Refused:
		return l.unapplied(operation, fmt.Errorf("%w; nothing was written", err))
	case operation == committing && errors.As(err, new(wire.Migrating)):
		return l.failure(operation, errNoAnswer, fmt.Errorf("%w; nothing was written, unless the commit was "+
			"resent, so release the lock, acquire it again, and read before you retry", err))
	case operation == committing && transport.OutcomeOf(err) != transport.NotSent:
		return l.failure(operation, errMaybeApplied, fmt.Errorf(
			"%w; to find out, release the lock, acquire it again, and read", err))
	default:
		return l.unapplied(operation, err)
	}
}

// explainMissingGrant returns the error for a call whose server lacks the grant. Either a lease is lost, or the call
// has reached the wrong server. To find out which, it extends the leases at the lock's own server, which also ends any
// lease that is lost.
func (l leases) explainMissingGrant(ctx context.Context, operation string, route dataRoute, missing wire.MissingGrant) error {
	err := lossFirst(concurrently(len(l), func(i int) error { return l[i].Extend(ctx, l[i].lock.options.TTL) }))
	if refused := l.refusal(); refused != nil {
		return refused
	}
	switch {
	case err != nil:
		return l.failure(operation, ErrUnavailable, fmt.Errorf(
			"the data's server does not have the grant, and the lock's server has not answered: %v", err))
	case missing.KnowsLock || l.mayHaveFormerPrimary():
		return l.failure(operation, errNoAnswer, fmt.Errorf(
			"the lock is held, but %v reaches a server without this grant, such as a replica "+
				"or a former primary; retry when it reaches the primary", route))
	default:
		return l.failure(operation, ErrInvalid, fmt.Errorf(
			"the lock is held, but %v reaches another database or server; keep the data in "+
				"the lock's database", route))
	}
}

// mayHaveFormerPrimary reports whether connections to the lock's address may lead to two primaries.
func (l leases) mayHaveFormerPrimary() bool {
	lock := l[0].lock
	return lock.standing().MayHaveFormerPrimary
}

// collectCommands returns the name and the arguments of each command that queue adds to this empty pipeline.
func collectCommands(pipeline redis.Pipeliner, queue func(redis.Pipeliner)) ([][]any, error) {
	if queue == nil {
		return nil, errors.New("the function is nil")
	}
	pipe := &queueOnly{Pipeliner: pipeline}
	queue(pipe)
	if pipe.triedToSend {
		return nil, errOnlyQueue
	}
	commands := make([][]any, 0, pipe.Len())
	for _, command := range pipe.Cmds() {
		// These commands never get a reply. Set an error on each, or the user could mistake its zero value for a reply.
		command.SetErr(errNoReply)
		commands = append(commands, command.Args())
	}
	return commands, nil
}

// queueOnly is a pipeline that collects commands and refuses to send them, so that none bypasses the guard.
type queueOnly struct {
	redis.Pipeliner
	triedToSend bool
}

func (p *queueOnly) Pipeline() redis.Pipeliner   { return p }
func (p *queueOnly) TxPipeline() redis.Pipeliner { return p }

func (p *queueOnly) Exec(context.Context) ([]redis.Cmder, error) {
	p.triedToSend = true
	return nil, fmt.Errorf("tenure: %w: %w", ErrInvalid, errOnlyQueue)
}

func (p *queueOnly) Pipelined(ctx context.Context, _ func(redis.Pipeliner) error) ([]redis.Cmder, error) {
	return p.Exec(ctx)
}

func (p *queueOnly) TxPipelined(ctx context.Context, _ func(redis.Pipeliner) error) ([]redis.Cmder, error) {
	return p.Exec(ctx)
}

var (
	errDataUnderShare = errors.New("readers and permit holders do not exclude each other; use the exclusive lock")
	errDataOnQuorum   = errors.New("the lock and its Redis data must be on one primary, which a quorum is not; use " +
		"Fence for SQL, or the fencing token")

	errOnlyQueue = errors.New("the function must only queue commands, without Exec or Pipelined; tenure sends them")
	errNoReply   = fmt.Errorf("tenure: %w: a queued write has no reply; compute the value from your reads", ErrInvalid)
)

const (
	reading    = "reading under"
	committing = "committing under"
)

const (
	migrationPause = 50 * time.Millisecond
	// minDataLimit is a guarded call's shortest time limit: connecting may take seconds, whatever the TTL.
	minDataLimit = 5 * time.Second
)

const (
	// A guarded call has time for three tries.
	_ = uint64(minDataLimit - 3*transport.FirstDataTimeout)
	// A copy of a commit that is sent in the first half of its receipt's TTL still finds that receipt.
	_ = uint64(wire.ReceiptTTL/2 - transport.LatestArrival)
)
