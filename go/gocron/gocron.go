// Package gocron lets the schedulers of go-co-op/gocron share their jobs through tenure.
package gocron

import (
	"context"
	"fmt"
	"sync"

	"example.com/tenure"
	"github.com/go-co-op/gocron/v2"
)

// Locker lets each run of a job happen on one scheduler. Pass it to [gocron.WithDistributedLocker].
type Locker struct {
	client  *tenure.Client
	prefix  string
	options tenure.Options
}

var _ gocron.Locker = (*Locker)(nil)

// NewLocker locks each job at the prefix followed by the job's name.
//
// Set MinHold to more than the schedulers' clocks differ by, and to less than the job's period.
// Without it, a scheduler that is late runs a short job again.
func NewLocker(client *tenure.Client, prefix string, options tenure.Options) *Locker {
	return &Locker{client: client, prefix: prefix, options: options}
}

// Lock makes one attempt. After an error, gocron skips the run.
func (l *Locker) Lock(ctx context.Context, job string) (gocron.Lock, error) {
	guard, err := l.client.Lock(l.prefix+job, l.options).TryAcquire(ctx)
	if err != nil {
		return nil, err
	}
	return heldLock{guard}, nil
}

type heldLock struct{ guard *tenure.Guard }

func (h heldLock) Unlock(ctx context.Context) error { return h.guard.Release(ctx) }

// Elector lets one scheduler run all jobs. Pass it to [gocron.WithDistributedElector].
//
// The first scheduler with a job that is due leads, until it resigns or loses its lease.
type Elector struct {
	lock *tenure.Lock

	mu   sync.Mutex
	term *tenure.Guard
}

var _ gocron.Elector = (*Elector)(nil)

// NewElector elects the holder of this lock.
func NewElector(lock *tenure.Lock) *Elector { return &Elector{lock: lock} }

// IsLeader returns nil if this scheduler leads, or becomes the leader now.
func (e *Elector) IsLeader(ctx context.Context) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.term != nil && e.term.Err() == nil {
		return nil
	}
	if e.term != nil {
		// The key may outlast the lease. The error is the loss, which the client has logged.
		_ = e.term.Release(ctx)
	}
	term, err := e.lock.TryAcquire(ctx)
	e.term = term
	if err != nil {
		return fmt.Errorf("this scheduler does not lead: %w", err)
	}
	return nil
}

// Term returns the guard of this scheduler's latest term, for its context and its fencing token, or
// nil if it does not lead.
func (e *Elector) Term() *tenure.Guard {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.term
}

// Resign lets another scheduler lead at once. Call it after the scheduler has shut down.
func (e *Elector) Resign(ctx context.Context) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	term := e.term
	e.term = nil
	if term == nil {
		return nil
	}
	return term.Release(ctx)
}
