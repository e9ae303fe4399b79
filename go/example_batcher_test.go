package tenure_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"example.com/tenure"
	"github.com/redis/go-redis/v9"
)

// sellAll sells each order its quantity, with one read and one commit for the whole batch.
func sellAll(ctx context.Context, guard *tenure.Guard, stockKey string, orders []tenure.Order[int]) (map[string]bool, error) {
	ordersKey := "{" + stockKey + "}:orders"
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
	var newIDs []any
	for i, order := range orders {
		// An earlier try may have sold it, although its caller got an error.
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
	return isSold, guard.Data().Commit(ctx, func(p redis.Pipeliner) {
		p.Set(ctx, stockKey, left, 0)
		p.SAdd(ctx, ordersKey, newIDs...)
	})
}

func ExampleBatcher() {
	client, err := tenure.OpenURL("redis://" + os.Getenv("REDIS_ADDR"))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	sales := &tenure.Batcher[string, int, bool]{
		Lock: func(stockKey string) *tenure.Lock {
			return client.Lock("{"+stockKey+"}:lock", tenure.Options{MaxHold: time.Minute})
		},
		Work: sellAll,
		Wait: 30 * time.Second,
	}

	// Ordinary callers can use the same lock.
	ctx := context.Background()
	err = sales.Lock("stock:12").Run(ctx, func(ctx context.Context, guard *tenure.Guard) error {
		return guard.Data().Commit(ctx, func(p redis.Pipeliner) { p.Set(ctx, "stock:12", 3, 0) })
	})
	if err != nil {
		log.Print(err)
		return
	}

	// In a service, each request makes its own call, and those that wait together share a hold.
	fmt.Println(sales.Submit(ctx, "stock:12", "order-1", 2))
	fmt.Println(sales.Submit(ctx, "stock:12", "order-1", 2))
	fmt.Println(sales.Submit(ctx, "stock:12", "order-2", 4))
	// Output:
	// true <nil>
	// true <nil>
	// false <nil>
}
