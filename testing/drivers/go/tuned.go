package main

import (
	"errors"
	"time"

	"github.com/redis/go-redis/v9"

	"interop/turns"
)

const (
	tunedName     = "go-redis-tuned"
	handTunedName = "hand-tuned"
)

// The plain lock with three round trips for a sale: the lock, both reads, and the writes with the release.
type tuned struct {
	inSale
	held *byHand
	// The release that was sent with this hold's writes, or nil.
	sentRelease *redis.Cmd
}

func tune(plain inSale) *tuned { return &tuned{inSale: plain, held: plain.lock.(*byHand)} }

func (l *tuned) Deduct(shop turns.Shop, orderID string) error {
	return l.deductAll(shop, []string{orderID})
}

func (l *tuned) deductAll(shop turns.Shop, orderIDs []string) error {
	left, err := l.readAndWork(shop, orderIDs)
	if err != nil {
		return err
	}
	writes := l.queueSale(shop, orderIDs, left)
	// Ahead of WAIT, the release shares the writes' fsync, and the next holder need not wait for the replicas.
	l.sentRelease = compareAndDelete.Eval(ctx, writes, []string{l.held.key}, l.held.token)
	return sendAndConfirm(writes, shop)
}

func (l *tuned) Release() error {
	sent := l.sentRelease
	l.sentRelease = nil
	if sent == nil || sent.Err() != nil {
		return l.inSale.Release()
	}
	if sent.Val() != int64(1) {
		return errors.New("lost the lock")
	}
	return nil
}

// The tuned lock behind a queue in the process, so that only one of its callers polls.
type handTuned struct {
	*tuned
	// Has room for one caller. All locks of a key share it.
	queue chan struct{}
}

func (l handTuned) AcquireWithin(wait, retry time.Duration) (bool, error) {
	deadline := time.Now().Add(wait)
	select {
	case l.queue <- struct{}{}:
	case <-time.After(wait):
		return false, nil
	}
	isHeld, err := l.tuned.AcquireWithin(time.Until(deadline), retry)
	if !isHeld {
		<-l.queue
	}
	return isHeld, err
}

func (l handTuned) Release() error {
	defer func() { <-l.queue }()
	return l.tuned.Release()
}
