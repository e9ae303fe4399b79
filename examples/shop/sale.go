package main

// One sale: the buyers, the pause, and the books.

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	stock, buyers, sellers = 100, 200, 3
	// So many buy while one seller is paused.
	buyersDuringPause = 50
	pausedOrder       = "order-0"
)

type books struct {
	// sold counts the buyers who were told so.
	sold, left int
	// timeouts counts the requests after the pause that have waited in vain.
	timeouts int
	// waits are those after the pause, in ascending order.
	waits []time.Duration
}

// tally counts the answers that buyers have got.
type tally struct{ sold, timeouts atomic.Int64 }

func holdSale(ctx context.Context, version, socket string) (result books, err error) {
	rdb := redis.NewClient(&redis.Options{Network: "unix", Addr: socket})
	defer rdb.Close()
	if err := errors.Join(rdb.Del(ctx, ordersKey).Err(), rdb.Set(ctx, stockKey, stock, 0).Err()); err != nil {
		return result, err
	}
	self, err := os.Executable()
	if err != nil {
		return result, err
	}
	processes, urls := make([]*exec.Cmd, sellers), make([]string, sellers)
	for i := range sellers {
		if processes[i], urls[i], err = start(ctx, "http://", self, "seller", version, socket); err != nil {
			return result, err
		}
		defer kill(processes[i])
	}

	var answers tally
	pausedBuyer := make(chan error, 1)
	go func() { pausedBuyer <- buy(ctx, urls[0], pausedOrder, &answers) }()
	if err := awaitStop(processes[0]); err != nil {
		return result, err
	}
	// These get the lock when its TTL has ended.
	if _, err := sendCrowd(ctx, urls[1:], 1, 1+buyersDuringPause, &answers); err != nil {
		return result, err
	}
	if err := errors.Join(processes[0].Process.Signal(syscall.SIGCONT), <-pausedBuyer); err != nil {
		return result, err
	}
	// During the pause, every version has timeouts.
	answers.timeouts.Store(0)
	if result.waits, err = sendCrowd(ctx, urls, 1+buyersDuringPause, buyers, &answers); err != nil {
		return result, err
	}
	result.sold = int(answers.sold.Load())
	result.timeouts = int(answers.timeouts.Load())
	result.left, err = rdb.Get(ctx, stockKey).Int()
	return result, err
}

// sendCrowd places the orders from first to before end, all at once. It returns how long they have taken.
func sendCrowd(ctx context.Context, urls []string, first, end int, answers *tally) ([]time.Duration, error) {
	waits, failures := make([]time.Duration, end-first), make([]error, end-first)
	var crowd sync.WaitGroup
	for i := range waits {
		crowd.Add(1)
		go func() {
			defer crowd.Done()
			began := time.Now()
			failures[i] = buy(ctx, urls[i%len(urls)], fmt.Sprint("order-", first+i), answers)
			waits[i] = time.Since(began)
		}()
	}
	crowd.Wait()
	slices.Sort(waits)
	return waits, errors.Join(failures...)
}

// buy repeats an order for as long as it is pending or times out.
func buy(ctx context.Context, url, orderID string, answers *tally) error {
	for {
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, url+"/orders/"+orderID, nil)
		if err != nil {
			return err
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		response.Body.Close()
		if response.StatusCode == http.StatusOK {
			answers.sold.Add(1)
		}
		if response.StatusCode == http.StatusGatewayTimeout {
			answers.timeouts.Add(1)
		}
		if response.StatusCode < http.StatusInternalServerError {
			return nil
		}
	}
}
