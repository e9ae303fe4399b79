// The behaviour that users of the release 456d52ee rely on in Go, for each name in api.go.
// `cargo xtask compat` runs it against today's modules; do not edit.

package frozen

import (
	"context"
	"crypto/rand"
	"crypto/sha1"
	"crypto/sha256"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/tenure"
	_ "github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5"
	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/redis/go-redis/v9"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"
)

func TestACommitIsAppliedAndLeavesAReceipt(t *testing.T) {
	w := newWorld(t)
	tag := "{" + w.key + "}"
	w.redis.Set(w.ctx, w.key, 10, 0)
	guard := w.acquire(tag + ":lock")
	left, err := guard.Read(w.ctx, w.redis, "GET", w.key).Int()
	w.errorIs(err, nil)
	err = guard.Commit(w.ctx, w.redis, func(p redis.Pipeliner) {
		p.Set(w.ctx, w.key, left-1, time.Hour)
		p.Incr(w.ctx, tag+":sold")
	})
	w.errorIs(err, nil)
	w.equal(w.redis.MGet(w.ctx, w.key, tag+":sold").Val(), []any{"9", "1"})
	w.equal(w.ttl(w.key), time.Hour)
	w.equal(w.receipts(tag+":lock:tenure:commit."), []string{""})
}

func TestAReadReturnsThePlainReply(t *testing.T) {
	w := newWorld(t)
	w.redis.HSet(w.ctx, w.key, "left", 10)
	guard := w.acquire(w.key + ":lock")
	w.equal(guard.Read(w.ctx, w.redis, "HGETALL", w.key).Val(), []any{"left", "10"})
	w.equal(guard.Read(w.ctx, w.redis, "HLEN", w.key).Val(), int64(1))
	w.equal(guard.Read(w.ctx, w.redis, "HGET", w.key, "absent").Err() == redis.Nil, true)
}

func TestAResentCommitIsAppliedOnce(t *testing.T) {
	w := newWorld(t)
	w.redis.AddHook(resending{})
	increment := func(p redis.Pipeliner) { p.Incr(w.ctx, w.key) }
	w.errorIs(w.acquire(w.key+":lock").Commit(w.ctx, w.redis, increment), nil)
	w.equal(w.redis.Get(w.ctx, w.key).Val(), "1")
}

func TestASetHasOneReceiptBesideItsFirstLock(t *testing.T) {
	w := newWorld(t)
	set := w.client.LockAll([]string{w.key + ":b", w.key + ":a"}, tenure.Options{})
	guard, err := set.Acquire(w.ctx)
	w.errorIs(err, nil)
	w.errorIs(w.write(guard), nil)
	w.equal(guard.Read(w.ctx, w.redis, "GET", w.key).Val(), "1")
	w.equal(w.receipts("{"+w.key+":a}:tenure.commit."), []string{""})
	w.equal(len(w.receipts("{"+w.key+":b}:tenure.commit.")), 0)
}

func TestALostLockIsRefused(t *testing.T) {
	w := newWorld(t)
	guard := w.acquire(w.key + ":lock")
	w.redis.Set(w.ctx, w.key+":lock", "another", time.Hour)
	err := w.write(guard)
	w.errorIs(err, tenure.ErrRefused)
	w.errorIs(err, tenure.ErrLost)
	w.errorIs(guard.Read(w.ctx, w.redis, "GET", w.key).Err(), tenure.ErrRefused)
	w.errorIs(guard.Err(), tenure.ErrLost)
	w.equal(w.ttl(w.key), absent)
	w.equal(len(w.receipts("{"+w.key+":lock}:tenure.commit.")), 0)
}

func TestAFailingCommandRollsNothingBack(t *testing.T) {
	w := newWorld(t)
	err := w.acquire(w.key+":lock").Commit(w.ctx, w.redis, func(p redis.Pipeliner) {
		p.Set(w.ctx, w.key, "first", 0)
		p.Incr(w.ctx, w.key)
		p.Set(w.ctx, w.key, "third", 0)
	})
	w.errorIs(err, tenure.ErrInvalid)
	w.equal(w.redis.Get(w.ctx, w.key).Val(), "first")
	receipts := w.receipts("{" + w.key + ":lock}:tenure.commit.")
	w.equal(len(receipts), 1)
	w.equal(strings.HasPrefix(receipts[0], "2 "), true)
}

