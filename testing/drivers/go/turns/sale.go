package turns

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// SaleLock belongs to one caller.
type SaleLock interface {
	// AcquireWithin reports false if the lock was busy for the whole wait.
	AcquireWithin(wait time.Duration) (bool, error)
	Release() error
}

// Sale sends more callers to a lock than it can serve. The words follow the order's name.
func Sale(newLock func(key string) SaleLock, words []string) string {
	callers, wait, hold := number(words[1]), Millis(words[2]), Millis(words[3])
	start := time.Now()
	warm := start.Add(Millis(words[4]))
	end := warm.Add(Millis(words[5]))
	var held, unknown atomic.Int64
	var all sync.WaitGroup
	for caller := range callers {
		l := newLock(words[0])
		firstCall := start.Add(wait * time.Duration(caller) / time.Duration(callers))
		all.Go(func() {
			time.Sleep(time.Until(firstCall))
			for time.Now().Before(end) {
				wasHeld, err := buy(l, wait, hold)
				now := time.Now()
				if err != nil {
					unknown.Add(1)
				} else if wasHeld && now.After(warm) && now.Before(end) {
					held.Add(1)
				}
			}
		})
	}
	all.Wait()
	return fmt.Sprintf("outcomes %d %d", held.Load(), unknown.Load())
}

func buy(l SaleLock, wait, hold time.Duration) (bool, error) {
	if isHeld, err := l.AcquireWithin(wait); !isHeld {
		return false, err
	}
	sleep(hold)
	return true, l.Release()
}
