package main

import (
	"errors"
	"slices"

	"github.com/redis/go-redis/v9"

	"interop/turns"
)

const tunedName = "go-redis-tuned"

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
	reads := l.data.Pipeline()
	var areSold []*redis.BoolCmd
	for _, orderID := range orderIDs {
		areSold = append(areSold, reads.SIsMember(ctx, shop.Orders, orderID))
	}
	stock := reads.Get(ctx, shop.Stock)
	if _, err := reads.Exec(ctx); err != nil {
		return err
	}
	if slices.ContainsFunc(areSold, (*redis.BoolCmd).Val) {
		return turns.ErrNotNew
	}
	left, err := stock.Int()
	if err != nil {
		return err
	}
	if left < len(orderIDs) {
		return turns.ErrSoldOut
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
