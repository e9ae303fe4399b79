// The behaviour that the release 53792404 introduced in Go, and that its users rely on.
// `cargo xtask compat` runs it against today's modules; do not edit.
//
// The Go client has its own code for the records of jobs. These tests spell out the records that the release writes and
// reads, since later clients share jobs with it.

package frozen

import (
	"bytes"
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"example.com/tenure"
	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/redis/go-redis/v9"
)

const (
	day = 24 * time.Hour
	// patience ends only a test that would hang.
	patience = time.Minute
)

var (
	v1       = tenure.Period{Name: "v1"}
	errPaper = errors.New("out of paper")
)

func TestTheOutcomesKeepTheirNumbersAndNames(t *testing.T) {
	outcomes := []tenure.JobOutcome{0, tenure.JobRan, tenure.JobDone, tenure.JobRunning, tenure.JobFailed}
	equal(t, fmt.Sprintf("%d", outcomes), "[0 1 2 3 4]")
	equal(t, fmt.Sprint(outcomes), "[none ran done running failed]")
}

func TestANamedJobRunsOnce(t *testing.T) {
	j := newJob(t)
	var fencingToken int64
	j.expectOnce(v1, tenure.JobRan, nil, func(_ context.Context, run *tenure.JobRun) error {
		fencingToken = run.FencingToken()
		equal(t, run.Attempt, 1)
		equal(t, run.Scheduled.IsZero(), true)
		j.expectRecord("period.v1", "%d 0 1 started - - ann", fencingToken)
		j.expectSkip(v1, tenure.JobRunning)
		return nil
	})
	j.expectRecord("period.v1", "%d 0 1 succeeded MS - ann", fencingToken)
	j.expectRecord("last", "%d 0 1 succeeded MS - ann", fencingToken)
	equal(t, j.rdb.PTTL(t.Context(), j.recordKey("period.v1")).Val(), day)
	equal(t, j.rdb.Exists(t.Context(), j.key).Val(), 0)
	j.expectSkip(v1, tenure.JobDone)

	j.run(tenure.Period{Name: "v 2", Keep: time.Hour})
	equal(t, j.rdb.PTTL(t.Context(), j.recordKey("period.v%202")).Val(), time.Hour)
}

func TestPeriodsOfALengthAreCentredOnItsMultiples(t *testing.T) {
	j := newJob(t)
	run := j.run(tenure.Period{Every: time.Hour})
	equal(t, run.Scheduled.Location(), time.UTC)
	equal(t, run.Scheduled.Unix()%3600, 0)
	equal(t, run.Scheduled.Sub(j.now()).Abs() < 31*time.Minute, true)
	j.expectRecord("every.3600000", "%d %d 1 succeeded MS - ann", run.FencingToken(), run.Scheduled.Unix()/3600)

	j.run(tenure.Period{Every: 366 * day})
	j.expectSkip(tenure.Period{Every: 366 * day}, tenure.JobDone)
}

func TestACronJobRunsForATimeInItsZone(t *testing.T) {
	j := newJob(t)
	run := j.run(tenure.Period{Cron: "0 0 0 1 7 *", Zone: "+08:00"})
	equal(t, run.Scheduled.Format("01-02 15:04:05 -07:00"), "07-01 00:00:00 +08:00")
	result := fmt.Sprintf("%d %d 1 succeeded MS - ann", run.FencingToken(), run.Scheduled.Unix())
	ends := run.Scheduled.AddDate(1, 0, 0).Add(-time.Minute)
	j.expectRecord("cron", "%s %d +08 0 0 1 7 *", result, ends.UnixMicro())
	j.expectRecord("last", "%s", result)
	j.expectSkip(tenure.Period{Cron: "0 0 1 7 *", Zone: "+08:00"}, tenure.JobDone)

	run = newJob(t).run(tenure.Period{Cron: "30 7 * * mon; 30 7 * * tue", Zone: "Asia/Shanghai"})
	equal(t, run.Scheduled.Location().String(), "Asia/Shanghai")
	equal(t, run.Scheduled.UTC().Format("15:04"), "23:30")
}

