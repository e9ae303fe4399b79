package tenure

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

// meter counts the events of one class. A nil meter counts nothing, and reads no clock.
type meter struct {
	created time.Time
	// No other mutex is locked under mu.
	mu     sync.Mutex
	totals totals
}

type event int

const (
	// Only the first two have a duration: the wait and the hold.
	leaseAcquired event = iota
	leaseReleased
	leaseLost
	renewalFailed
	attemptContended
	attemptIndeterminate
	callGranted
	refusedAsBusy
	refusedAsUnavailable
	eventCount
)

type totals struct {
	events [eventCount]uint64
	spans  [leaseReleased + 1]distribution
}

type distribution struct {
	seconds float64
	buckets [len(bucketBounds) + 1]uint64
}

// bucketBounds are the same in all clients, so that their histograms can be added.
var bucketBounds = [...]float64{.001, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60, 300}

// now is the meter's age. Only differences matter, and Go's clock needs no system call.
func (m *meter) now() time.Duration {
	if m == nil {
		return 0
	}
	return time.Since(m.created)
}

func (m *meter) count(which event) {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.totals.events[which]++
}

// measure counts an event with its duration.
func (m *meter) measure(which event, span time.Duration) {
	if m == nil {
		return
	}
	seconds := span.Seconds()
	bucket, _ := slices.BinarySearch(bucketBounds[:], seconds)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.totals.events[which]++
	m.totals.spans[which].seconds += seconds
	m.totals.spans[which].buckets[bucket]++
}

// countAttempt takes the error of an attempt.
func (m *meter) countAttempt(err error) {
	switch {
	case m == nil:
	case errors.Is(err, ErrBusy):
		m.count(attemptContended)
	case errors.Is(err, ErrUnavailable):
		m.count(attemptIndeterminate)
	}
}

// countCall takes the error that an acquiring call returns. A caller that is cancelled before the server
// answers gets [ErrUnavailable], but shows no outage.
func (m *meter) countCall(err error) {
	switch {
	case m == nil:
	case err == nil:
		m.count(callGranted)
	case errors.Is(err, ErrBusy) || errors.Is(err, context.Canceled):
		m.count(refusedAsBusy)
	case errors.Is(err, ErrUnavailable):
		m.count(refusedAsUnavailable)
	}
}

// countRelease takes the result of the release of a lease that was not known to be lost.
func (m *meter) countRelease(result error, held time.Duration) {
	if result == nil {
		m.measure(leaseReleased, held)
	} else if errors.Is(result, ErrLost) {
		m.count(leaseLost)
	}
}

func (m *meter) read() totals {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.totals
}
