// Guard.Fence on real databases, through the libraries that the client's module must not require.
package user

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/tenure"
	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/redis/go-redis/v9"
)

type fencer interface {
	Fence(context.Context, any, tenure.Dialect) error
}

// deduct leaves the transaction open.
func (d *database) deduct(guard fencer, tx transaction) error {
	if err := guard.Fence(d.Context(), tx.handle, d.dialect); err != nil {
		return err
	}
	var left int
	if err := tx.readStock(&left); err != nil {
		return err
	}
	return tx.exec(fmt.Sprint("UPDATE stock SET amount = ", left-1))
}

func (d *database) sell(guard fencer) {
	d.Helper()
	tx := d.begin()
	d.ok(d.deduct(guard, tx))
	d.ok(tx.commit())
}

// rejects also checks that a caller who overlooks the error cannot go on.
func (d *database) rejects(guard fencer, tx transaction, reason string, kinds ...error) error {
	d.Helper()
	err := d.deduct(guard, tx)
	fails(d.T, err, reason, kinds...)
	if tx.exec("UPDATE stock SET amount = 0") == nil {
		d.Fatal("the transaction is still open")
	}
	return err
}

// fails checks that the error names the reason, and matches these kinds and no other.
func fails(t *testing.T, err error, reason string, kinds ...error) {
	t.Helper()
	for _, kind := range []error{tenure.ErrLost, tenure.ErrRefused, tenure.ErrInvalid, tenure.ErrUnavailable} {
		if errors.Is(err, kind) != slices.Contains(kinds, kind) || !strings.Contains(err.Error(), reason) {
			t.Fatalf("got the error %v, want %q with %q", err, kinds, reason)
		}
	}
}

// expire ends a lease on the server, unnoticed by its holder.
func (d *database) expire(key string) {
	rdb := redis.NewClient(&redis.Options{Addr: setting(d.T, "TENURE_TEST_ADDR")})
	defer rdb.Close()
	d.ok(rdb.Del(d.Context(), key).Err())
}

func TestAStaleHoldersTransactionIsRefused(t *testing.T) {
	everyLibrary(t, func(d *database) {
		stale := hold(d.T, d.lock)
		d.sell(stale)
		d.sell(stale)
		d.expire(d.name)
		d.sell(hold(d.T, d.lock))
		d.rejects(stale, d.begin(), "later holder", tenure.ErrLost, tenure.ErrRefused)
		fails(d.T, context.Cause(stale.Context()), "later holder", tenure.ErrLost)
		d.has(7)
	})
}

// The clients in Rust and Go fence each other only if they write the same row. So test_guarded_sql.py and the tests of
// testing/drivers/seller have the same literals.
func TestTheRowHasDigestsOfTheKeyAndTheLockToken(t *testing.T) {
	const (
		key  = "shop:订单"
		name = "2284537000545db9f71d15b590e76e2b3da9670225b4756613e764dea614f10e"
	)
	grants := []struct {
		token        string
		fencingToken int64
		holder       string
	}{
		{"0123456789abcdef0123456789abcdef@web%201", 1700000000000001, "79ce304f6e235c2aed195b7cf257a83c11d813ae"},
		{"fedcba9876543210fedcba9876543210@web%202", 1700000000000002, "ae57964613ecc7c04bfc10f785e4dc910a1d5c4b"},
	}
	check := func(d *database) {
		rdb := redis.NewClient(&redis.Options{Addr: setting(d.T, "TENURE_TEST_ADDR")})
		defer rdb.Close()
		var turn int64
		for _, grant := range grants {
			d.ok(rdb.Set(d.Context(), key, grant.token, options.TTL).Err())
			d.ok(rdb.Set(d.Context(), "{"+key+"}:tenure.fence", grant.fencingToken, options.TTL).Err())
			guard, err := d.client.Lock(key, options).Resume(d.Context(), grant.token)
			d.ok(err)
			for range 2 {
				d.sell(guard)
				if d.dialect == tenure.MySQL {
					turn++
				}
				d.hasOnlyRow(name, grant.fencingToken, grant.holder, turn)
			}
			d.ok(guard.Release(d.Context()))
		}
	}
	everyLibrary(t, check)
	for _, dialect := range []tenure.Dialect{tenure.PostgreSQL, tenure.MySQL, tenure.SQLite} {
		d := newDatabase(t, dialect)
		d.begin = func() transaction { return d.throughQuery(nil) }
		check(d)
	}
}

