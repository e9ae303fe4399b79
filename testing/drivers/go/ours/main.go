// Holds locks with tenure's Go client. ../../README.md describes the orders.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"
	"strings"

	"example.com/tenure"
	"github.com/redis/go-redis/v9/logging"

	"interop/address"
	"interop/turns"
)

func main() {
	// The scenarios cause failures on purpose, and the answers report them.
	logging.Disable()
	if os.Args[1] == "hold" {
		runHolder(os.Args[3])
		return
	}
	urls := address.Split(os.Args[2])
	servers := address.Options(urls[0])
	p := &program{
		firstServer: servers.Addrs[0],
		options:     tenure.Options{TTL: turns.Millis(os.Args[3])},
		locks:       map[string]*tenure.Lock{},
		guards:      map[string][]*tenure.Guard{},
		waits:       map[string]chan acquisition{},
	}
	servers.Dialer = p.dial
	var err error
	if len(urls) > 1 {
		p.client, err = tenure.OpenURL(strings.Join(urls, ","), quiet)
	} else {
		p.client, err = tenure.Open(servers, clientOptions(urls[0])...)
	}
	if err != nil {
		log.Fatal(err)
	}
	orders := make(chan order)
	go read(orders)
	for order := range orders {
		answer, err := p.obey(order.ctx, order.words)
		if err != nil {
			answer = failure(err)
		}
		fmt.Println(answer)
	}
	if err := p.client.Close(); err != nil {
		log.Fatal(err)
	}
}

var quiet = tenure.WithLogger(slog.New(slog.DiscardHandler))

// The settings of an address that go-redis's options lack.
func clientOptions(url string) []tenure.ClientOption {
	options := []tenure.ClientOption{quiet}
	if count, isSet := address.Replicas(url); isSet {
		options = append(options, tenure.WithReplicas(count))
	}
	return options
}

type order struct {
	ctx   context.Context
	words []string
}

// Reads beside the orders' work, so that cancel reaches the one in progress.
func read(orders chan<- order) {
	defer close(orders)
	cancelLast := func() {}
	for lines := turns.Orders(); lines.Scan(); {
		if lines.Text() == "cancel" {
			cancelLast()
			continue
		}
		ctx, cancel := context.WithCancel(context.Background())
		cancelLast = cancel
		orders <- order{ctx, strings.Fields(lines.Text())}
	}
}

// The answer to an order that has ended with an error.
func failure(err error) string {
	text := strings.ReplaceAll(err.Error(), "\n", "; ")
	switch {
	case errors.Is(err, context.Canceled):
		return "cancelled"
	case errors.Is(err, tenure.ErrBusy):
		return "busy"
	case errors.Is(err, tenure.ErrLost):
		return "refused"
	case errors.Is(err, tenure.ErrUnavailable):
		return "failed unavailable: " + text
	default:
		return "failed " + text
	}
}
