package turns

import (
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"
)

// SaleLock belongs to one caller.
type SaleLock interface {
	// AcquireWithin reports false if the lock was busy for the whole wait.
	AcquireWithin(wait, retry time.Duration) (bool, error)
	// Deduct sells one item, while the caller holds the lock.
	Deduct(shop Shop, orderID string) error
	Release() error
}

// Shop names the keys of a sale's data, and how many replicas must confirm a write.
type Shop struct {
	Stock, Orders string
	Replicas      int
}

// A hold that sells nothing is a failure.
var (
	ErrNotNew  = errors.New("the order is not new")
	ErrSoldOut = errors.New("sold out")
)

// Sale sends callers with a deadline to one lock. The words follow the order's name.
func Sale(newLock func(key string) SaleLock, words []string) (string, error) {
	key, callers, warmUp := words[0], number(words[1]), Millis(words[4])
	work, err := saleWork(key, words[6], words[7])
	if err != nil {
		return "", err
	}
	start := time.Now()
	t := terms{
		wait:  Millis(words[2]),
		retry: Millis(words[3]),
		work:  work,
		warm:  start.Add(warmUp),
		end:   start.Add(warmUp + Millis(words[5])),
	}
	each := make([]outcomes, callers)
	var running sync.WaitGroup
	for caller := range callers {
		l := newLock(key)
		firstCall := start.Add(warmUp / 2 * time.Duration(caller) / time.Duration(callers))
		running.Go(func() {
			time.Sleep(time.Until(firstCall))
			for time.Now().Before(t.end) {
				t.buy(l, &each[caller])
			}
		})
	}
	running.Wait()
	return summary(each), nil
}

func saleWork(key, name, amount string) (func(SaleLock) error, error) {
	switch name {
	case "hold":
		hold := Millis(amount)
		return func(SaleLock) error {
			sleep(hold)
			return nil
		}, nil
	case "sell":
		shop := Shop{Stock: key + ":stock", Orders: key + ":orders", Replicas: number(amount)}
		return func(l SaleLock) error { return l.Deduct(shop, rand.Text()) }, nil
	default:
		return nil, fmt.Errorf("unknown work %s", name)
	}
}

type terms struct {
	wait, retry time.Duration
	work        func(SaleLock) error
	warm, end   time.Time
}

func (t terms) buy(l SaleLock, counts *outcomes) {
	asked := time.Now()
	isHeld, err := l.AcquireWithin(t.wait, t.retry)
	if now := time.Now(); now.After(t.warm) {
		counts.longest = max(counts.longest, now.Sub(asked))
	}
	if isHeld {
		err = t.work(l)
		err = errors.Join(err, l.Release())
	}
	now := time.Now()
	isMeasured := now.After(t.warm) && now.Before(t.end)
	switch {
	case err != nil:
		counts.unknown++
	case isHeld:
		counts.all++
		if isMeasured {
			counts.held++
		}
	case isMeasured:
		counts.timeouts++
	}
}

type outcomes struct {
	held, unknown, timeouts, all int
	longest                      time.Duration
}

func summary(each []outcomes) string {
	var sum outcomes
	for _, one := range each {
		sum.held += one.held
		sum.unknown += one.unknown
		sum.timeouts += one.timeouts
		sum.longest = max(sum.longest, one.longest)
		sum.all += one.all
	}
	return fmt.Sprintf("outcomes %d %d %d %d %d", sum.held, sum.unknown, sum.timeouts, sum.longest.Microseconds(), sum.all)
}