// hasOnlyRow lets the database compare the columns, since the tests' driver for SQLite reads only integers.
func (d *database) hasOnlyRow(name string, fence int64, holder string, turn int64) {
	d.Helper()
	for _, condition := range []string{
		"TRUE",
		fmt.Sprintf("name = '%s'", name),
		fmt.Sprint("fence = ", fence),
		fmt.Sprintf("holder = '%s'", holder),
		fmt.Sprint("turn = ", turn),
	} {
		var count int
		d.ok(d.db.QueryRow("SELECT COUNT(*) FROM tenure_fences WHERE " + condition).Scan(&count))
		if count != 1 {
			d.Fatalf("tenure_fences has %d rows where %s, want 1", count, condition)
		}
	}
}

func TestAQuorumFencesTransactions(t *testing.T) {
	everyLibrary(t, func(d *database) {
		address := setting(d.T, "TENURE_TEST_QUORUM_URL")
		client, err := tenure.OpenURL(address, tenure.WithLogger(slog.New(slog.DiscardHandler)))
		d.ok(err)
		defer client.Close()
		// The servers are new, so the first lock takes this long.
		lock := client.Lock(d.name, tenure.Options{TTL: 5 * time.Second, MaxTTL: 5 * time.Second})
		earlier, err := lock.Acquire(d.Context())
		d.ok(err)
		d.sell(earlier)
		d.ok(earlier.Release(d.Context()))
		later, err := lock.Acquire(d.Context())
		d.ok(err)
		d.sell(later)
		d.exec("UPDATE tenure_fences SET fence = fence + 1")
		d.rejects(later, d.begin(), "later holder", tenure.ErrLost, tenure.ErrRefused)
		d.has(8)
	})
}

func TestAnotherHolderWithTheSameFencingTokenIsRefused(t *testing.T) {
	everyLibrary(t, func(d *database) {
		guard := hold(d.T, d.lock)
		d.sell(guard)
		d.exec("UPDATE tenure_fences SET holder = 'another'")
		d.rejects(guard, d.begin(), "later holder", tenure.ErrLost, tenure.ErrRefused)
		d.has(9)
	})
}

func TestAReleaseBeforeTheCommitLosesNoDeduction(t *testing.T) {
	everyLibrary(t, func(d *database) {
		var sellers sync.WaitGroup
		for range 3 {
			sellers.Go(func() {
				for range 10 {
					tx := d.begin()
					err := d.lock.Run(d.Context(), func(_ context.Context, guard *tenure.Guard) error {
						return d.deduct(guard, tx)
					})
					if err = errors.Join(err, tx.commit()); err != nil {
						d.Error(err)
					}
				}
			})
		}
		sellers.Wait()
		d.has(10 - 30)
	})
}

// releasing ends the lease just after the row is claimed.
type releasing struct {
	*sql.Tx
	guard *tenure.Guard
}

func (r releasing) ExecContext(ctx context.Context, statement string, args ...any) (sql.Result, error) {
	defer r.guard.Release(ctx)
	return r.Tx.ExecContext(ctx, statement, args...)
}

func TestALeaseThatEndsDuringTheFenceIsRefused(t *testing.T) {
	for _, dialect := range []tenure.Dialect{tenure.PostgreSQL, tenure.MySQL} {
		d := newDatabase(t, dialect)
		guard, tx := hold(t, d.lock), d.begin()
		tx.handle = releasing{tx.handle.(*sql.Tx), guard}
		d.rejects(guard, tx, "released", tenure.ErrLost, tenure.ErrRefused)

		// MySQL's second statement meets a cancelled context.
		guard = hold(t, d.lock)
		err := guard.Fence(guard.Context(), releasing{d.begin().handle.(*sql.Tx), guard}, dialect)
		fails(t, err, "released", tenure.ErrLost, tenure.ErrRefused)
		d.has(10)
	}
}

func TestAnOldSnapshotFails(t *testing.T) {
	for _, dialect := range []tenure.Dialect{tenure.PostgreSQL, tenure.MySQL} {
		d := newDatabase(t, dialect)
		// The row is missing from the first snapshot, and outdated in the second.
		for range 2 {
			old := d.beginOn(d.db, &sql.TxOptions{Isolation: sql.LevelRepeatableRead})
			d.ok(old.readStock(new(int)))
			earlier := hold(t, d.lock)
			d.sell(earlier)
			d.ok(earlier.Release(t.Context()))

			guard := hold(t, d.lock)
			if dialect == tenure.MySQL {
				d.rejects(guard, old, "READ COMMITTED", tenure.ErrUnavailable)
			} else if _, isDrivers := errors.AsType[*pgconn.PgError](d.rejects(guard, old, "40001", tenure.ErrUnavailable)); !isDrivers {
				t.Fatal("the driver's error is hidden")
			}
			d.ok(guard.Release(t.Context()))
		}
		d.has(8)
	}
}

