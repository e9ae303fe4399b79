package tenure

// A batch of orders is one ordinary acquisition, so this file needs only the public API.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"sync"
	"time"
)

// Batcher lets one hold of a lock serve all orders that wait for it in this process. Orders join a batch
// until it is granted or full, so a lone order waits for no others.
//
// Create one and share it. Do not copy or change it after its first use. It needs no closing.
type Batcher[K comparable, V, R any] struct {
	// Lock returns the lock for a key, which must be exclusive. Set its MaxHold, since Wait does not limit the work.
	Lock func(key K) *Lock
	// Work serves one batch, and returns a result for each ID. It is never repeated. It runs on a goroutine of
	// its own, with a context that has no caller's values, and that ends with the lease or once all callers have left.
	Work func(ctx context.Context, guard *Guard, key K, orders []Order[V]) (map[string]R, error)
	// Wait is how long each order may wait for the lock. It must be positive.
	Wait time.Duration
	// MaxSize is the largest number of orders in a batch: 100 by default.
	MaxSize int

	mu sync.Mutex
	// open has the batch that the next order for a key may join.
	open map[K]*orderBatch[V, R]
}

// Order is what one caller has given to [Batcher.Submit]. No ID occurs twice in a batch.
type Order[V any] struct {
	ID    string
	Value V
}

// BatchError says that the work of a [Batcher] has failed, has panicked, or has returned no result for this order.
// The order may have been stored.
//
// It matches no other error, since an [ErrBusy] or sql.ErrNoRows of the work may be about another order.
type BatchError struct {
	// Cause is the same value for all callers of a failed batch, so do not change what it points to.
	Cause error
}

func (e *BatchError) Error() string {
	return fmt.Sprintf("tenure: the batch has failed, and the order may have been stored; repeat it with the same ID: %v", e.Cause)
}

// orderBatch needs the mutex of its Batcher.
type orderBatch[V, R any] struct {
	waiting []*submission[V, R]
	// callers counts those who still want an answer from this batch.
	callers int
	cancel  context.CancelFunc
}

// submission is the place of an order in one batch.
type submission[V, R any] struct {
	order   Order[V]
	batch   *orderBatch[V, R]
	isTaken bool
	// done is closed once result and err are set.
	done   chan struct{}
	result R
	err    error
}

// Submit adds an order to the next batch for this key, and returns its result. The ID must not be empty.
// If the batch already has that ID, the order waits for a later batch, where the work must recognize the repetition.
//
// When Wait is over, it returns the lock's last error, unless the work has taken the order. [ErrBusy] says that
// the work has not seen this call, though it may have seen another with the same ID. After [ErrLost],
// [ErrUnavailable] or a [BatchError], the order may have been stored. Bad settings give [ErrInvalid].
//
// If ctx ends first, the error matches the context's error and [ErrUnavailable], and the work may still be
// using the value. So give ctx enough time for both Wait and the work.
func (b *Batcher[K, V, R]) Submit(ctx context.Context, key K, id string, value V) (R, error) {
	var none R
	if err := b.check(id); err != nil {
		return none, fmt.Errorf("tenure: submitting an order: %w: %v", ErrInvalid, err)
	}
	deadline := time.Now().Add(b.Wait)
	// The first batch needs no timer: it began no later than this call, and only it can say why the wait has failed.
	var timeout <-chan time.Time
	var last error
	for ctx.Err() == nil {
		s := b.join(key, Order[V]{ID: id, Value: value})
		select {
		case <-s.done:
		case <-ctx.Done():
		case <-timeout:
			if b.withdraw(key, s) {
				return none, last
			}
		}
		select {
		case <-s.done:
		case <-ctx.Done():
			if b.withdraw(key, s) {
				continue
			}
			if b.abandon(key, s) {
				return none, fmt.Errorf("tenure: submitting an order: %w: the work has taken it, so it may be stored; "+
					"repeat it with the same ID: %w", ErrUnavailable, ctx.Err())
			}
		}
		mayRejoin := !s.isTaken && errors.Is(s.err, context.DeadlineExceeded)
		if !mayRejoin || time.Until(deadline) <= 0 {
			return s.result, s.err
		}
		last = s.err
		timeout = time.After(time.Until(deadline))
	}
	// The batch has not said why it is waiting, and an outage must not pass for a busy lock.
	return none, fmt.Errorf("tenure: submitting an order: %w: it was withdrawn before Wait was over: %w", ErrUnavailable, ctx.Err())
}

func (b *Batcher[K, V, R]) check(id string) error {
	switch {
	case b.Lock == nil:
		return errors.New("the batcher's Lock is nil")
	case b.Work == nil:
		return errors.New("the batcher's Work is nil")
	case b.Wait <= 0:
		return fmt.Errorf("the batcher's Wait is %v; it must be positive", b.Wait)
	case b.MaxSize < 0:
		return fmt.Errorf("the batcher's MaxSize is %d; it must be positive, or zero for the default", b.MaxSize)
	case id == "":
		return errors.New("the ID is empty; give each order its own")
	}
	return nil
}

