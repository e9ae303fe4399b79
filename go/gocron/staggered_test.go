package gocron

import (
	"crypto/rand"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"example.com/tenure"
	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"
	"github.com/jonboulle/clockwork"
	"github.com/redis/go-redis/v9"
)

// staggeredRuns starts three schedulers 20 minutes apart on a virtual clock, and counts the runs of an
// hourly DurationJob in five periods.
func staggeredRuns(t *testing.T, minHold time.Duration, isAligned bool) int64 {
	key := rand.Text()
	clock := clockwork.NewFakeClockAt(time.Date(2026, 1, 1, 0, 5, 0, 0, time.UTC))
	finished := make(chan struct{}, 3)
	var runs atomic.Int64
	onRefusal := gocron.AfterLockError(func(_ uuid.UUID, _ string, err error) {
		if !errors.Is(err, tenure.ErrBusy) {
			t.Error(err)
		}
		finished <- struct{}{}
	})
	// due has the times of all attempts.
	var due []time.Time
	for host := range 3 {
		if host > 0 {
			clock.Advance(20 * time.Minute)
		}
		locker := NewLocker(open(t), "", tenure.Options{MinHold: minHold})
		scheduler, err := gocron.NewScheduler(gocron.WithClock(clock), gocron.WithDistributedLocker(reporting{locker, finished}))
		ok(t, err)
		defer scheduler.Shutdown()
		first := clock.Now().Add(time.Hour)
		options := []gocron.JobOption{gocron.WithName(key), gocron.WithEventListeners(onRefusal)}
		if isAligned {
			first = first.Truncate(time.Hour)
			options = append(options, gocron.WithStartAt(gocron.WithStartDateTime(first)))
		}
		_, err = scheduler.NewJob(gocron.DurationJob(time.Hour), gocron.NewTask(func() { runs.Add(1) }), options...)
		ok(t, err)
		scheduler.Start()
		ok(t, clock.BlockUntilContext(t.Context(), host+1))
		for period := range time.Duration(5) {
			due = append(due, first.Add(period*time.Hour))
		}
	}

	slices.SortFunc(due, time.Time.Compare)
	for _, at := range due {
		if span := clock.Until(at); span > 0 {
			ok(t, clock.BlockUntilContext(t.Context(), 3))
			age(t, key, span)
			clock.Advance(span)
		}
		<-finished
	}
	return runs.Load()
}

// age lets virtual time pass for a key, since the server's clock is the real one.
func age(t *testing.T, key string, span time.Duration) {
	server := redis.NewClient(&redis.Options{Addr: serverAddress})
	defer server.Close()
	left, err := server.PTTL(t.Context(), key).Result()
	ok(t, err)
	ok(t, server.PExpire(t.Context(), key, left-span).Err())
}

func TestMinHoldMustCoverTheOffsetsOfADurationJob(t *testing.T) {
	cases := []struct {
		name      string
		minHold   time.Duration
		isAligned bool
		want      int64
	}{
		{"it covers no offset", time.Minute, false, 15},
		{"it covers one offset", 30 * time.Minute, false, 8},
		{"it covers all offsets", 50 * time.Minute, false, 5},
		{"a common start leaves no offset", time.Minute, true, 5},
	}
	for _, c := range cases {
		if runs := staggeredRuns(t, c.minHold, c.isAligned); runs != c.want {
			t.Errorf("%s: five periods had %d runs, want %d", c.name, runs, c.want)
		}
	}
}