func TestSnapshotIsolationWrapsTheDriversError(t *testing.T) {
	d := newDatabase(t, tenure.MySQL)
	old := d.begin()
	d.ok(old.exec("SET innodb_snapshot_isolation = ON"))
	d.ok(old.readStock(new(int)))
	guard := hold(t, d.lock)
	d.sell(guard)

	err := d.rejects(guard, old, "1020", tenure.ErrUnavailable)
	if _, isDrivers := errors.AsType[*mysql.MySQLError](err); !isDrivers {
		t.Fatal("the driver's error is hidden")
	}
	d.has(9)
}

func TestASetFencesEachOfItsLocks(t *testing.T) {
	everyLibrary(t, func(d *database) {
		last := d.name + ":b"
		set, err := d.client.LockAll([]string{last, d.name + ":a"}, options).TryAcquire(d.Context())
		d.ok(err)
		d.sell(set)
		d.expire(last)
		d.sell(hold(d.T, d.client.Lock(last, options)))
		d.rejects(set, d.begin(), last, tenure.ErrLost, tenure.ErrRefused)
		fails(d.T, set.Err(), "later holder", tenure.ErrLost)
		d.has(8)
	})
}

func TestAResumedLeaseFences(t *testing.T) {
	everyLibrary(t, func(d *database) {
		detached := hold(d.T, d.lock)
		d.sell(detached)
		token, err := detached.Detach(d.Context())
		d.ok(err)
		d.rejects(detached, d.begin(), "detached", tenure.ErrLost, tenure.ErrRefused)
		resumed, err := d.lock.Resume(d.Context(), token)
		d.ok(err)
		d.sell(resumed)
		d.has(8)
	})
}

func TestAJobFences(t *testing.T) {
	d := newDatabase(t, tenure.PostgreSQL)
	var ended *tenure.JobRun
	_, err := d.lock.Once(t.Context(), tenure.Period{Name: "v7"}, 0, func(_ context.Context, run *tenure.JobRun) error {
		ended = run
		d.sell(run)
		return nil
	})
	d.ok(err)
	d.rejects(ended, d.begin(), "released", tenure.ErrLost, tenure.ErrRefused)
	d.has(9)
}

func TestWhatCannotBeFencedIsInvalid(t *testing.T) {
	everyLibrary(t, func(d *database) {
		reader := hold(d.T, d.lock.Reader())
		d.rejects(reader, d.begin(), "use the exclusive lock", tenure.ErrInvalid)
		d.ok(reader.Release(d.Context()))

		guard := hold(d.T, d.lock)
		for _, handle := range append(d.autocommits, "text", struct{}{}) {
			fails(d.T, guard.Fence(d.Context(), handle, d.dialect), "autocommit", tenure.ErrInvalid)
		}
		for _, handle := range []any{nil, (*sql.Tx)(nil)} {
			fails(d.T, guard.Fence(d.Context(), handle, d.dialect), "nil", tenure.ErrInvalid)
		}
		wrong := tenure.MySQL
		if d.dialect == tenure.MySQL {
			wrong = tenure.PostgreSQL
		}
		for _, dialect := range []tenure.Dialect{0, 4, wrong} {
			fails(d.T, guard.Fence(d.Context(), d.begin().handle, dialect), "dialect", tenure.ErrInvalid)
		}
		ended := d.begin()
		d.ok(ended.rollBack())
		d.rejects(guard, ended, "a new transaction", tenure.ErrInvalid)

		d.exec("DROP TABLE tenure_fences")
		d.rejects(guard, d.begin(), tenure.FenceTable, tenure.ErrInvalid)
		d.ok(guard.Err())
		d.has(10)
	})
}

