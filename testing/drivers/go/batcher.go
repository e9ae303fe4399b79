package main

import (
	"errors"
	"slices"
	"sync"
	"time"

	"interop/turns"
)

// Gives the tuned plain lock the batching of tenure's Batcher: a batch is one acquisition, which
// orders join until it is granted or full.
type batcher struct {
	newLock     func() *tuned
	shop        turns.Shop
	maxSize     int
	wait, retry time.Duration

	// Also guards the waiting orders of all batches.
	mutex sync.Mutex
	open  *batch
}

type batch struct {
	waiting []string
	// The fields below are valid once this is closed.
	done   chan struct{}
	isHeld bool
	err    error
}

func (b *batcher) submit(orderID string) (bool, error) {
	deadline := time.Now().Add(b.wait)
	// A batch that began before this call also times out before it.
	for time.Now().Before(deadline) {
		joined := b.join(orderID)
		select {
		case <-joined.done:
		case <-time.After(time.Until(deadline)):
			if b.withdraw(joined, orderID) {
				return false, nil
			}
			<-joined.done
		}
		if joined.isHeld || joined.err != nil {
			return joined.isHeld, joined.err
		}
	}
	return false, nil
}

func (b *batcher) join(orderID string) *batch {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if b.open == nil || len(b.open.waiting) == b.maxSize {
		b.open = &batch{done: make(chan struct{})}
		go b.run(b.open)
	}
	b.open.waiting = append(b.open.waiting, orderID)
	return b.open
}

// Reports false if the order was already taken.
func (b *batcher) withdraw(from *batch, orderID string) bool {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	at := slices.Index(from.waiting, orderID)
	if at < 0 {
		return false
	}
	from.waiting = slices.Delete(from.waiting, at, at+1)
	return true
}

func (b *batcher) take(from *batch) []string {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if b.open == from {
		b.open = nil
	}
	orderIDs := from.waiting
	from.waiting = nil
	return orderIDs
}

func (b *batcher) run(current *batch) {
	defer close(current.done)
	l := b.newLock()
	current.isHeld, current.err = l.AcquireWithin(b.wait, b.retry)
	orderIDs := b.take(current)
	if !current.isHeld {
		return
	}
	if len(orderIDs) > 0 {
		current.err = l.deductAll(b.shop, orderIDs)
	}
	current.err = errors.Join(current.err, l.Release())
}
