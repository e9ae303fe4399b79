// The behaviour that the release 94d47586 introduced in Go, and that its users rely on.
// `cargo xtask compat` runs it against today's modules; do not edit.

package frozen

import (
	"bufio"
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"example.com/tenure"
	_ "github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5"
	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/redis/go-redis/v9"
)

func TestAQueryFencesAndAdmitsItsHolderAgain(t *testing.T) {
	eachDialect(t, func(d *database) {
		guard := d.acquire(d.key)
		for _, library := range libraries {
			d.errorIs(d.fence(guard, library), nil)
			d.equal(d.fences(), []int64{guard.FencingToken()})
		}
	})
}

func TestAQueryFencesEachLockOfASet(t *testing.T) {
	eachDialect(t, func(d *database) {
		set, err := d.client.LockAll([]string{d.key + ":b", d.key + ":a"}, tenure.Options{}).Acquire(d.ctx)
		d.errorIs(err, nil)
		d.errorIs(d.fence(set, plainText), nil)
		d.equal(len(d.fences()), 2)
	})
}

func TestAQueryMayReturnTheRowsOfPgx(t *testing.T) {
	d := newDatabase(newWorld(t), tenure.PostgreSQL)
	conn, err := pgx.Connect(d.ctx, d.source)
	d.errorIs(err, nil)
	defer conn.Close(d.ctx)
	guard := d.acquire(d.key)
	err = pgx.BeginFunc(d.ctx, conn, func(tx pgx.Tx) error {
		query := tenure.Query(func(s string) (tenure.Rows, error) { return tx.Query(d.ctx, s) })
		return guard.Fence(d.ctx, query, d.dialect)
	})
	d.errorIs(err, nil)
	d.equal(d.fences(), []int64{guard.FencingToken()})
}

func TestAQueryIsRefusedAfterALaterHolder(t *testing.T) {
	eachDialect(t, func(d *database) {
		guard := d.acquire(d.key)
		d.errorIs(d.fence(guard, plainText), nil)
		d.giveRowToAnother(guard.FencingToken() + 1)
		d.errorIs(d.fence(guard, plainText), tenure.ErrRefused)
		d.errorIs(guard.Err(), tenure.ErrLost)
	})
}

func TestARowFromTheFutureIsBadInput(t *testing.T) {
	eachDialect(t, func(d *database) {
		guard := d.acquire(d.key)
		d.errorIs(d.fence(guard, plainText), nil)
		d.giveRowToAnother(guard.FencingToken() + (24 * time.Hour).Microseconds())
		d.errorIs(d.fence(guard, plainText), tenure.ErrInvalid)
		d.errorIs(d.fence(guard, func(_ context.Context, tx *sql.Tx) any { return tx }), tenure.ErrInvalid)
		d.errorIs(guard.Err(), nil)
	})
}

func TestAQueryMustUseTheTransactionAndReturnItsRows(t *testing.T) {
	eachDialect(t, func(d *database) {
		guard := d.acquire(d.key)
		onPool := tenure.Query(func(s string) (tenure.Rows, error) { return d.db.QueryContext(d.ctx, s) })
		d.errorIs(guard.Fence(d.ctx, onPool, d.dialect), tenure.ErrInvalid)
		withoutRows := func(ctx context.Context, tx *sql.Tx) any {
			return tenure.Query(func(s string) (tenure.Rows, error) {
				_, err := tx.ExecContext(ctx, s)
				return nil, err
			})
		}
		d.errorIs(d.fence(guard, withoutRows), tenure.ErrInvalid)
	})
}

func TestTheErrorOfAQueryIsWrapped(t *testing.T) {
	w := newWorld(t)
	failing := tenure.Query(func(string) (tenure.Rows, error) { return nil, io.ErrUnexpectedEOF })
	err := w.acquire(w.key).Fence(w.ctx, failing, tenure.PostgreSQL)
	w.errorIs(err, tenure.ErrUnavailable)
	w.errorIs(err, io.ErrUnexpectedEOF)
}

func TestAWrongDialectIsBadInput(t *testing.T) {
	d := newDatabase(newWorld(t), tenure.PostgreSQL)
	d.dialect = tenure.MySQL
	d.errorIs(d.fence(d.acquire(d.key), plainText), tenure.ErrInvalid)
}

