package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"example.com/tenure"
	"github.com/redis/go-redis/v9"

	"interop/turns"
)

func (p *program) seller() turns.Seller {
	return turns.Seller{NewLock: p.newSaleLock, NewBatcher: p.newBatcher}
}

func (p *program) newSaleLock(key string) turns.SaleLock {
	return &inSale{lock: p.client.Lock(key, p.options)}
}

func (p *program) newBatcher(key string, shop turns.Shop, maxSize int, wait, _ time.Duration) turns.Submit {
	batcher := &tenure.Batcher[string, struct{}, bool]{
		Lock: func(key string) *tenure.Lock { return p.client.Lock(key, p.options) },
		Work: func(ctx context.Context, guard *tenure.Guard, _ string, orders []tenure.Order[struct{}]) (map[string]bool, error) {
			orderIDs := make([]string, 0, len(orders))
			sold := make(map[string]bool, len(orders))
			for _, order := range orders {
				orderIDs = append(orderIDs, order.ID)
				sold[order.ID] = true
			}
			return sold, deduct(ctx, guard, shop, orderIDs)
		},
		Wait:    wait,
		MaxSize: maxSize,
	}
	return func(orderID string) (bool, error) {
		isSold, err := batcher.Submit(context.Background(), key, orderID, struct{}{})
		if errors.Is(err, tenure.ErrBusy) {
			return false, nil
		}
		return isSold, err
	}
}

// A lock for the callers of a sale.
type inSale struct {
	lock  *tenure.Lock
	guard *tenure.Guard
}

func (l *inSale) AcquireWithin(wait, _ time.Duration) (isHeld bool, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), wait)
	defer cancel()
	l.guard, err = l.lock.Acquire(ctx)
	if errors.Is(err, tenure.ErrBusy) {
		return false, nil
	}
	return err == nil, err
}

func (l *inSale) Deduct(shop turns.Shop, orderID string) error {
	return deduct(l.guard.Context(), l.guard, shop, []string{orderID})
}

func (l *inSale) Release() error { return l.guard.Release(context.Background()) }

// Sells one item to each order.
func deduct(ctx context.Context, guard *tenure.Guard, shop turns.Shop, orderIDs []string) error {
	lookup := append(make([]any, 0, len(orderIDs)+2), "SMISMEMBER", shop.Orders)
	for _, orderID := range orderIDs {
		lookup = append(lookup, orderID)
	}
	replies, err := guard.Data().ReadAll(ctx, []any{"GET", shop.Stock}, lookup)
	if err != nil {
		return err
	}
	areSold, err := replies[1].BoolSlice()
	if err != nil {
		return err
	}
	if slices.Contains(areSold, true) {
		return turns.ErrNotNew
	}
	left, err := replies[0].Int()
	if err != nil {
		return err
	}
	if left < len(orderIDs) {
		return turns.ErrSoldOut
	}
	shop.Work()
	return guard.Data().Commit(ctx, func(p redis.Pipeliner) {
		p.Set(ctx, shop.Stock, left-len(orderIDs), 0)
		p.SAdd(ctx, shop.Orders, orderIDs)
	})
}
