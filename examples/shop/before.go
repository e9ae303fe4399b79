package main

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/redis/go-redis/v9"
)

const unlock = `if redis.call("GET", KEYS[1]) == ARGV[1] then return redis.call("DEL", KEYS[1]) end return 0`

// sellBefore has the lock of the tutorials: SET NX PX in a loop, and a script that compares and deletes.
// A watchdog would not help, since it is paused with its process.
func (s *seller) sellBefore(ctx context.Context, orderID string) error {
	token := rand.Text()
	deadline := time.Now().Add(wait)
	for {
		isHeld, err := s.rdb.SetNX(ctx, lockKey, token, ttl).Result()
		if err != nil {
			return err
		}
		if isHeld {
			break
		}
		if time.Now().After(deadline) {
			return context.DeadlineExceeded
		}
		time.Sleep(50 * time.Millisecond)
	}
	defer s.rdb.Eval(ctx, unlock, []string{lockKey}, token)

	left, err := s.rdb.Get(ctx, stockKey).Int()
	if err != nil {
		return err
	}
	if left <= 0 {
		return errSoldOut
	}
	s.work(orderID)
	_, err = s.rdb.TxPipelined(ctx, func(p redis.Pipeliner) error {
		p.Set(ctx, stockKey, left-1, 0)
		p.SAdd(ctx, ordersKey, orderID)
		return nil
	})
	return err
}