func TestACallWithinTheToleranceBelongsToTheComingTime(t *testing.T) {
	now := newJob(t).now()
	scheduledFor := func(daily time.Time, tolerance time.Duration) time.Time {
		cron := fmt.Sprintf("%d %d * * *", daily.Minute(), daily.Hour())
		return newJob(t).run(tenure.Period{Cron: cron, Zone: "UTC", Tolerance: tolerance}).Scheduled.UTC()
	}
	// At most 50 s ahead, and at least 70 s.
	near := now.Add(50 * time.Second).Truncate(time.Minute)
	far := now.Add(130 * time.Second).Truncate(time.Minute)
	equal(t, scheduledFor(near, 0), near)
	equal(t, scheduledFor(far, 0), far.Add(-day))
	equal(t, scheduledFor(far, 5*time.Minute), far)
}

func TestAnotherScheduleNeedsWasOrForce(t *testing.T) {
	for _, period := range []tenure.Period{
		{Cron: "* * * * *", Zone: "+05:30", Was: []string{"0 0 1 1 *", "0 0 29 2 *"}},
		{Cron: "* * * * *", Zone: "UTC", Was: []string{"CRON_TZ=+05:30 0 0 29 2 *"}},
		{Cron: "* * * * *", Zone: "UTC", Force: true},
	} {
		j := newJob(t)
		j.run(tenure.Period{Cron: "0 0 29 2 *", Zone: "+05:30"})
		j.expectOnce(tenure.Period{Cron: period.Cron, Zone: period.Zone}, 0, tenure.ErrInvalid, j.never)
		j.run(period)
	}
}

func TestOnlyARetryOrForceRepeatsAFailure(t *testing.T) {
	j := newJob(t)
	var fencingToken int64
	err := j.expectOnce(v1, tenure.JobRan, errPaper, func(_ context.Context, run *tenure.JobRun) error {
		fencingToken = run.FencingToken()
		return errPaper
	})
	ofLock, ofWork := j.lock.SplitError(err)
	expect(t, ofLock, nil)
	expect(t, ofWork, errPaper)
	j.expectRecord("period.v1", "%d 0 1 failed MS - ann", fencingToken)
	j.expectSkip(v1, tenure.JobFailed)
	equal(t, j.run(tenure.Period{Name: "v1", Retries: 1}).Attempt, 2)
	j.expectSkip(tenure.Period{Name: "v1", Retries: 5}, tenure.JobDone)
	equal(t, j.run(tenure.Period{Name: "v1", Force: true}).Attempt, 3)
}

func TestAPanicIsAFailure(t *testing.T) {
	j := newJob(t)
	defer func() {
		equal[any](t, recover(), errPaper)
		j.expectSkip(v1, tenure.JobFailed)
	}()
	_, _ = j.lock.Once(t.Context(), v1, 0, func(context.Context, *tenure.JobRun) error { panic(errPaper) })
}

func TestTheRecordOfADeadRunCountsAndThatOfAWithdrawnRunDoesNot(t *testing.T) {
	j := newJob(t)
	expect(t, j.rdb.Set(t.Context(), j.recordKey("period.v1"), "7 0 1 started - - bob", day).Err(), nil)
	j.expectSkip(v1, tenure.JobFailed)
	expect(t, j.rdb.Set(t.Context(), j.recordKey("period.v1"), "7 0 0 failed 0 - bob", day).Err(), nil)
	equal(t, j.run(v1).Attempt, 1)
}

func TestAWaitingCallRetriesARunThatFails(t *testing.T) {
	j := newJob(t)
	period := tenure.Period{Name: "v1", Retries: 1}
	rival := open(t, os.Getenv("TENURE_TEST_URL")).Lock(j.key, tenure.Options{})
	ended := make(chan string, 1)
	j.expectOnce(period, tenure.JobRan, errPaper, func(context.Context, *tenure.JobRun) error {
		go func() {
			attempt := 0
			outcome, err := rival.Once(t.Context(), period, patience, func(_ context.Context, run *tenure.JobRun) error {
				attempt = run.Attempt
				return nil
			})
			ended <- fmt.Sprint(outcome, attempt, err)
		}()
		j.awaitWaiter()
		return errPaper
	})
	equal(t, <-ended, "ran 2 <nil>")
}

