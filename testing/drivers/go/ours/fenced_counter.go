package main

import (
	"context"
	"errors"
	"time"

	"example.com/tenure"
	"github.com/redis/go-redis/v9"
)

// Reads beside the hold, so that a silent server delays none of its records. The channel is closed
// without a value if this turn does not count here, or the read has failed.
func (h *holder) startFencedRead(t turn, guard *tenure.Guard) <-chan int {
	result := make(chan int, 1)
	go func() {
		defer close(result)
		if !t.Counts || len(h.GuardedPorts) == 0 {
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), counterLimit)
		defer cancel()
		count, err := guard.Data().Read(ctx, "GET", t.Key+":fenced").Int()
		if err == nil || errors.Is(err, redis.Nil) {
			result <- count
		}
	}()
	return result
}

func commitFenced(t turn, guard *tenure.Guard, count int) {
	ctx, cancel := context.WithTimeout(context.Background(), counterLimit)
	defer cancel()
	// Whatever the outcome, the two keys must agree.
	_ = guard.Data().Commit(ctx, func(p redis.Pipeliner) {
		p.Set(ctx, t.Key+":fenced", count, 0)
		p.Incr(ctx, t.Key+":accepted")
	})
}

const counterLimit = 400 * time.Millisecond