func (b *Batcher[K, V, R]) join(key K, order Order[V]) *submission[V, R] {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.open == nil {
		b.open = map[K]*orderBatch[V, R]{}
	}
	batch := b.open[key]
	if batch == nil || len(batch.waiting) >= cmp.Or(b.MaxSize, defaultMaxOrders) {
		ctx, cancel := context.WithCancel(context.Background())
		batch = &orderBatch[V, R]{cancel: cancel}
		b.open[key] = batch
		go b.run(ctx, key, batch)
	}
	s := &submission[V, R]{order: order, batch: batch, done: make(chan struct{})}
	batch.waiting = append(batch.waiting, s)
	batch.callers++
	return s
}

// withdraw reports false if the batch has already taken or refused the order.
func (b *Batcher[K, V, R]) withdraw(key K, s *submission[V, R]) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	index := slices.Index(s.batch.waiting, s)
	if index < 0 {
		return false
	}
	s.batch.waiting = slices.Delete(s.batch.waiting, index, index+1)
	b.leave(key, s.batch)
	return true
}

// abandon gives up an order that cannot be withdrawn. It reports false if the answer has come.
func (b *Batcher[K, V, R]) abandon(key K, s *submission[V, R]) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	select {
	case <-s.done:
		return false
	default:
		b.leave(key, s.batch)
		return true
	}
}

// leave needs b.mu. The lock must see that a batch gives up, or under overload it serves only deserted ones.
func (b *Batcher[K, V, R]) leave(key K, batch *orderBatch[V, R]) {
	batch.callers--
	if batch.callers == 0 {
		b.seal(key, batch)
		batch.cancel()
	}
}

// seal needs b.mu. It returns the waiting orders, and lets no more join.
func (b *Batcher[K, V, R]) seal(key K, batch *orderBatch[V, R]) []*submission[V, R] {
	if b.open[key] == batch {
		delete(b.open, key)
	}
	if len(b.open) == 0 {
		// A map never shrinks.
		b.open = nil
	}
	waiting := batch.waiting
	batch.waiting = nil
	return waiting
}

// take returns the first order of each ID, and sends the others on to the next batch.
func (b *Batcher[K, V, R]) take(key K, batch *orderBatch[V, R]) (taken []*submission[V, R], orders []Order[V]) {
	b.mu.Lock()
	defer b.mu.Unlock()
	seen := map[string]bool{}
	for _, s := range b.seal(key, batch) {
		if seen[s.order.ID] {
			batch.callers--
			s.fail(errRepeatedID)
			continue
		}
		seen[s.order.ID] = true
		s.isTaken = true
		taken = append(taken, s)
		orders = append(orders, s.order)
	}
	return taken, orders
}

func (b *Batcher[K, V, R]) run(ctx context.Context, key K, batch *orderBatch[V, R]) {
	defer batch.cancel()
	var taken []*submission[V, R]
	var results map[string]R
	var ofLock error
	ofWork := errGoexit
	defer func() {
		if cause := recover(); cause != nil {
			ofWork = fmt.Errorf("panic: %v\n%s", cause, debug.Stack())
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		for _, s := range append(taken, b.seal(key, batch)...) {
			s.answer(results, ofLock, ofWork)
		}
	}()
	lock := b.Lock(key)
	if lock == nil {
		ofLock = fmt.Errorf("tenure: submitting an order: %w: the batcher's Lock has returned nil", ErrInvalid)
		ofWork = nil
		return
	}
	err := lock.RunWithin(ctx, b.Wait, func(ctx context.Context, guard *Guard) (err error) {
		var orders []Order[V]
		taken, orders = b.take(key, batch)
		if len(orders) > 0 {
			results, err = b.Work(ctx, guard, key, orders)
		}
		return err
	})
	ofLock, ofWork = lock.SplitError(err)
}

func (s *submission[V, R]) answer(results map[string]R, ofLock, ofWork error) {
	result, hasResult := results[s.order.ID]
	// The work's report of the loss may add that its commit was refused.
	isLoss := ofLock != nil && errors.Is(ofWork, ofLock)
	isUnknown := ofLock == nil && errors.Is(ofWork, ErrUnavailable)
	switch {
	case (isLoss || isUnknown) && !errors.Is(ofWork, ErrBusy):
		s.fail(ofWork)
	case ofLock != nil && ofWork != nil:
		s.fail(fmt.Errorf("%w; the work has returned: %v", ofLock, ofWork))
	case ofLock != nil:
		s.fail(ofLock)
	case ofWork != nil:
		s.fail(&BatchError{Cause: ofWork})
	case !hasResult:
		s.fail(&BatchError{Cause: fmt.Errorf("the work has returned no result for the ID %.200q", s.order.ID)})
	default:
		s.result = result
		close(s.done)
	}
}

func (s *submission[V, R]) fail(err error) {
	s.err = err
	close(s.done)
}

var (
	// errRepeatedID is a timeout, since a caller gets it only if no later batch takes the order in time.
	errRepeatedID = fmt.Errorf("tenure: submitting an order: %w: a batch has taken another call with this ID: %w",
		ErrBusy, context.DeadlineExceeded)
	errGoexit = errors.New("the work has called runtime.Goexit")
)

// defaultMaxOrders is the same in all clients.
const defaultMaxOrders = 100
