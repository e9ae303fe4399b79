package main

import (
	"errors"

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

func (l *tuned) Deduct(shop turns.Shop, orderID string) error {
	reads := l.data.Pipeline()
	isSold := reads.SIsMember(ctx, shop.Orders, orderID)
	stock := reads.Get(ctx, shop.Stock)
	if _, err := reads.Exec(ctx); err != nil {
		return err
	}
	if isSold.Val() {
		return turns.ErrNotNew
	}
	left, err := stock.Int()
	if err != nil {
		return err
	}
	if left <= 0 {
		return turns.ErrSoldOut
	}
	writes := l.queueSale(shop, orderID, left)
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