func TestWhatCannotBeGuardedIsBadInput(t *testing.T) {
	w := newWorld(t)
	reader := w.held(w.client.Lock(w.key+":readers", tenure.Options{}).Reader().Acquire(w.ctx))
	w.errorIs(w.write(reader), tenure.ErrInvalid)
	guard := w.acquire(w.key + ":lock")
	w.errorIs(guard.Read(w.ctx, w.redis, "SET", w.key, 1).Err(), tenure.ErrInvalid)
	w.errorIs(guard.Commit(w.ctx, w.redis, func(redis.Pipeliner) {}), tenure.ErrInvalid)
	w.equal(w.ttl(w.key), absent)
}

func TestTheKeysOfReceiptsAreReserved(t *testing.T) {
	w := newWorld(t)
	for _, part := range []string{":tenure.commit.", ":tenure:commit."} {
		_, err := w.client.Lock(w.key+part+"1", tenure.Options{}).TryAcquire(w.ctx)
		w.errorIs(err, tenure.ErrInvalid)
	}
}

func TestAFenceStoresItsRowAndAdmitsItsHolderAgain(t *testing.T) {
	eachLibrary(t, func(d *database) {
		guard := d.acquire(d.key)
		for _, fences := range []int64{1, 2} {
			d.errorIs(d.fence(guard), nil)
			d.hasRows(d.rowOf(d.key, guard, fences))
		}
	})
}

func TestASetHasARowForEachLock(t *testing.T) {
	eachLibrary(t, func(d *database) {
		first, second := d.key+":a", d.key+":b"
		set, err := d.client.LockAll([]string{second, first}, tenure.Options{}).Acquire(d.ctx)
		d.errorIs(err, nil)
		d.errorIs(d.fence(set), nil)
		d.hasRows(d.rowOf(first, set.Guard(first), 1), d.rowOf(second, set.Guard(second), 1))
	})
}

func TestTheRowOfAnEarlierHolderIsTakenOver(t *testing.T) {
	eachLibrary(t, func(d *database) {
		guard := d.acquire(d.key)
		d.insertAnother(guard, -1)
		d.errorIs(d.fence(guard), nil)
		d.hasRows(d.rowOf(d.key, guard, 8))
	})
}

func TestTheRowOfALaterHolderRefuses(t *testing.T) {
	// A server that has lost its data may give two holders the same fencing token.
	for _, lead := range []int64{0, 1} {
		eachLibrary(t, func(d *database) {
			guard := d.acquire(d.key)
			later := d.insertAnother(guard, lead)
			d.errorIs(d.fence(guard), tenure.ErrRefused)
			d.errorIs(guard.Err(), tenure.ErrLost)
			d.hasRows(later)
		})
	}
}

func TestALostLockFencesNothing(t *testing.T) {
	eachLibrary(t, func(d *database) {
		guard := d.acquire(d.key)
		d.redis.Set(d.ctx, d.key, "another", time.Hour)
		d.errorIs(guard.Extend(d.ctx, time.Hour), tenure.ErrLost)
		d.errorIs(d.fence(guard), tenure.ErrRefused)
		d.hasRows()
	})
}

func TestAFenceNeedsATransactionAndItsTable(t *testing.T) {
	eachLibrary(t, func(d *database) {
		guard := d.acquire(d.key)
		d.errorIs(guard.Fence(d.ctx, d.autocommit, d.dialect), tenure.ErrInvalid)
		d.exec("DROP TABLE tenure_fences")
		d.errorIs(d.fence(guard), tenure.ErrInvalid)
	})
}

func TestPing(t *testing.T) {
	w := newWorld(t)
	w.errorIs(w.client.Ping(w.ctx), nil)
	stranger := w.opened(tenure.OpenURL("redis://nobody:wrong@" + w.redis.Options().Addr))
	w.errorIs(stranger.Ping(w.ctx), tenure.ErrUnavailable)
	w.errorIs(w.client.Close(), nil)
	w.errorIs(w.client.Ping(w.ctx), tenure.ErrClosed)
}

