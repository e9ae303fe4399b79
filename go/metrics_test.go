package tenure

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/tenure/internal/wire"
)

// metered is a user whose lock has the class "stock".
type metered struct {
	user
	metrics *Metrics
}

func (w *world) metered(options Options) metered {
	m := metered{user: w.user(), metrics: &Metrics{}}
	m.apply(WithMetrics(m.metrics))
	options.Class = "stock"
	m.lock = m.Lock(w.key, options)
	return m
}

// counts are the counters of a class above zero, by a short name such as "lost" or "refused busy".
type counts map[string]uint64

func (m metered) counts(class string) counts {
	found := counts{}
	for _, metric := range m.metrics.Snapshot() {
		name, isCounter := strings.CutSuffix(strings.TrimPrefix(metric.Name, "tenure_"), "_total")
		for _, series := range metric.Series {
			if isCounter && series.Labels["class"] == class && series.Count > 0 {
				found[strings.TrimSpace(name+" "+series.Labels["reason"])] = series.Count
			}
		}
	}
	return found
}

func (w *world) counted(m metered, wanted counts) {
	w.Helper()
	synctest.Wait()
	found := m.counts("stock")
	w.check(maps.Equal(found, wanted), "counted %v, want %v", found, wanted)
}

// measured checks that a histogram has exactly one duration, in the bucket with this index.
func (w *world) measured(m metered, name string, seconds float64, bucket int) {
	w.Helper()
	all := m.metrics.Snapshot()
	metric := all[slices.IndexFunc(all, func(metric Metric) bool { return metric.Name == name })]
	series := metric.Series[slices.IndexFunc(metric.Series, func(s Series) bool { return s.Labels["class"] == "stock" })]
	wanted := make([]uint64, len(metric.Bounds)+1)
	wanted[bucket] = 1
	w.check(series.Count == 1 && series.Sum == seconds && slices.Equal(series.Buckets, wanted), "%s is %v", name, series)
}

func TestMetricsMeasureTheWaitAndTheHold(t *testing.T) {
	onOneServer(t, func(w *world) {
		other := w.hold(w.user().lock)
		m := w.metered(Options{TTL: time.Hour})
		waiter := w.wait(w.Context(), m.lock)
		time.Sleep(250 * time.Millisecond)
		w.ok(other.Release(w.Context()))
		guard := w.granted(waiter, 0)
		// A bound is inclusive.
		w.measured(m, "tenure_wait_seconds", 0.25, slices.Index(bucketBounds[:], 0.25))

		time.Sleep(301 * time.Second)
		w.ok(guard.Release(w.Context()))
		w.measured(m, "tenure_hold_seconds", 301, len(bucketBounds))
		w.ok(guard.Release(w.Context()))
		found := m.counts("stock")
		w.check(found["acquired"] == 1 && found["released"] == 1 && found["contended"] > 0, "counted %v", found)
	})
}

func TestMetricsOfASaleMatchItsCallers(t *testing.T) {
	onOneServer(t, func(w *world) {
		// On a busy host, the short key of a hand-over could expire in real time before its virtual renewal.
		m := w.metered(Options{TTL: ttl, ConfirmHandOver: true})
		var served, busy, unavailable atomic.Uint64
		var callers sync.WaitGroup
		for i := range 2 * maxEntries {
			callers.Add(1)
			go func() {
				defer callers.Done()
				wait := time.Duration(min(i%8, 1)) * 100 * time.Millisecond
				err := m.lock.RunWithin(w.Context(), wait, func(context.Context, *Guard) error {
					// An exporter may read at any time.
					m.metrics.Snapshot()
					time.Sleep(30 * time.Millisecond)
					return nil
				})
				switch {
				case err == nil:
					served.Add(1)
				case errors.Is(err, ErrBusy):
					busy.Add(1)
				default:
					unavailable.Add(1)
				}
			}()
		}
		callers.Wait()
		found := m.counts("stock")
		w.check(served.Load() > 0 && found["acquired"] == served.Load() && found["released"] == served.Load() &&
			found["refused busy"] == busy.Load() && found["refused unavailable"] == unavailable.Load(),
			"counted %v for %d, %d and %d callers", found, served.Load(), busy.Load(), unavailable.Load())
		w.check(found["contended"] < found["refused busy"], "no caller waited only in its client: %v", found)
	})
}

func TestMetricsCountEachLossOnce(t *testing.T) {
	onOneServer(t, func(w *world) {
		m := w.metered(Options{TTL: ttl, MaxHold: 30 * time.Second})
		for _, notice := range []func(*Guard){
			func(*Guard) {},
			func(guard *Guard) { w.fails(guard.Extend(w.Context(), ttl), ErrLost) },
			func(*Guard) { time.Sleep(ttl) },
		} {
			guard := w.hold(m.lock)
			w.ok(w.admin.Del(w.Context(), w.key).Err())
			notice(guard)
			w.fails(guard.Release(w.Context()), ErrLost)
		}
		// The release still finds this key.
		guard := w.hold(m.lock)
		time.Sleep(ttl)
		w.fails(guard.Release(w.Context()), ErrLost)
		w.counted(m, counts{"acquired": 4, "granted": 4, "lost": 4})
	})
}

