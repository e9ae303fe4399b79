// SetGuard.Fence, which checks and claims all its rows at once.
package user

import (
	"context"
	"crypto/sha1"
	"crypto/sha256"
	"database/sql"
	"fmt"
	"testing"

	"example.com/tenure"
	"github.com/redis/go-redis/v9"
	"gorm.io/gorm"
)

// counting is a transaction that counts its statements.
type counting struct {
	*sql.Tx
	statements *int
}

func (c counting) ExecContext(ctx context.Context, statement string, args ...any) (sql.Result, error) {
	*c.statements++
	return c.Tx.ExecContext(ctx, statement, args...)
}

func (c counting) QueryRowContext(ctx context.Context, statement string, args ...any) *sql.Row {
	*c.statements++
	return c.Tx.QueryRowContext(ctx, statement, args...)
}

func (c counting) query(statement string) (tenure.Rows, error) {
	*c.statements++
	return c.Query(statement)
}

// everyForm runs a test on each database, with a transaction and with a function. Both count their statements.
func everyForm(t *testing.T, dialects []tenure.Dialect, test func(d *database, statements *int)) {
	for _, dialect := range dialects {
		for _, form := range []string{"transaction", "function"} {
			t.Run(fmt.Sprint(form, " in dialect ", dialect), func(t *testing.T) {
				d := newDatabase(t, dialect)
				statements := new(int)
				d.begin = func() transaction {
					tx := d.beginOn(d.db, nil)
					counted := counting{tx.handle.(*sql.Tx), statements}
					tx.handle = counted
					if form == "function" {
						tx.handle = tenure.Query(counted.query)
					}
					*statements = 0
					return tx
				}
				test(d, statements)
			})
		}
	}
}

var (
	allDialects = []tenure.Dialect{tenure.PostgreSQL, tenure.MySQL, tenure.SQLite}
	onlyMySQL   = []tenure.Dialect{tenure.MySQL}
)

// holdSet returns a held set, and its keys in the order in which their rows are locked.
func (d *database) holdSet(count int) (*tenure.SetGuard, []string) {
	keys := make([]string, count)
	for i := range keys {
		keys[i] = fmt.Sprintf("%s:%04d", d.name, i)
	}
	set, err := d.client.LockAll(keys, options).TryAcquire(d.Context())
	d.ok(err)
	return set, keys
}

// rowOf returns the condition that selects the row of a key.
func rowOf(key string) string { return fmt.Sprintf("name = '%x'", sha256.Sum256([]byte(key))) }

func (d *database) changeRow(key, assignment string) {
	d.exec("UPDATE tenure_fences SET " + assignment + " WHERE " + rowOf(key))
}

func (d *database) countRows(condition string) (count int) {
	d.ok(d.db.QueryRow("SELECT COUNT(*) FROM tenure_fences WHERE " + condition).Scan(&count))
	return count
}

// failsToFence rolls the transaction back, which Fence cannot do for a function.
func (d *database) failsToFence(guard fencer, tx transaction, reason string, kinds ...error) {
	d.Helper()
	defer tx.rollBack()
	fails(d.T, guard.Fence(d.Context(), tx.handle, d.dialect), reason, kinds...)
}

func TestASetTakesAsManyStatementsAsOneKey(t *testing.T) {
	everyForm(t, allDialects, func(d *database, statements *int) {
		rdb := redis.NewClient(&redis.Options{Addr: setting(d.T, "TENURE_TEST_ADDR")})
		defer rdb.Close()
		d.sell(hold(d.T, d.lock))
		forOne := *statements
		for _, count := range []int{2, 1024} {
			set, keys := d.holdSet(count)
			for range 2 {
				d.sell(set)
				if *statements != forOne {
					d.Fatalf("%d keys take %d statements, and one takes %d", count, *statements, forOne)
				}
			}
			last := set.Guard(keys[count-1])
			turn := 0
			if d.dialect == tenure.MySQL {
				turn = 2
			}
			stored := fmt.Sprintf("%s AND fence = %d AND holder = '%x' AND turn = %d",
				rowOf(keys[count-1]), last.FencingToken(), sha1.Sum([]byte(rdb.Get(d.Context(), keys[count-1]).Val())), turn)
			if d.countRows(stored) != 1 || d.countRows("fence > 0") != 1+count {
				d.Fatalf("the rows of %d keys are wrong", count)
			}
			d.ok(set.Release(d.Context()))
		}
	})
}

