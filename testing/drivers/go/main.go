// Holds locks with the lock libraries of Go. ../README.md describes the orders.
package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"interop/address"
	"interop/turns"
)

// A lock at one key. An answer is false if another client holds it.
type lock interface {
	try() (bool, error)
	acquire() error
	extend() (bool, error)
	release() (bool, error)
}

// A lock for the workers of a loop.
type inTurns struct{ lock }

func (l inTurns) Acquire() error { return l.acquire() }

// Callers that failed together do not retry together.
func sleepWithJitter(mean time.Duration) { time.Sleep(rand.N(2 * mean)) }

func (l inTurns) Release() error {
	if released, err := l.release(); !released || err != nil {
		return fmt.Errorf("lost the lock: %v", err)
	}
	return nil
}

func main() {
	servers := address.Options(os.Args[2])
	newLock, err := library(os.Args[1], servers, turns.Millis(os.Args[3]))
	if err != nil {
		fmt.Println("failed", err)
		os.Exit(1)
	}
	// With a pool of its own, a holder's work does not queue behind the pollers. The pool outlasts
	// each sale, so that no measured hold has to connect.
	data := sync.OnceValue(func() *redis.Client { return connect(servers)[0] })
	locks := map[string]lock{}
	orders := turns.Orders()
	for orders.Scan() {
		words := strings.Fields(orders.Text())
		key := words[1]
		if locks[key] == nil {
			locks[key] = newLock(key)
		}
		var answer string
		var err error
		switch words[0] {
		case "sale":
			answer, err = turns.Sale(newSeller(os.Args[1], newLock, data()), words[1:])
		case "buyers":
			answer, err = turns.Buyers(newSeller(os.Args[1], newLock, data()), words[1:])
		case "loop":
			answer, err = turns.Loop(func(key string) turns.Lock { return inTurns{newLock(key)} }, servers.Addrs[0], words[1:])
		default:
			answer, err = obey(locks[key], words[0])
		}
		if err != nil {
			answer = "failed " + strings.ReplaceAll(err.Error(), "\n", "; ")
		}
		fmt.Println(answer)
	}
}

func obey(l lock, order string) (string, error) {
	either := func(yes, no string) func(bool, error) (string, error) {
		return func(done bool, err error) (string, error) {
			if done {
				return yes, err
			}
			return no, err
		}
	}
	switch order {
	case "try":
		return either("held", "busy")(l.try())
	case "acquire":
		return "held", l.acquire()
	case "extend":
		return either("extended", "refused")(l.extend())
	case "release":
		return either("released", "refused")(l.release())
	}
	return "", fmt.Errorf("unknown order %s", order)
}