func TestAMissingPermissionOnTheTableIsInvalid(t *testing.T) {
	for _, dialect := range []tenure.Dialect{tenure.PostgreSQL, tenure.MySQL} {
		d := newDatabase(t, dialect)
		user := d.name
		if dialect == tenure.MySQL {
			// Otherwise the server's anonymous user, if it has one, matches first.
			user += "@'127.0.0.1'"
		}
		d.exec("CREATE USER "+user, "GRANT ALL ON stock TO "+user)
		if dialect == tenure.PostgreSQL {
			d.exec("GRANT USAGE ON SCHEMA " + d.name + " TO " + user)
		}
		limited := d.connect(d.name, d.name)
		d.begin = func() transaction { return d.beginOn(limited, nil) }
		guard := hold(t, d.lock)
		d.rejects(guard, d.begin(), "SELECT, INSERT and UPDATE on tenure_fences", tenure.ErrInvalid)
		d.has(10)

		d.exec("GRANT SELECT, INSERT, UPDATE ON tenure_fences TO " + user)
		d.sell(guard)
	}
}

func TestARowFromTheFutureIsNoLossAndItsErrorHasTheRemedy(t *testing.T) {
	everyLibrary(t, func(d *database) {
		guard := hold(d.T, d.lock)
		d.sell(guard)
		d.exec("UPDATE tenure_fences SET fence = fence + 8 * 3600000000")
		_, remedy, _ := strings.Cut(d.rejects(guard, d.begin(), "minutes ahead", tenure.ErrInvalid).Error(), "run: ")
		d.exec(remedy)
		d.sell(guard)
		d.has(8)
	})
}

// throughQuery begins a transaction whose handle is a function.
func (d *database) throughQuery(options *sql.TxOptions) transaction {
	tx := d.beginOn(d.db, options)
	inner := tx.handle.(*sql.Tx)
	tx.handle = tenure.Query(func(s string) (tenure.Rows, error) { return inner.Query(s) })
	return tx
}

// The suite of real stacks has the ORMs, and further mistakes in a function.
func TestAQueryFencesEachLockOfASet(t *testing.T) {
	for _, dialect := range []tenure.Dialect{tenure.PostgreSQL, tenure.MySQL, tenure.SQLite} {
		d := newDatabase(t, dialect)
		d.begin = func() transaction { return d.throughQuery(nil) }
		last := d.name + ":b"
		set, err := d.client.LockAll([]string{last, d.name + ":a"}, options).TryAcquire(d.Context())
		d.ok(err)
		d.sell(set)
		d.sell(set)
		d.expire(last)
		d.sell(hold(t, d.client.Lock(last, options)))
		tx := d.begin()
		fails(t, d.deduct(set, tx), last, tenure.ErrLost, tenure.ErrRefused)
		d.ok(tx.rollBack())
		d.has(7)

		guard := hold(t, d.lock)
		fails(t, guard.Fence(d.Context(), tenure.Query(nil), dialect), "nil", tenure.ErrInvalid)
		fails(t, guard.Fence(d.Context(), tx.handle, 0), "dialect", tenure.ErrInvalid)
		d.exec("DROP TABLE tenure_fences")
		fails(t, d.deduct(guard, d.begin()), tenure.FenceTable, tenure.ErrInvalid)
	}
}

func TestAQueryTellsARowFromTheFutureFromALaterHolder(t *testing.T) {
	for _, dialect := range []tenure.Dialect{tenure.PostgreSQL, tenure.MySQL, tenure.SQLite} {
		d := newDatabase(t, dialect)
		guard := hold(t, d.lock)
		d.sell(guard)
		fenceBehind := func(lead time.Duration) error {
			d.exec(fmt.Sprint("UPDATE tenure_fences SET fence = ", guard.FencingToken()+lead.Microseconds()))
			tx := d.throughQuery(nil)
			defer tx.rollBack()
			return d.deduct(guard, tx)
		}
		fails(t, fenceBehind(8*time.Hour), "minutes ahead", tenure.ErrInvalid)
		d.ok(guard.Err())
		fails(t, fenceBehind(time.Microsecond), "later holder", tenure.ErrLost, tenure.ErrRefused)
		fails(t, guard.Err(), "later holder", tenure.ErrLost)
	}
}

func TestAQueryMustUseTheTransactionAndReturnItsRows(t *testing.T) {
	for _, dialect := range []tenure.Dialect{tenure.PostgreSQL, tenure.MySQL} {
		d := newDatabase(t, dialect)
		guard := hold(t, d.lock)
		onPool := func(s string) (tenure.Rows, error) { return d.db.Query(s) }
		fails(t, guard.Fence(t.Context(), onPool, dialect), "autocommit", tenure.ErrInvalid)
		tx := d.begin()
		withoutRows := func(s string) (tenure.Rows, error) { return nil, tx.exec(s) }
		fails(t, guard.Fence(t.Context(), withoutRows, dialect), "return its rows", tenure.ErrInvalid)
		d.ok(guard.Err())
	}
}

