package main

// One process of the shop.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	"example.com/tenure"
	"github.com/redis/go-redis/v9"
)

const (
	lockKey   = "{stock:7}:lock"
	stockKey  = "stock:7"
	ordersKey = "{stock:7}:orders"
	// ttl is short, so that the pause can be too.
	ttl = time.Second
	// wait is how long a request waits for the lock, in every version.
	wait = time.Second
)

var errSoldOut = errors.New("sold out")

type seller struct {
	rdb   *redis.Client
	locks *tenure.Client
	pause sync.Once
}

// runSeller prints its URL, and serves POST /orders/ID until its standard input ends.
func runSeller(version, socket string) error {
	s := &seller{rdb: redis.NewClient(&redis.Options{Network: "unix", Addr: socket})}
	var err error
	if s.locks, err = tenure.OpenLike(s.rdb, tenure.WithLogger(slog.New(slog.DiscardHandler))); err != nil {
		return err
	}
	defer s.locks.Close()
	sell := s.sellBefore
	switch version {
	case "after":
		sell = s.sellAfter
	case "batched":
		sell = s.sellInBatches()
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	http.Handle("POST /orders/{id}", handler(sell))
	go http.Serve(listener, nil)
	fmt.Printf("http://%s\n", listener.Addr())
	_, err = io.Copy(io.Discard, os.Stdin)
	return err
}

func handler(sell func(ctx context.Context, orderID string) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		switch err := sell(r.Context(), r.PathValue("id")); {
		case err == nil:
			w.WriteHeader(http.StatusOK)
		case errors.Is(err, errSoldOut):
			w.WriteHeader(http.StatusConflict)
		case errors.Is(err, context.DeadlineExceeded):
			http.Error(w, "the order has timed out; repeat it with the same ID", http.StatusGatewayTimeout)
		default:
			// The order may have been stored, so it has not failed.
			http.Error(w, "the order is pending; repeat it with the same ID", http.StatusServiceUnavailable)
		}
	}
}

// work stands for one query between the read and the write. For one order, the whole process stops here.
func (s *seller) work(orderIDs ...string) {
	if slices.Contains(orderIDs, pausedOrder) {
		s.pause.Do(stopThisProcess)
	}
	time.Sleep(2 * time.Millisecond)
}
