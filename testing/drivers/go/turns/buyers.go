package turns

import (
	"fmt"
	"strings"
	"sync"
	"time"
)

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
	start := time.Now()
	for buyer, arrival := range arrivals {
		planned := start.Add(time.Duration(Number(arrival)) * time.Microsecond)
		sleep(max(time.Until(planned), 0))
		running.Go(func() { answers[buyer] = timeCall(newCall(), planned) })
	}
	running.Wait()
	return "calls " + strings.Join(answers, " "), nil
}

// Returns the outcome of a call, and its time since the planned arrival.
func timeCall(call saleCall, planned time.Time) string {
	isHeld, _, err := call()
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