func TestTheContextEndsTheWaitAndTheWorkButNotTheRun(t *testing.T) {
	type name struct{}
	j := newJob(t)
	stopping, stop := context.WithCancel(context.WithValue(t.Context(), name{}, "report"))
	defer stop()
	outcome, err := j.lock.Once(stopping, v1, 0, func(ctx context.Context, run *tenure.JobRun) error {
		ended := make(chan error, 1)
		go func() {
			_, err := j.lock.Once(stopping, v1, patience, j.never)
			ended <- err
		}()
		j.awaitWaiter()
		stop()
		expect(t, <-ended, context.Canceled)
		<-ctx.Done()
		expect(t, run.Context().Err(), nil)
		equal[any](t, run.Context().Value(name{}), "report")
		return run.Err()
	})
	expect(t, err, nil)
	equal(t, outcome, tenure.JobRan)
	j.expectSkip(v1, tenure.JobDone)
}

func TestARunGuardsWrites(t *testing.T) {
	j := newJob(t)
	db, err := sql.Open("pgx", os.Getenv("TENURE_TEST_POSTGRES_URL"))
	expect(t, err, nil)
	defer db.Close()
	// The rollback also removes the schema.
	tx, err := db.Begin()
	expect(t, err, nil)
	defer tx.Rollback()
	for _, statement := range []string{"CREATE SCHEMA go_53792404", "SET LOCAL search_path = go_53792404", tenure.FenceTable} {
		_, err = tx.Exec(statement)
		expect(t, err, nil)
	}

	sent := "{" + j.key + "}:sent"
	j.expectOnce(v1, tenure.JobRan, nil, func(ctx context.Context, run *tenure.JobRun) error {
		expect(t, run.Extend(ctx, time.Hour), nil)
		equal(t, j.rdb.PTTL(ctx, j.key).Val(), time.Hour)
		expect(t, run.Commit(ctx, j.rdb, func(pipe redis.Pipeliner) { pipe.Set(ctx, sent, "yes", 0) }), nil)
		equal[any](t, run.Read(ctx, j.rdb, "GET", sent).Val(), "yes")
		equal[any](t, run.Data().Read(ctx, "GET", sent).Val(), "yes")
		expect(t, run.Fence(ctx, tx, tenure.PostgreSQL), nil)
		var stored int64
		expect(t, tx.QueryRow("SELECT fence FROM tenure_fences").Scan(&stored), nil)
		equal(t, stored, run.FencingToken())
		return nil
	})
}

func TestARunThatHasLostItsLockRecordsNoSuccess(t *testing.T) {
	j := newJob(t)
	err := j.expectOnce(v1, tenure.JobRan, tenure.ErrLost, func(ctx context.Context, run *tenure.JobRun) error {
		expect(t, j.rdb.Del(ctx, j.key).Err(), nil)
		expect(t, run.Extend(ctx, time.Hour), tenure.ErrLost)
		<-ctx.Done()
		<-run.Context().Done()
		expect(t, run.Err(), tenure.ErrLost)
		return nil
	})
	ofLock, _ := j.lock.SplitError(err)
	expect(t, ofLock, tenure.ErrLost)
	j.expectSkip(v1, tenure.JobFailed)
}

func TestBadPeriodsAreRefused(t *testing.T) {
	j := newJob(t)
	for _, period := range []tenure.Period{
		{},
		{Name: "v1", Every: time.Hour},
		{Name: "v1", Zone: "UTC"},
		{Name: "v1", Retries: -1},
		{Name: strings.Repeat("x", 65)},
		{Every: time.Hour, Keep: time.Hour},
		{Every: time.Second - 1},
		{Cron: "0 3 * * *"},
		{Cron: "0 3 * * *", Zone: "Mars/Olympus"},
		{Cron: "*/10 * * * * *", Zone: "UTC"},
	} {
		j.expectOnce(period, 0, tenure.ErrInvalid, j.never)
	}
	j.run(tenure.Period{Name: strings.Repeat("x", 64), Keep: 366 * day})
	j.run(tenure.Period{Every: time.Second})
}

