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
func (w worker) startFencedRead(t turn, guard *tenure.Guard) <-chan int {
	result := make(chan int, 1)
	go func() {
		defer close(result)
		if !t.Counts || len(w.GuardedPorts) == 0 {
			return
		}
		ctx, cancel := t.counterContext()
		defer cancel()
		count, err := guard.Data().Read(ctx, "GET", t.Key+":fenced").Int()
		if err == nil || errors.Is(err, redis.Nil) {
			result <- count
		} else if t.IsAudited {
			w.record(now(), "Error", fields{"text": err.Error()})
		}
	}()
	return result
}

func (w worker) commitFenced(t turn, guard *tenure.Guard, count int) {
	ctx, cancel := t.counterContext()
	defer cancel()
	// Whatever the outcome, the two counts must agree.
	err := guard.Data().Commit(ctx, func(p redis.Pipeliner) {
		p.Set(ctx, t.Key+":fenced", count, 0)
		p.Incr(ctx, t.Key+":accepted")
		if t.IsAudited {
			p.SAdd(ctx, t.Key+":commits", guard.FencingToken())
		}
	})
	if !t.IsAudited {
		return
	}
	if err != nil {
		w.record(now(), "Error", fields{"text": err.Error()})
		return
	}
	w.record(now(), "Commit", fields{"key": t.Key, "token": guard.FencingToken()})
}

// The context of a read or a commit. In an audited turn, only the client limits the call.
func (t turn) counterContext() (context.Context, context.CancelFunc) {
	if t.IsAudited {
		return context.WithCancel(context.Background())
	}
	return context.WithTimeout(context.Background(), counterLimit)
}

const counterLimit = 400 * time.Millisecond