func TestAnyOtherErrorOfAQueryIsWrapped(t *testing.T) {
	d := newDatabase(t, tenure.PostgreSQL)
	failing := func(string) (tenure.Rows, error) { return nil, io.ErrUnexpectedEOF }
	err := hold(t, d.lock).Fence(t.Context(), failing, d.dialect)
	fails(t, err, "unexpected EOF", tenure.ErrUnavailable)
	expect(t, err, io.ErrUnexpectedEOF)
}

func TestAQueryFencesThroughAViewButNotInAutocommit(t *testing.T) {
	const instant = "to_timestamp(1800000000)"
	for name, clock := range map[string]*strings.Replacer{
		"running clock": strings.NewReplacer(),
		"stopped clock": strings.NewReplacer("CURRENT_TIMESTAMP", instant, "clock_timestamp()", instant),
	} {
		t.Run(name, func(t *testing.T) {
			d := newDatabase(t, tenure.PostgreSQL)
			d.exec("ALTER TABLE tenure_fences RENAME TO fences", "CREATE VIEW tenure_fences AS SELECT * FROM fences")
			guard := hold(t, d.lock)
			fence := func(query func(string, ...any) (*sql.Rows, error)) error {
				run := func(s string) (*sql.Rows, error) { return query(clock.Replace(s)) }
				return guard.Fence(d.Context(), run, d.dialect)
			}
			fails(t, fence(d.db.Query), "autocommit", tenure.ErrInvalid)
			d.ok(fence(d.begin().handle.(*sql.Tx).Query))

			// That transaction has the row, so the write of another could only time out.
			other := d.begin().handle.(*sql.Tx)
			losesWrites := func(s string, _ ...any) (*sql.Rows, error) {
				if !strings.HasPrefix(s, "SELECT") {
					return nil, nil
				}
				return other.Query(s)
			}
			fails(t, fence(losesWrites), "pass on errors", tenure.ErrInvalid)
		})
	}
}

// splitting sends some statements to a second transaction.
func splitting(first, second transaction, isForSecond func(string) bool) tenure.Query {
	return func(s string) (tenure.Rows, error) {
		if isForSecond(s) {
			return second.handle.(*sql.Tx).Query(s)
		}
		return first.handle.(*sql.Tx).Query(s)
	}
}

func isRead(statement string) bool { return strings.HasPrefix(statement, "SELECT") }

// Pgpool-II does that.
func TestAPoolerMaySendPlainReadsToAStandby(t *testing.T) {
	isPlainRead := func(s string) bool { return isRead(s) && !strings.Contains(s, "FOR UPDATE") }
	d := newDatabase(t, tenure.PostgreSQL)
	guard := hold(t, d.lock)
	standby := d.begin()
	for _, level := range []sql.IsolationLevel{sql.LevelReadCommitted, sql.LevelRepeatableRead, sql.LevelSerializable} {
		tx := d.beginOn(d.db, &sql.TxOptions{Isolation: level})
		tx.handle = splitting(tx, standby, isPlainRead)
		d.ok(d.deduct(guard, tx))
		d.ok(tx.commit())
	}
	d.has(7)
}

func TestAQueryWithTwoConnectionsDoesNotWaitForItself(t *testing.T) {
	d := newDatabase(t, tenure.PostgreSQL)
	guard := hold(t, d.lock)
	d.sell(guard)
	writer := d.begin()
	d.ok(errorOf(writer.handle.(*sql.Tx).Exec("SET LOCAL lock_timeout = '5s'")))
	query := splitting(writer, d.begin(), isRead)
	fails(t, guard.Fence(d.Context(), query, d.dialect), "autocommit", tenure.ErrInvalid)
}

func TestAQueryFindsAnOldSnapshot(t *testing.T) {
	d := newDatabase(t, tenure.MySQL)
	guard := hold(t, d.lock)
	// The row is missing from the first snapshot, and outdated in the second.
	for range 2 {
		old := d.throughQuery(&sql.TxOptions{Isolation: sql.LevelRepeatableRead})
		d.ok(old.readStock(new(int)))
		d.sell(guard)
		fails(t, d.deduct(guard, old), "READ COMMITTED", tenure.ErrUnavailable)
		d.ok(old.rollBack())
	}
	d.has(8)
}