func TestACommitSucceedsOnlyOnceTheReplicasHaveIt(t *testing.T) {
	w := newWorld(t)
	replicas := w.key + ":replicas"
	w.redis.Set(w.ctx, replicas, 1, 0)
	address := w.withReplicas(replicas)
	data := redis.NewClient(&redis.Options{Addr: address})
	defer data.Close()
	client := w.open(address, tenure.WithReplicas(1))
	guard, err := client.Lock(w.key+":lock", tenure.Options{TTL: time.Hour}).Acquire(w.ctx)
	w.errorIs(err, nil)
	sell := func(p redis.Pipeliner) { p.Incr(w.ctx, w.key) }
	w.errorIs(guard.Commit(w.ctx, data, sell), nil)
	w.equal(w.redis.Get(w.ctx, w.key).Val(), "1")

	w.redis.Set(w.ctx, replicas, 0, 0)
	w.errorIs(guard.Commit(w.ctx, data, sell), tenure.ErrUnavailable)
	w.errorIs(guard.Err(), nil)
}

func TestACommitMayHaveTenThousandCommands(t *testing.T) {
	w := newWorld(t)
	guard := w.acquire(w.key + ":lock")
	increment := func(times int) error {
		return guard.Commit(w.ctx, w.redis, func(p redis.Pipeliner) {
			for range times {
				p.Incr(w.ctx, w.key)
			}
		})
	}
	w.errorIs(increment(10_000), nil)
	w.errorIs(increment(10_001), tenure.ErrInvalid)
	w.equal(w.redis.Get(w.ctx, w.key).Val(), "10000")
}

func TestACandidateHoldsTheSameLockWithAMarkedToken(t *testing.T) {
	w := newWorld(t)
	isMarked := func() bool { return strings.HasSuffix(w.redis.Get(w.ctx, w.key).Val(), "e1ec7ed0@ann") }
	lock := w.client.Lock(w.key, tenure.Options{Label: "ann"})
	leader, err := lock.Candidate().Acquire(w.ctx)
	w.errorIs(err, nil)
	w.equal(isMarked(), true)
	_, err = lock.TryAcquire(w.ctx)
	w.errorIs(err, tenure.ErrBusy)
	w.errorIs(leader.Release(w.ctx), nil)

	_, err = lock.Acquire(w.ctx)
	w.errorIs(err, nil)
	w.equal(isMarked(), false)
}

func TestASetIsOneGrantedCall(t *testing.T) {
	w := newWorld(t)
	var metrics tenure.Metrics
	client := w.open(w.redis.Options().Addr, tenure.WithMetrics(&metrics))
	set := client.LockAll([]string{w.key + ":a", w.key + ":b"}, tenure.Options{Class: "orders"})
	_, err := set.Acquire(w.ctx)
	w.errorIs(err, nil)
	_, err = set.TryAcquire(w.ctx)
	w.errorIs(err, tenure.ErrBusy)

	var granted uint64
	for _, metric := range metrics.Snapshot() {
		for _, series := range metric.Series {
			if metric.Name == "tenure_granted_total" && series.Labels["class"] == "orders" {
				granted += series.Count
			}
		}
	}
	w.equal(granted, uint64(1))
}

// library returns what its user passes to Fence.
type library func(context.Context, *sql.Tx) any

var libraries = []library{plainText, prepared, unconverted, unconvertedWithSQLRows}

func plainText(ctx context.Context, tx *sql.Tx) any {
	return tenure.Query(func(s string) (tenure.Rows, error) { return tx.QueryContext(ctx, s) })
}

func prepared(ctx context.Context, tx *sql.Tx) any {
	return tenure.Query(func(s string) (tenure.Rows, error) {
		// The end of the transaction closes it.
		statement, err := tx.PrepareContext(ctx, s)
		if err != nil {
			return nil, err
		}
		return statement.QueryContext(ctx)
	})
}

func unconverted(ctx context.Context, tx *sql.Tx) any {
	return func(s string) (tenure.Rows, error) { return tx.QueryContext(ctx, s) }
}

func unconvertedWithSQLRows(ctx context.Context, tx *sql.Tx) any {
	return func(s string) (*sql.Rows, error) { return tx.QueryContext(ctx, s) }
}

// database is a new schema with the table of fences. Other programs share the servers.
type database struct {
	*world
	dialect tenure.Dialect
	source  string
	db      *sql.DB
}

func eachDialect(t *testing.T, test func(*database)) {
	t.Run("PostgreSQL", func(t *testing.T) { test(newDatabase(newWorld(t), tenure.PostgreSQL)) })
	t.Run("MySQL", func(t *testing.T) { test(newDatabase(newWorld(t), tenure.MySQL)) })
}

