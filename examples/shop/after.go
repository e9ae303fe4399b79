package main

import (
	"context"
	"time"

	"example.com/tenure"
	"github.com/redis/go-redis/v9"
)

// sellAfter reads and writes through the guard, so the server refuses a seller that has lost the lock.
func (s *seller) sellAfter(ctx context.Context, orderID string) error {
	lock := s.locks.Lock(lockKey, tenure.Options{TTL: ttl, MaxHold: time.Minute})
	return lock.RunWithin(ctx, wait, func(ctx context.Context, guard *tenure.Guard) error {
		replies, err := guard.Data().ReadAll(ctx, []any{"SISMEMBER", ordersKey, orderID}, []any{"GET", stockKey})
		if err != nil {
			return err
		}
		// An earlier try may have sold it, although its buyer got an error.
		isSold, err := replies[0].Bool()
		if err != nil || isSold {
			return err
		}
		left, err := replies[1].Int()
		if err != nil {
			return err
		}
		if left <= 0 {
			return errSoldOut
		}
		s.work(orderID)
		return guard.Data().Commit(ctx, func(p redis.Pipeliner) {
			p.Set(ctx, stockKey, left-1, 0)
			p.SAdd(ctx, ordersKey, orderID)
		})
	})
}