func TestInspectShowsTheHolderAndTheWaiters(t *testing.T) {
	w := newWorld(t)
	lock := w.client.Lock(w.key, tenure.Options{Label: "ann"})
	w.equal(w.inspect(lock).IsHeld, false)
	guard := w.held(lock.Acquire(w.ctx))
	go w.client.Lock(w.key, tenure.Options{Label: "bob"}).Acquire(w.ctx)
	w.eventually("the waiter has queued", func() bool { return w.inspect(lock).Waiting == 1 })

	state := w.inspect(lock)
	w.equal(state.IsHeld, true)
	w.equal(state.IsForeign, false)
	w.equal(state.Holder, "ann")
	w.equal(state.TTLLeft, 10*time.Second)
	w.equal(state.LastFencingToken, guard.FencingToken())
	w.equal(state.Waiters[0].Holder, "bob")
	w.equal(state.Fault, "")
}

func TestInspectShowsPermitHolders(t *testing.T) {
	w := newWorld(t)
	lock := w.client.Lock(w.key, tenure.Options{Label: "ann"})
	w.held(lock.Permits(2, 3).Acquire(w.ctx))
	state := w.inspect(lock)
	w.equal(state.Holder, "shared")
	w.equal(state.PermitsInUse, 2)
	w.equal(len(state.PermitHolders), 1)
	w.equal(state.PermitHolders[0].Holder, "ann")
	w.equal(state.PermitHolders[0].Permits, 2)
	w.equal(state.PermitHolders[0].TTLLeft, 10*time.Second)
}

func TestAnotherLibrarySharesTheLock(t *testing.T) {
	w := newWorld(t)
	lock := w.client.Lock(w.key, tenure.Options{OtherLibraries: true})
	guard := w.held(lock.TryAcquire(w.ctx))
	w.equal(w.redis.SetNX(w.ctx, w.key, "secret", time.Hour).Val(), false)
	w.errorIs(guard.Release(w.ctx), nil)
	w.equal(w.redis.SetNX(w.ctx, w.key, "secret", time.Hour).Val(), true)
	_, err := lock.TryAcquire(w.ctx)
	w.errorIs(err, tenure.ErrBusy)

	state := w.inspect(lock)
	w.equal(state.IsForeign, true)
	w.equal(state.Holder, "")
	w.equal(state.TTLLeft, time.Hour)
}

func TestSplitErrorTellsTheLockFromTheWork(t *testing.T) {
	w := newWorld(t)
	busy := w.client.Lock(w.key, tenure.Options{})
	free := w.client.Lock(w.key+":free", tenure.Options{})
	w.acquire(w.key)
	tryBusy := func(ctx context.Context, _ *tenure.Guard) error {
		return busy.TryRun(ctx, func(context.Context, *tenure.Guard) error { return nil })
	}
	err := fmt.Errorf("wrapped: %w", free.TryRun(w.ctx, tryBusy))
	ofLock, ofWork := free.SplitError(err)
	w.errorIs(ofLock, nil)
	w.errorIs(ofWork, tenure.ErrBusy)
	ofLock, ofWork = busy.SplitError(busy.TryRun(w.ctx, tryBusy))
	w.errorIs(ofLock, tenure.ErrBusy)
	w.errorIs(ofWork, nil)

	set := tenure.SetOf(free)
	err = set.TryRun(w.ctx, func(ctx context.Context, _ *tenure.SetGuard) error {
		w.redis.Set(ctx, w.key+":free", "another", time.Hour)
		return io.EOF
	})
	ofLock, ofWork = set.SplitError(err)
	w.errorIs(ofLock, tenure.ErrLost)
	w.errorIs(ofWork, io.EOF)
}

