package turns

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"time"
)

// In a rush, waking for each buyer would take much of the processors. The delay counts in the call's time.
const shortestSleep = 250 * time.Microsecond

// Buyers starts a call at each planned arrival, even if earlier calls still wait. The words follow the order's name.
func Buyers(seller Seller, words []string) (string, error) {
	t := terms{wait: Millis(words[1]), retry: Millis(words[2])}
	newCall, err := t.calls(seller, words[0], words[3], words[4])
	if err != nil {
		return "", err
	}
	arrivals := words[5:]
	answers := make([]string, len(arrivals))
	var running sync.WaitGroup
	pid := os.Getpid()
	start := time.Now()
	for buyer, arrival := range arrivals {
		planned := start.Add(time.Duration(Number(arrival)) * time.Microsecond)
		if early := time.Until(planned); early > 0 {
			sleep(max(early, shortestSleep))
		}
		// The harness looks the order up by this ID, which is as long as a random one of a sale.
		orderID := fmt.Sprintf("%013d%013d", pid, buyer)
		running.Go(func() { answers[buyer] = timeCall(newCall(), orderID, planned) })
	}
	running.Wait()
	return "calls " + strings.Join(answers, " "), nil
}

// Returns the outcome of a call, and its time since the planned arrival.
func timeCall(call saleCall, orderID string, planned time.Time) string {
	isHeld, _, err := call(orderID)
	micros := time.Since(planned).Microseconds()
	switch {
	case err != nil:
		return fmt.Sprintf("unknown:%d", micros)
	case isHeld:
		return fmt.Sprintf("sold:%d", micros)
	default:
		return fmt.Sprintf("timeout:%d", micros)
	}
}