func TestMetricsCountAnOutage(t *testing.T) {
	onOneServer(t, func(w *world) {
		m := w.metered(Options{TTL: ttl})
		// Leave no room for a subscription, whose end would cause further renewals at random intervals.
		m.primary.MaxConnections = 3
		guard := w.hold(m.lock)
		m.set(first(wire.RenewScript, silence))
		time.Sleep(ttl / 2)
		w.counted(m, counts{"acquired": 1, "granted": 1, "renewal_failed": 1})

		m.setDown(true)
		w.fails(guard.Extend(w.Context(), ttl), ErrUnavailable)
		_, err := m.lock.TryAcquire(w.Context())
		w.fails(err, ErrUnavailable)
		w.fails(guard.Release(w.Context()), ErrUnavailable)
		w.counted(m, counts{"acquired": 1, "granted": 1, "renewal_failed": 2, "indeterminate": 1, "refused unavailable": 1})
		m.setDown(false)
	})
}

func TestMetricsCountACancelledCallerAsBusy(t *testing.T) {
	onOneServer(t, func(w *world) {
		m := w.metered(Options{TTL: ttl})
		ctx, cancel := context.WithCancel(w.Context())
		cancel()
		_, err := m.lock.Acquire(ctx)
		w.fails(err, ErrUnavailable, context.Canceled)
		w.counted(m, counts{"refused busy": 1})
	})
}

func TestMetricsCountARefusedSetOnce(t *testing.T) {
	onOneServer(t, func(w *world) {
		other := w.user()
		w.hold(other.Lock(w.key+":b", Options{TTL: ttl}))
		w.hold(other.Lock(w.key+":c", Options{TTL: ttl}))
		m := w.metered(Options{TTL: ttl})
		set := m.LockAll([]string{w.key, w.key + ":b", w.key + ":c"}, m.lock.options)
		_, err := set.TryAcquire(w.Context())
		w.fails(err, ErrBusy)
		w.counted(m, counts{"acquired": 1, "released": 1, "contended": 2, "refused busy": 1})

		_, err = set.Acquire(w.deadline(time.Second))
		w.fails(err, ErrBusy, context.DeadlineExceeded)
		w.check(m.counts("stock")["refused busy"] == 2, "counted %v", m.counts("stock"))
	})
}

func TestMetricsCountAGrantedSetOnce(t *testing.T) {
	onOneServer(t, func(w *world) {
		m := w.metered(Options{TTL: ttl})
		set, err := m.LockAll([]string{w.key, w.key + ":b"}, m.lock.options).TryAcquire(w.Context())
		w.ok(err)
		w.ok(set.Release(w.Context()))
		w.counted(m, counts{"acquired": 2, "granted": 1, "released": 2})
	})
}

func TestMetricsCountResumedLeasesAndShares(t *testing.T) {
	onOneServer(t, func(w *world) {
		m := w.metered(Options{TTL: ttl})
		token, err := w.hold(m.lock).Detach(w.Context())
		w.ok(err)
		guard, err := m.lock.Resume(w.Context(), token)
		w.ok(err)
		w.ok(guard.Release(w.Context()))
		_, err = m.lock.Resume(w.Context(), token)
		w.fails(err, ErrLost)
		w.counted(m, counts{"acquired": 2, "granted": 1, "released": 1})

		w.hold(m.lock.Reader())
		w.ok(m.Close())
		w.counted(m, counts{"acquired": 3, "granted": 2, "released": 2})
	})
}

func TestMetricsLeaveOutPingsBadInputAndAClosedClient(t *testing.T) {
	onOneServer(t, func(w *world) {
		m := w.metered(Options{TTL: time.Millisecond})
		w.ok(m.Ping(w.Context()))
		_, err := m.lock.Acquire(w.Context())
		w.fails(err, ErrInvalid)
		_, err = m.Lock(w.key, Options{Class: "\xff"}).Acquire(w.Context())
		w.fails(err, ErrInvalid)
		w.mentions(err, "UTF-8")
		w.ok(m.Close())
		_, err = m.Lock(w.key, Options{}).Acquire(w.Context())
		w.fails(err, ErrClosed)

		for _, metric := range m.metrics.Snapshot() {
			classes := map[string]uint64{}
			for _, series := range metric.Series {
				classes[series.Labels["class"]] += series.Count
			}
			w.check(maps.Equal(classes, counts{"default": 0, "stock": 0}), "%s has %v", metric.Name, classes)
		}
	})
}