func TestMetricsCountByClass(t *testing.T) {
	w := newWorld(t)
	var metrics tenure.Metrics
	client := w.opened(tenure.OpenLike(w.redis, tenure.WithMetrics(&metrics)))
	lock := client.Lock(w.key, tenure.Options{Class: "orders"})
	guard := w.held(lock.Acquire(w.ctx))
	_, err := client.Lock(w.key, tenure.Options{}).TryAcquire(w.ctx)
	w.errorIs(err, tenure.ErrBusy)
	w.errorIs(guard.Release(w.ctx), nil)
	w.errorIs(client.Ping(w.ctx), nil)

	type labels = map[string]string
	find := func(name string, wanted labels) (tenure.Metric, tenure.Series) {
		for _, metric := range metrics.Snapshot() {
			for _, series := range metric.Series {
				if metric.Name == name && maps.Equal(series.Labels, wanted) {
					return metric, series
				}
			}
		}
		w.Fatalf("%s has no series %v", name, wanted)
		return tenure.Metric{}, tenure.Series{}
	}
	counters := []struct {
		name   string
		labels labels
		count  uint64
	}{
		{"tenure_acquired_total", labels{"class": "orders"}, 1},
		{"tenure_acquired_total", labels{"class": "default"}, 0},
		{"tenure_contended_total", labels{"class": "orders"}, 0},
		{"tenure_indeterminate_total", labels{"class": "orders"}, 0},
		{"tenure_lost_total", labels{"class": "orders"}, 0},
		{"tenure_refused_total", labels{"class": "default", "reason": "busy"}, 1},
		{"tenure_refused_total", labels{"class": "default", "reason": "unavailable"}, 0},
		{"tenure_released_total", labels{"class": "orders"}, 1},
		{"tenure_renewal_failed_total", labels{"class": "orders"}, 0},
	}
	for _, want := range counters {
		metric, series := find(want.name, want.labels)
		w.equal(metric.Bounds == nil, true)
		w.equal(series.Count, want.count)
	}
	for _, name := range []string{"tenure_hold_seconds", "tenure_wait_seconds"} {
		metric, series := find(name, labels{"class": "orders"})
		w.equal(series.Count, uint64(1))
		w.equal(len(series.Buckets), len(metric.Bounds)+1)
		bucket, _ := slices.BinarySearch(metric.Bounds, series.Sum)
		w.equal(series.Buckets[bucket], uint64(1))
	}
}

func TestOpenURLTakesTheParametersOfGoRedis(t *testing.T) {
	w := newWorld(t)
	address := "redis://" + w.redis.Options().Addr + "?db=1&client_name=shop&dial_timeout=30s"
	w.held(w.opened(tenure.OpenURL(address)).Lock(w.key, tenure.Options{}).Acquire(w.ctx))
	w.equal(w.ttl(w.key), absent)
	w.equal(strings.Contains(w.redis.ClientList(w.ctx).Val(), " name=shop "), true)
}

func TestOpenURLTakesASocket(t *testing.T) {
	w := newWorld(t)
	w.held(w.opened(tenure.OpenURL("unix://"+w.socket())).Lock(w.key, tenure.Options{}).Acquire(w.ctx))
	w.equal(w.ttl(w.key), 10*time.Second)
}

// resending is a hook that sends each command twice, as go-redis does after a lost reply.
type resending struct{}

func (resending) DialHook(next redis.DialHook) redis.DialHook { return next }

func (resending) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, command redis.Cmder) error {
		if err := next(ctx, command); err != nil {
			return err
		}
		return next(ctx, command)
	}
}

func (resending) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

// row is one of tenure_fences.
type row struct {
	name   string
	fence  int64
	holder string
	turn   int64
}

// database is a new schema with the table of fences. Other programs share the servers.
type database struct {
	*world
	dialect tenure.Dialect
	db      *sql.DB
	// begin returns what a user of the library under test passes to Fence.
	begin func() (tx any, commit func() error)
	// autocommit is that library's handle outside a transaction.
	autocommit any
}

func eachLibrary(t *testing.T, test func(*database)) {
	for _, library := range []string{"PostgreSQL", "MySQL", "pgx", "GORM"} {
		t.Run(library, func(t *testing.T) { test(newDatabase(newWorld(t), library)) })
	}
}