func TestOpenURLAcceptsValkeyAndWhatSurroundsAURL(t *testing.T) {
	url := os.Getenv("TENURE_TEST_URL")
	place := strings.TrimPrefix(url, "redis://")
	quorum := `"` + strings.ReplaceAll(os.Getenv("TENURE_TEST_QUORUM_URL"), ",", `", "`) + `"`
	for _, address := range []string{"valkey://" + place, " " + url + "\r\n", `"` + url + `"`, "'" + url + "'\n", quorum} {
		expect(t, open(t, address).Ping(t.Context()), nil)
	}
	// The server has no TLS, so this client only opens.
	open(t, "valkeys://"+place)
}

func TestAKeyWithoutATTLIsLoggedOnce(t *testing.T) {
	j := newJob(t)
	expect(t, j.rdb.Set(t.Context(), j.key, "data", 0).Err(), nil)
	var log bytes.Buffer
	client := open(t, os.Getenv("TENURE_TEST_URL"), tenure.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
	for range 3 {
		_, err := client.Lock(j.key, tenure.Options{}).TryAcquire(t.Context())
		expect(t, err, tenure.ErrBusy)
	}
	expect(t, client.Close(), nil)
	equal(t, strings.Count(log.String(), "key="+j.key), 1)
}

// job is a lock with a new key, and a view of its server.
type job struct {
	t    *testing.T
	key  string
	lock *tenure.Lock
	rdb  *redis.Client
}

func newJob(t *testing.T) job {
	url := os.Getenv("TENURE_TEST_URL")
	options, err := redis.ParseURL(url)
	expect(t, err, nil)
	rdb := redis.NewClient(options)
	t.Cleanup(func() { rdb.Close() })
	key := "53792404:" + rand.Text()
	return job{t: t, key: key, lock: open(t, url).Lock(key, tenure.Options{Label: "ann"}), rdb: rdb}
}

// expectOnce makes a call that does not wait, checks its results, and returns its error.
func (j job) expectOnce(period tenure.Period, wantOutcome tenure.JobOutcome, wantErr error, do work) error {
	j.t.Helper()
	outcome, err := j.lock.Once(j.t.Context(), period, 0, do)
	expect(j.t, err, wantErr)
	equal(j.t, outcome, wantOutcome)
	return err
}

func (j job) expectSkip(period tenure.Period, want tenure.JobOutcome) {
	j.t.Helper()
	j.expectOnce(period, want, nil, j.never)
}

// run expects the job to be due, and returns its successful run.
func (j job) run(period tenure.Period) (ended *tenure.JobRun) {
	j.t.Helper()
	j.expectOnce(period, tenure.JobRan, nil, func(_ context.Context, run *tenure.JobRun) error {
		ended = run
		return nil
	})
	return ended
}

func (j job) never(context.Context, *tenure.JobRun) error {
	j.t.Error("the work has run")
	return nil
}

func (j job) recordKey(name string) string { return "{" + j.key + "}:tenure.run." + name }

// expectRecord compares a record with a text in which MS stands for any duration.
func (j job) expectRecord(name, format string, values ...any) {
	j.t.Helper()
	record := j.rdb.Get(j.t.Context(), j.recordKey(name)).Val()
	duration := regexp.MustCompile(`(succeeded|failed) \d+`)
	equal(j.t, duration.ReplaceAllString(record, "$1 MS"), fmt.Sprintf(format, values...))
}

// now returns the time by the server's clock, which stands still.
func (j job) now() time.Time {
	now, err := j.rdb.Time(j.t.Context()).Result()
	expect(j.t, err, nil)
	return now.UTC()
}

func (j job) awaitWaiter() {
	ctx, cancel := context.WithTimeout(j.t.Context(), patience)
	defer cancel()
	for {
		state, err := j.lock.Inspect(ctx)
		expect(j.t, err, nil)
		if len(state.Waiters) > 0 {
			return
		}
	}
}

func open(t *testing.T, address string, options ...tenure.ClientOption) *tenure.Client {
	t.Helper()
	client, err := tenure.OpenURL(address, options...)
	expect(t, err, nil)
	t.Cleanup(func() { client.Close() })
	return client
}

func expect(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func equal[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("got %v, want %v", got, want)
	}
}
