package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"example.com/tenure"
	"github.com/redis/go-redis/v9"
)

// How a worker reaches the fenced counter on the lock's own servers, as in
// testing/system/src/holders/fenced_counter.rs.
type fencedCounter struct {
	servers []*redis.Client
	// Counts the servers that have failed.
	position int
}

func guardedServers(ports []int) []*redis.Client {
	var servers []*redis.Client
	for _, port := range ports {
		servers = append(servers, redis.NewClient(&redis.Options{
			Addr: fmt.Sprint("127.0.0.1:", port), MaxRetries: -1, DialerRetries: 1, ContextTimeoutEnabled: true,
		}))
	}
	return servers
}

// Reads beside the hold, so that a silent server delays none of its records. The channel is closed
// without a value if this turn does not count here, or no server has allowed the read.
func (c *fencedCounter) startRead(t turn, guard *tenure.Guard) <-chan int {
	result := make(chan int, 1)
	go func() {
		defer close(result)
		if !t.Counts {
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), counterLimit)
		defer cancel()
		for range c.servers {
			count, err := guard.Read(ctx, c.server(), "GET", t.Key+":fenced").Int()
			if err == nil || errors.Is(err, redis.Nil) {
				result <- count
				return
			}
			c.position++
			if ctx.Err() != nil {
				return
			}
		}
	}()
	return result
}

func (c *fencedCounter) commit(t turn, guard *tenure.Guard, count int) {
	ctx, cancel := context.WithTimeout(context.Background(), counterLimit)
	defer cancel()
	err := guard.Commit(ctx, c.server(), func(p redis.Pipeliner) {
		p.Set(ctx, t.Key+":fenced", count, 0)
		p.Incr(ctx, t.Key+":accepted")
	})
	if err != nil {
		c.position++
	}
}

func (c *fencedCounter) server() *redis.Client { return c.servers[c.position%len(c.servers)] }

const counterLimit = 400 * time.Millisecond