func newDatabase(w *world, library string) *database {
	d := &database{world: w, dialect: tenure.PostgreSQL}
	schema := "go_456d52ee_" + strings.ToLower(rand.Text())
	source := os.Getenv("TENURE_TEST_POSTGRES_URL") + "?search_path=" + schema
	if library == "MySQL" {
		server, err := url.Parse(os.Getenv("TENURE_TEST_MYSQL_URL"))
		d.errorIs(err, nil)
		source = fmt.Sprintf("%s@tcp(%s)/", server.User, server.Host)
		d.dialect = tenure.MySQL
		d.open("mysql", source)
		d.exec("CREATE SCHEMA " + schema)
		d.open("mysql", source+schema)
	} else {
		d.open("pgx", source)
		d.exec("CREATE SCHEMA " + schema)
	}
	d.exec(tenure.FenceTable)

	switch library {
	case "pgx":
		conn, err := pgx.Connect(d.ctx, source)
		d.errorIs(err, nil)
		d.Cleanup(func() { conn.Close(d.ctx) })
		d.autocommit = conn
		d.begin = func() (any, func() error) {
			tx, err := conn.Begin(d.ctx)
			d.errorIs(err, nil)
			return tx, func() error { return tx.Commit(d.ctx) }
		}
	case "GORM":
		db, err := gorm.Open(postgres.New(postgres.Config{Conn: d.db}), &gorm.Config{Logger: logger.Discard})
		d.errorIs(err, nil)
		d.autocommit = db
		d.begin = func() (any, func() error) {
			tx := db.WithContext(d.ctx).Begin()
			d.errorIs(tx.Error, nil)
			return tx, func() error { return tx.Commit().Error }
		}
	default:
		d.autocommit = d.db
		d.begin = func() (any, func() error) {
			tx, err := d.db.BeginTx(d.ctx, nil)
			d.errorIs(err, nil)
			return tx, tx.Commit
		}
	}
	return d
}

func (d *database) open(driver, source string) {
	db, err := sql.Open(driver, source)
	d.errorIs(err, nil)
	d.Cleanup(func() { db.Close() })
	d.db = db
}

func (d *database) exec(statement string) {
	d.Helper()
	_, err := d.db.ExecContext(d.ctx, statement)
	d.errorIs(err, nil)
}

// fence fences a transaction and commits it. That must fail after an error, which has rolled it back.
func (d *database) fence(guard guarded) error {
	d.Helper()
	tx, commit := d.begin()
	err := guard.Fence(d.ctx, tx, d.dialect)
	d.equal(commit() == nil, err == nil)
	return err
}

// rowOf is the row that the wire format prescribes after so many fences. Only MySQL counts them.
func (d *database) rowOf(key string, guard *tenure.Guard, fences int64) row {
	own := row{
		name:   fmt.Sprintf("%x", sha256.Sum256([]byte(key))),
		fence:  guard.FencingToken(),
		holder: fmt.Sprintf("%x", sha1.Sum([]byte(d.redis.Get(d.ctx, key).Val()))),
	}
	if d.dialect == tenure.MySQL {
		own.turn = fences
	}
	return own
}

// insertAnother stores the seventh fence of d.key, by a holder whose fencing token has this lead.
func (d *database) insertAnother(guard *tenure.Guard, lead int64) row {
	d.Helper()
	other := d.rowOf(d.key, guard, 7)
	other.fence += lead
	other.holder = strings.Repeat("a", 40)
	d.exec(fmt.Sprintf("INSERT INTO tenure_fences (name, fence, holder, turn) VALUES ('%s', %d, '%s', %d)",
		other.name, other.fence, other.holder, other.turn))
	return other
}

func (d *database) hasRows(want ...row) {
	d.Helper()
	rows, err := d.db.QueryContext(d.ctx, "SELECT name, fence, holder, turn FROM tenure_fences ORDER BY name")
	d.errorIs(err, nil)
	defer rows.Close()
	var got []row
	for rows.Next() {
		var one row
		d.errorIs(rows.Scan(&one.name, &one.fence, &one.holder, &one.turn), nil)
		got = append(got, one)
	}
	d.errorIs(rows.Err(), nil)
	slices.SortFunc(want, func(a, b row) int { return strings.Compare(a.name, b.name) })
	d.equal(got, want)
}

// world is a client, and a connection of go-redis that shows what the client has stored. The
// server's clock stands still, so each TTL is exact.
type world struct {
	*testing.T
	client *tenure.Client
	redis  *redis.Client
	// ctx ends only a test that would hang.
	ctx context.Context
	key string
}