func TestASetNamesItsFirstKeyWithALaterHolder(t *testing.T) {
	everyForm(t, allDialects, func(d *database, statements *int) {
		for _, later := range []string{"fence = fence + 1", "holder = 'another'"} {
			for _, stale := range [][]int{{0}, {37, 70}, {99}} {
				set, keys := d.holdSet(100)
				d.sell(set)
				for _, i := range stale {
					d.changeRow(keys[i], later)
				}
				d.failsToFence(set, d.begin(), keys[stale[0]], tenure.ErrLost, tenure.ErrRefused)
				if *statements > 20 {
					d.Fatalf("the refusal takes %d statements", *statements)
				}
				expect(d.T, set.Release(d.Context()), tenure.ErrLost)
			}
		}
	})
}

func TestASetNamesItsRowFromTheFuture(t *testing.T) {
	everyForm(t, allDialects, func(d *database, _ *int) {
		set, keys := d.holdSet(3)
		d.sell(set)
		d.changeRow(keys[1], "fence = fence + 8 * 3600000000")
		d.failsToFence(set, d.begin(), rowOf(keys[1]), tenure.ErrInvalid)
		d.ok(set.Err())
	})
}

func TestASetFindsOneRowThatIsNewerThanItsSnapshot(t *testing.T) {
	everyForm(t, onlyMySQL, func(d *database, _ *int) {
		set, keys := d.holdSet(3)
		// The row is missing from the first snapshot, and outdated in the second.
		for range 2 {
			old := d.begin()
			d.ok(old.readStock(new(int)))
			d.sell(set.Guard(keys[1]))
			d.failsToFence(set, old, "READ COMMITTED", tenure.ErrUnavailable)
			d.sell(set)
		}
	})
}

// A row that was deleted and created anew may have the turn that the snapshot shows, so only the claim can notice it.
func TestASetKeepsALaterHolderWhoseRowHasTheOldTurn(t *testing.T) {
	d := newDatabase(t, tenure.MySQL)
	set, keys := d.holdSet(3)
	d.sell(set)
	old := d.begin()
	d.ok(old.readStock(new(int)))
	d.changeRow(keys[1], "fence = fence + 1")
	d.rejects(set, old, "READ COMMITTED", tenure.ErrUnavailable)
}

func TestASetLocksItsRowsInTheOrderOfTheirKeys(t *testing.T) {
	everyForm(t, []tenure.Dialect{tenure.PostgreSQL, tenure.MySQL}, func(d *database, _ *int) {
		set, keys := d.holdSet(20)
		d.sell(set)
		earlier := d.begin()
		d.ok(set.Guard(keys[10]).Fence(d.Context(), earlier.handle, d.dialect))
		waiting := d.begin()
		fenced := make(chan error)
		go func() { fenced <- set.Fence(d.Context(), waiting.handle, d.dialect) }()
		isLocked := func(key string) bool {
			return d.db.QueryRow("SELECT 1 FROM tenure_fences WHERE "+rowOf(key)+" FOR UPDATE SKIP LOCKED").
				Scan(new(int)) == sql.ErrNoRows
		}
		for !isLocked(keys[9]) {
			select {
			case err := <-fenced:
				d.Fatalf("the fence has not waited: %v", err)
			default:
			}
		}
		for i, key := range keys {
			if isLocked(key) != (i <= 10) {
				d.Errorf("row %d is locked out of order", i)
			}
		}
		d.ok(earlier.commit())
		d.ok(<-fenced)
	})
}

func TestASetLeavesNoStatementInTheCacheOfGORM(t *testing.T) {
	d := withGORM(t, true)
	set, _ := d.holdSet(3)
	tx := d.begin()
	d.ok(set.Fence(d.Context(), tx.handle, d.dialect))
	cache := tx.handle.(*gorm.DB).Statement.ConnPool.(*gorm.PreparedStmtTX).PreparedStmtDB.Stmts
	if statements := cache.Keys(); len(statements) > 0 {
		t.Fatalf("GORM has prepared %q", statements)
	}
	d.ok(tx.commit())
	if d.countRows("fence > 0") != 3 {
		t.Fatal("rows are missing")
	}
}
