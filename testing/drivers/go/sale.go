package main

import (
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"interop/turns"
)

// As long as a commit of tenure waits.
const replicaWaitMillis = 1000

func newSeller(name string, newLock func(key string) lock, data *redis.Client) turns.Seller {
	newPlain := func(key string) inSale { return inSale{inTurns{newLock(key)}, data} }
	switch name {
	case tunedName:
		return turns.Seller{
			NewLock: func(key string) turns.SaleLock { return tune(newPlain(key)) },
			NewBatcher: func(key string, shop turns.Shop, maxSize int, wait, retry time.Duration) turns.Submit {
				b := &batcher{newLock: func() *tuned { return tune(newPlain(key)) }, shop: shop, maxSize: maxSize, wait: wait, retry: retry}
				return b.submit
			},
		}
	case handTunedName:
		var queues sync.Map
		return turns.Seller{NewLock: func(key string) turns.SaleLock {
			queue, _ := queues.LoadOrStore(key, make(chan struct{}, 1))
			return handTuned{tune(newPlain(key)), queue.(chan struct{})}
		}}
	case "redsync", "rueidislock":
		return turns.Seller{NewLock: func(key string) turns.SaleLock { return withLibrary{newPlain(key)} }}
	default:
		return turns.Seller{NewLock: func(key string) turns.SaleLock { return newPlain(key) }}
	}
}

// A lock for the callers of a sale.
type inSale struct {
	inTurns
	data *redis.Client
}

func (l inSale) AcquireWithin(wait, retry time.Duration) (bool, error) {
	deadline := time.Now().Add(wait)
	for time.Now().Before(deadline) {
		if held, err := l.try(); held || err != nil {
			return held, err
		}
		time.Sleep(min(rand.N(retry+1), time.Until(deadline)))
	}
	return false, nil
}

func (l inSale) Deduct(shop turns.Shop, orderID string) error {
	isSold, err := l.data.SIsMember(ctx, shop.Orders, orderID).Result()
	if err != nil {
		return err
	}
	if isSold {
		return turns.ErrNotNew
	}
	left, err := l.data.Get(ctx, shop.Stock).Int()
	if err != nil {
		return err
	}
	if left <= 0 {
		return turns.ErrSoldOut
	}
	shop.Work()
	return sendAndConfirm(l.queueSale(shop, []string{orderID}, left), shop)
}

// Sends both reads in one request, and returns the stock.
func (l inSale) readAndWork(shop turns.Shop, orderIDs []string) (int, error) {
	reads := l.data.Pipeline()
	areSold := reads.SMIsMember(ctx, shop.Orders, orderIDs)
	stock := reads.Get(ctx, shop.Stock)
	if _, err := reads.Exec(ctx); err != nil {
		return 0, err
	}
	if slices.Contains(areSold.Val(), true) {
		return 0, turns.ErrNotNew
	}
	left, err := stock.Int()
	if err != nil {
		return 0, err
	}
	if left < len(orderIDs) {
		return 0, turns.ErrSoldOut
	}
	shop.Work()
	return left, nil
}

func (l inSale) queueSale(shop turns.Shop, orderIDs []string, left int) redis.Pipeliner {
	add := []any{"SADD", shop.Orders}
	for _, orderID := range orderIDs {
		add = append(add, orderID)
	}
	// A TxPipeline ends with EXEC, so WAIT would need another round trip.
	writes := l.data.Pipeline()
	writes.Do(ctx, "MULTI")
	writes.Do(ctx, "SET", shop.Stock, left-len(orderIDs))
	writes.Do(ctx, add...)
	writes.Do(ctx, "EXEC")
	return writes
}

func sendAndConfirm(writes redis.Pipeliner, shop turns.Shop) error {
	if shop.Replicas == 0 {
		_, err := writes.Exec(ctx)
		return err
	}
	wait := writes.Do(ctx, "WAIT", shop.Replicas, replicaWaitMillis)
	if _, err := writes.Exec(ctx); err != nil {
		return err
	}
	confirmed, err := wait.Int()
	if err == nil && confirmed < shop.Replicas {
		return errors.New("too few replicas have the sale")
	}
	return err
}

// A lock whose library can wait.
type waiter interface {
	// acquireWithin reports false if the lock was busy for the whole wait. A retry of zero is the library's default.
	acquireWithin(wait, retry time.Duration) (bool, error)
}

// A sale under the lock of such a library. Like tenure's, it has one request for the reads and one for the writes.
type withLibrary struct{ inSale }

func (l withLibrary) AcquireWithin(wait, retry time.Duration) (bool, error) {
	return l.lock.(waiter).acquireWithin(wait, retry)
}

func (l withLibrary) Deduct(shop turns.Shop, orderID string) error {
	orderIDs := []string{orderID}
	left, err := l.readAndWork(shop, orderIDs)
	if err != nil {
		return err
	}
	return sendAndConfirm(l.queueSale(shop, orderIDs, left), shop)
}
