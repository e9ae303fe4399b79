// Package turns obeys the orders loop, sale and buyers, with the same code for tenure and for other libraries.
package turns

import (
	"bufio"
	"context"
	"fmt"
	"math"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
)

// Orders reads the lines of the standard input. One with the buyers of a rush has megabytes.
func Orders() *bufio.Scanner {
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, math.MaxInt)
	return lines
}

// Lock belongs to one worker.
type Lock interface {
	Acquire() error
	Release() error
}

// Loop lets workers acquire and release, beside those of other programs, until the time is over.
// The server has the counter, and the words follow the order's name.
func Loop(newLock func(key string) Lock, server string, words []string) (string, error) {
	counter, workers, hold := words[1], Number(words[2]), Millis(words[3])
	start := time.Now()
	end := start.Add(Millis(words[4]))
	use := func() error {
		sleep(hold)
		return nil
	}
	if counter != "-" {
		client := redis.NewClient(&redis.Options{Addr: server})
		use = func() error { return count(client, counter, hold) }
	}
	figures, failures := make([]string, workers), make([]error, workers)
	var all sync.WaitGroup
	for worker := range workers {
		l := newLock(strings.ReplaceAll(words[0], "#", strconv.Itoa(worker)))
		all.Go(func() { figures[worker], failures[worker] = work(l, use, start, end) })
	}
	all.Wait()
	for _, err := range failures {
		if err != nil {
			return "", err
		}
	}
	return "figures " + strings.Join(figures, " "), nil
}

// Adds one to a number in three steps, which would lose updates of another holder.
func count(client *redis.Client, counter string, hold time.Duration) error {
	ctx := context.Background()
	number, err := client.Get(ctx, counter).Int()
	if err != nil && err != redis.Nil {
		return err
	}
	sleep(hold)
	return client.Set(ctx, counter, number+1, 0).Err()
}

// sleep uses no timer of Go. That is up to a millisecond late if the process receives anything
// meanwhile, so the holds of libraries that notify their waiters would be longer than the others'.
func sleep(hold time.Duration) {
	if hold == 0 {
		return
	}
	left := syscall.NsecToTimespec(hold.Nanoseconds())
	for syscall.Nanosleep(&left, &left) == syscall.EINTR {
	}
}

// Returns three times for each hold. The last acquisition ended after the time.
func work(l Lock, use func() error, start, end time.Time) (string, error) {
	var times []time.Duration
	for asked := start; ; asked = time.Now() {
		if err := l.Acquire(); err != nil {
			return "", err
		}
		acquired := time.Now()
		if err := use(); err != nil {
			return "", err
		}
		used := time.Now()
		if err := l.Release(); err != nil {
			return "", err
		}
		times = append(times, acquired.Sub(asked), used.Sub(acquired), time.Since(used))
		if !acquired.Before(end) {
			break
		}
	}
	var text strings.Builder
	for nth := 0; nth < len(times); nth += 3 {
		fmt.Fprintf(&text, ",%d:%d:%d", times[nth], times[nth+1], times[nth+2])
	}
	return text.String()[1:], nil
}

// Millis reads a time in an argument or an order. It panics if that is no number.
func Millis(word string) time.Duration { return time.Duration(Number(word)) * time.Millisecond }

// Number reads a count in an order. It panics if that is no number.
func Number(word string) int {
	number, err := strconv.Atoi(word)
	if err != nil {
		panic(err)
	}
	return number
}
