package main

import (
	"context"
	"time"

	"example.com/tenure"
	"github.com/redis/go-redis/v9"
)

// sellInBatches lets one hold serve all orders that wait in this process.
func (s *seller) sellInBatches() func(ctx context.Context, orderID string) error {
	sales := &tenure.Batcher[string, int, bool]{
		Lock: func(key string) *tenure.Lock {
			return s.locks.Lock(key, tenure.Options{TTL: ttl, MaxHold: time.Minute})
		},
		Work: s.sellAll,
		Wait: wait,
	}
	return func(ctx context.Context, orderID string) error {
		isSold, err := sales.Submit(ctx, lockKey, orderID, 1)
		if err == nil && !isSold {
			return errSoldOut
		}
		return err
	}
}

// sellAll reads once and commits once. An order's value is its quantity.
func (s *seller) sellAll(ctx context.Context, guard *tenure.Guard, _ string, orders []tenure.Order[int]) (map[string]bool, error) {
	reads := [][]any{{"GET", stockKey}}
	for _, order := range orders {
		reads = append(reads, []any{"SISMEMBER", ordersKey, order.ID})
	}
	replies, err := guard.Data().ReadAll(ctx, reads...)
	if err != nil {
		return nil, err
	}
	left, err := replies[0].Int()
	if err != nil {
		return nil, err
	}
	isSold := map[string]bool{}
	var newIDs []string
	for i, order := range orders {
		// An earlier try may have sold it, although its buyer got an error.
		if isSold[order.ID], err = replies[1+i].Bool(); err != nil {
			return nil, err
		}
		if !isSold[order.ID] && order.Value <= left {
			left -= order.Value
			isSold[order.ID] = true
			newIDs = append(newIDs, order.ID)
		}
	}
	if len(newIDs) == 0 {
		return isSold, nil
	}
	s.work(newIDs...)
	return isSold, guard.Data().Commit(ctx, func(p redis.Pipeliner) {
		p.Set(ctx, stockKey, left, 0)
		p.SAdd(ctx, ordersKey, newIDs)
	})
}
