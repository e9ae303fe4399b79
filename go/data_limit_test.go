package tenure

// How many guarded calls a client has at a server.

import (
	"context"
	"slices"
	"testing"
	"time"

	"example.com/tenure/internal/wire"
)

// promisedDataCalls is the limit that the manual states.
const promisedDataCalls = 32

var guardedCalls = map[string]func(context.Context, seller) error{
	"reads":   func(ctx context.Context, s seller) error { return s.guard.Data().Read(ctx, "GET", s.stock).Err() },
	"commits": func(ctx context.Context, s seller) error { return s.deductIn(ctx, s.guard.Data()) },
}

// neighbours returns this many sellers with a lock each, whose client has opened all its connections for data.
func (s seller) neighbours(count int) (sellers []seller) {
	for range count {
		sellers = append(sellers, s.neighbour())
	}
	s.setLatency(sharedLatency)
	together(promisedDataCalls, func(int) { s.ok(s.read()) })
	return sellers
}

func TestAServerHasALimitedNumberOfGuardedCallsOfOneClient(t *testing.T) {
	for name, call := range guardedCalls {
		t.Run(name, func(t *testing.T) {
			everywhere(t, func(w *world) {
				s := w.seller()
				const rounds = 5
				var results []<-chan error
				sellers := s.neighbours(rounds * promisedDataCalls)
				before := s.count(wire.GuardedScript)
				for _, seller := range sellers {
					results = append(results, inBackground(func() error { return call(w.Context(), seller) }))
				}
				for round := 1; round <= rounds; round++ {
					sent := s.count(wire.GuardedScript) - before
					w.check(sent == round*promisedDataCalls, "%d calls were sent in %d round trips", sent, round)
					time.Sleep(sharedLatency)
					awaitIdle()
				}
				for _, result := range results {
					w.ok(<-result)
				}
			})
		})
	}
}

// A call that has a connection to itself closes it when its caller leaves, and the next call takes an idle one. So a
// stalled server can get one further call for each connection.
func TestCallersThatLeaveAStalledServerMakeNoRoomForAFlood(t *testing.T) {
	for name, call := range guardedCalls {
		for _, stagger := range []time.Duration{0, 2 * time.Millisecond, 25 * time.Millisecond} {
			t.Run(name+"/"+stagger.String(), func(t *testing.T) {
				onOneServer(t, func(w *world) {
					s := w.seller()
					sellers := s.neighbours(300)
					s.set(silence)
					before := s.count(wire.GuardedScript)
					// Calls that begin together share pipelines, and leave most connections idle.
					together(len(sellers), func(i int) {
						ctx := w.deadline(100*time.Millisecond + time.Duration(i)*stagger)
						w.fails(call(ctx, sellers[i]), ErrUnavailable, context.DeadlineExceeded)
					})
					sent := s.count(wire.GuardedScript) - before
					w.check(sent < 2*promisedDataCalls, "the server has got %d calls", sent)

					s.set(nil)
					s.cut()
					together(2*promisedDataCalls, func(int) { w.ok(s.read()) })
				})
			})
		}
	}
}

func TestACallWhoseScriptIsMissingKeepsItsPlace(t *testing.T) {
	onOneServer(t, func(w *world) {
		s := w.seller()
		s.occupyPool()
		w.pretend(answering("evalsha "+wire.GuardedScript.Hash, wire.Refusal("NOSCRIPT No matching script.")))
		began := time.Now()
		results := begin(slices.Repeat([]func() error{s.read}, 10*promisedDataCalls)...)
		for _, result := range results[:promisedDataCalls/2] {
			w.ok(<-result)
		}
		// Each call takes two further round trips, on one of the few connections.
		limit := (3 + 2*promisedDataCalls/smallPool) * sharedLatency
		w.check(time.Since(began) <= limit, "the first reads took %v", time.Since(began))
		w.pretend(nil)
		for _, result := range results[promisedDataCalls/2:] {
			w.ok(<-result)
		}
	})
}