func newWorld(t *testing.T) *world {
	options, err := redis.ParseURL(os.Getenv("TENURE_TEST_URL"))
	if err != nil {
		t.Fatalf("TENURE_TEST_URL: %v; run `cargo xtask compat`", err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	t.Cleanup(cancel)
	w := &world{T: t, redis: redis.NewClient(options), ctx: ctx, key: "go:" + t.Name()}
	t.Cleanup(func() { w.redis.Close() })
	w.client = w.opened(tenure.Open(redis.UniversalOptions{Addrs: []string{options.Addr}}))
	return w
}

func (w *world) opened(client *tenure.Client, err error) *tenure.Client {
	w.Helper()
	w.errorIs(err, nil)
	w.Cleanup(func() { client.Close() })
	return client
}

func (w *world) held(guard *tenure.Guard, err error) *tenure.Guard {
	w.Helper()
	w.errorIs(err, nil)
	return guard
}

func (w *world) acquire(key string) *tenure.Guard {
	w.Helper()
	return w.held(w.client.Lock(key, tenure.Options{}).Acquire(w.ctx))
}

func (w *world) inspect(lock *tenure.Lock) tenure.Inspection {
	w.Helper()
	state, err := lock.Inspect(w.ctx)
	w.errorIs(err, nil)
	return state
}

// write commits the value 1 at w.key.
func (w *world) write(guard guarded) error {
	return guard.Commit(w.ctx, w.redis, func(p redis.Pipeliner) { p.Set(w.ctx, w.key, 1, 0) })
}

// receipts returns the values of those whose keys begin like this, and checks their IDs and TTLs.
func (w *world) receipts(start string) []string {
	w.Helper()
	keys, err := w.redis.Keys(w.ctx, start+"*").Result()
	w.errorIs(err, nil)
	var values []string
	for _, key := range keys {
		w.equal(receiptID.MatchString(strings.TrimPrefix(key, start)), true)
		w.equal(w.ttl(key), 2*time.Minute)
		values = append(values, w.redis.Get(w.ctx, key).Val())
	}
	return values
}

var receiptID = regexp.MustCompile("^[0-9a-f]{16}$")

// socket returns the path of a Unix socket that leads to the server.
func (w *world) socket() string {
	w.Helper()
	path := filepath.Join(w.TempDir(), "socket")
	listener, err := net.Listen("unix", path)
	w.errorIs(err, nil)
	w.Cleanup(func() { listener.Close() })
	relay := func(client net.Conn) {
		defer client.Close()
		server, err := net.Dial("tcp", w.redis.Options().Addr)
		if err != nil {
			return
		}
		defer server.Close()
		go io.Copy(client, server)
		io.Copy(server, client)
	}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go relay(client)
		}
	}()
	return path
}

// errorIs also requires that the error has no other of the release's five kinds.
func (w *world) errorIs(err, want error) {
	w.Helper()
	if !errors.Is(err, want) {
		w.Fatalf("got the error %v, want %v", err, want)
	}
	kinds := []error{
		tenure.ErrBusy, tenure.ErrClosed, tenure.ErrInvalid, tenure.ErrLost, tenure.ErrUnavailable,
	}
	for _, kind := range kinds {
		if slices.Contains(kinds, want) && kind != want && errors.Is(err, kind) {
			w.Fatalf("the error %v also matches %v", err, kind)
		}
	}
}

func (w *world) equal(got, want any) {
	w.Helper()
	if !reflect.DeepEqual(got, want) {
		w.Fatalf("got %v, want %v", got, want)
	}
}

// ttl is that of a key on the server, or absent.
func (w *world) ttl(key string) time.Duration {
	w.Helper()
	ttl, err := w.redis.PTTL(w.ctx, key).Result()
	w.errorIs(err, nil)
	return ttl
}

const absent = time.Duration(-2)

func (w *world) eventually(what string, condition func() bool) {
	w.Helper()
	for !condition() {
		select {
		case <-w.ctx.Done():
			w.Fatalf("timeout while waiting until %s", what)
		case <-time.After(5 * time.Millisecond):
		}
	}
}
