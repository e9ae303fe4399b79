package main

import (
	"context"
	"errors"
	"time"

	"example.com/tenure"
	"github.com/redis/go-redis/v9"

	"interop/turns"
)

func (p *program) newSaleLock(key string) turns.SaleLock {
	return &inSale{lock: p.client.Lock(key, p.options)}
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
	ctx := l.guard.Context()
	replies, err := l.guard.Data().ReadAll(ctx, []any{"SISMEMBER", shop.Orders, orderID}, []any{"GET", shop.Stock})
	if err != nil {
		return err
	}
	isSold, err := replies[0].Bool()
	if err != nil {
		return err
	}
	if isSold {
		return turns.ErrNotNew
	}
	left, err := replies[1].Int()
	if err != nil {
		return err
	}
	if left <= 0 {
		return turns.ErrSoldOut
	}
	return l.guard.Data().Commit(ctx, func(p redis.Pipeliner) {
		p.Set(ctx, shop.Stock, left-1, 0)
		p.SAdd(ctx, shop.Orders, orderID)
	})
}

func (l *inSale) Release() error { return l.guard.Release(context.Background()) }
