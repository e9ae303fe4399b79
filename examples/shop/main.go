// Command shop holds a sale with the lock of the tutorials, and two with tenure. README.md has the story.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"
)

func main() {
	run := compare
	if len(os.Args) == 4 && os.Args[1] == "seller" {
		run = func() error { return runSeller(os.Args[2], os.Args[3]) }
	}
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func compare() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	directory, err := os.MkdirTemp("", "shop")
	if err != nil {
		return err
	}
	defer os.RemoveAll(directory)
	socket := filepath.Join(directory, "socket")
	server, err := startServer(ctx, socket)
	if err != nil {
		return err
	}
	defer kill(server)

	fmt.Printf("%d buyers want %d pieces. One of %d sellers is paused beyond the lock's TTL.\n\n", buyers, stock, sellers)
	fmt.Println("version  sold  left  oversold  timeouts  median wait  longest wait")
	oversold := map[string]int{}
	for _, version := range []string{"before", "after", "batched"} {
		b, err := holdSale(ctx, version, socket)
		if err != nil {
			return fmt.Errorf("the sale %q: %w", version, err)
		}
		oversold[version] = b.sold + b.left - stock
		median, longest := b.waits[len(b.waits)/2].Milliseconds(), b.waits[len(b.waits)-1].Milliseconds()
		fmt.Printf("%-7s %5d %5d %9d %9d %9d ms %10d ms\n", version, b.sold, b.left, oversold[version], b.timeouts, median, longest)
	}
	if oversold["before"] <= 0 || oversold["after"] != 0 || oversold["batched"] != 0 {
		return errors.New("the first version should have oversold, and the others should have been exact")
	}
	return nil
}