func newDatabase(w *world, dialect tenure.Dialect) *database {
	d := &database{world: w, dialect: dialect}
	schema := "go_94d47586_" + strings.ToLower(rand.Text())
	if dialect == tenure.MySQL {
		server, err := url.Parse(os.Getenv("TENURE_TEST_MYSQL_URL"))
		d.errorIs(err, nil)
		d.connect("mysql", fmt.Sprintf("%s@tcp(%s)/", server.User, server.Host))
		d.exec("CREATE SCHEMA " + schema)
		d.connect("mysql", d.source+schema)
	} else {
		d.connect("pgx", os.Getenv("TENURE_TEST_POSTGRES_URL")+"?search_path="+schema)
		d.exec("CREATE SCHEMA " + schema)
	}
	d.exec(tenure.FenceTable)
	return d
}

func (d *database) connect(driver, source string) {
	db, err := sql.Open(driver, source)
	d.errorIs(err, nil)
	d.Cleanup(func() { db.Close() })
	d.source = source
	d.db = db
}

func (d *database) exec(statement string) {
	d.Helper()
	_, err := d.db.ExecContext(d.ctx, statement)
	d.errorIs(err, nil)
}

// fencer is the guard of a lock or of a set.
type fencer interface {
	Fence(context.Context, any, tenure.Dialect) error
}

// fence fences a transaction, and commits it unless that fails.
func (d *database) fence(guard fencer, argument library) error {
	d.Helper()
	tx, err := d.db.BeginTx(d.ctx, nil)
	d.errorIs(err, nil)
	defer tx.Rollback()
	if err := guard.Fence(d.ctx, argument(d.ctx, tx), d.dialect); err != nil {
		return err
	}
	return tx.Commit()
}

func (d *database) giveRowToAnother(fencingToken int64) {
	d.Helper()
	d.exec(fmt.Sprintf("UPDATE tenure_fences SET fence = %d, holder = REPEAT('a', 40)", fencingToken))
}

// fences returns the stored fencing tokens.
func (d *database) fences() []int64 {
	d.Helper()
	found, err := d.db.QueryContext(d.ctx, "SELECT fence FROM tenure_fences")
	d.errorIs(err, nil)
	defer found.Close()
	var tokens []int64
	for found.Next() {
		var token int64
		d.errorIs(found.Scan(&token), nil)
		tokens = append(tokens, token)
	}
	d.errorIs(found.Err(), nil)
	return tokens
}

// world is a client, and a connection of go-redis that shows what the client has stored.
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
	w := &world{T: t, redis: redis.NewClient(options), ctx: ctx, key: "94d47586:" + rand.Text()}
	t.Cleanup(func() { w.redis.Close() })
	w.client = w.open(options.Addr)
	return w
}

func (w *world) open(address string, options ...tenure.ClientOption) *tenure.Client {
	w.Helper()
	client, err := tenure.Open(redis.UniversalOptions{Addrs: []string{address}}, options...)
	w.errorIs(err, nil)
	w.Cleanup(func() { client.Close() })
	return client
}

func (w *world) acquire(key string) *tenure.Guard {
	w.Helper()
	guard, err := w.client.Lock(key, tenure.Options{}).Acquire(w.ctx)
	w.errorIs(err, nil)
	return guard
}

// withReplicas returns an address of the server at which WAIT answers with the number in this key.
// The server has no replicas, and a real WAIT would never end while its clock stands still.
func (w *world) withReplicas(key string) string {
	w.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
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
		requests := bufio.NewReader(client)
		for {
			words, err := readRequest(requests)
			if err != nil {
				return
			}
			if strings.EqualFold(words[0], "WAIT") {
				words = []string{"INCRBY", key, "0"}
			}
			fmt.Fprintf(server, "*%d\r\n", len(words))
			for _, word := range words {
				fmt.Fprintf(server, "$%d\r\n%s\r\n", len(word), word)
			}
		}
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
	return listener.Addr().String()
}

func readRequest(requests *bufio.Reader) ([]string, error) {
	count, err := readNumber(requests)
	if err != nil {
		return nil, err
	}
	var words []string
	for range count {
		length, err := readNumber(requests)
		if err != nil {
			return nil, err
		}
		word := make([]byte, length+len("\r\n"))
		if _, err := io.ReadFull(requests, word); err != nil {
			return nil, err
		}
		words = append(words, string(word[:length]))
	}
	return words, nil
}

// readNumber reads the line that begins an array or a string.
func readNumber(requests *bufio.Reader) (int, error) {
	line, err := requests.ReadString('\n')
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(strings.Trim(line, "*$\r\n"))
}

func (w *world) errorIs(err, want error) {
	w.Helper()
	if !errors.Is(err, want) {
		w.Fatalf("got the error %v, want %v", err, want)
	}
}

func (w *world) equal(got, want any) {
	w.Helper()
	if !reflect.DeepEqual(got, want) {
		w.Fatalf("got %v, want %v", got, want)
	}
}
