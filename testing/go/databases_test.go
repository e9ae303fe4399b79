package user

import (
	"context"
	"crypto/rand"
	"database/sql"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"example.com/tenure"
	_ "github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"
)

func setting(t *testing.T, name string) string {
	value := os.Getenv(name)
	if value == "" {
		t.Fatalf("%s is not set; `cargo xtask integration:go` starts servers for these tests", name)
	}
	return value
}

// database is one test with tables and a lock of its own. The stock begins at 10.
type database struct {
	*testing.T
	dialect tenure.Dialect
	// name is that of the schema, and of the lock.
	name   string
	db     *sql.DB
	client *tenure.Client
	lock   *tenure.Lock
	// begin starts a transaction in the library under test.
	begin func() transaction
	// autocommits are that library's handles outside a transaction.
	autocommits []any
}

type transaction struct {
	// handle is what a user passes to Fence.
	handle           any
	exec             func(statement string) error
	readStock        func(left *int) error
	commit, rollBack func() error
}

const readStock = "SELECT amount FROM stock"

func everyLibrary(t *testing.T, test func(*database)) {
	for name, open := range map[string]func(*testing.T) *database{
		"PostgreSQL":    func(t *testing.T) *database { return newDatabase(t, tenure.PostgreSQL) },
		"MySQL":         func(t *testing.T) *database { return newDatabase(t, tenure.MySQL) },
		"SQLite":        func(t *testing.T) *database { return newDatabase(t, tenure.SQLite) },
		"pgx":           withPgx,
		"GORM":          func(t *testing.T) *database { return withGORM(t, false) },
		"prepared GORM": func(t *testing.T) *database { return withGORM(t, true) },
	} {
		t.Run(name, func(t *testing.T) { test(open(t)) })
	}
}

func newDatabase(t *testing.T, dialect tenure.Dialect) *database {
	d := &database{T: t, dialect: dialect, name: "shop_" + strings.ToLower(rand.Text()[:12])}
	if dialect != tenure.SQLite {
		admin := d.connect("tenure", "tenure")
		d.ok(errorOf(admin.Exec("CREATE SCHEMA " + d.name)))
	}
	d.db = d.connect("tenure", d.name)
	d.exec(tenure.FenceTable, "CREATE TABLE stock (amount INT)", "INSERT INTO stock VALUES (10)")
	d.begin = func() transaction { return d.beginOn(d.db, nil) }
	conn, err := d.db.Conn(t.Context())
	d.ok(err)
	t.Cleanup(func() { conn.Close() })
	d.autocommits = []any{d.db, conn}

	quiet := tenure.WithLogger(slog.New(slog.DiscardHandler))
	d.client, err = tenure.OpenURL("redis://"+setting(t, "TENURE_TEST_ADDR"), quiet)
	d.ok(err)
	t.Cleanup(func() { d.ok(d.client.Close()) })
	d.lock = d.client.Lock(d.name, options)
	return d
}

func (d *database) source(user, schema string) (driver, source string) {
	switch d.dialect {
	case tenure.PostgreSQL:
		server, err := url.Parse(setting(d.T, "TENURE_TEST_POSTGRES_URL"))
		d.ok(err)
		return "pgx", fmt.Sprintf("postgresql://%s@%s%s?search_path=%s", user, server.Host, server.Path, schema)
	case tenure.MySQL:
		server, err := url.Parse(setting(d.T, "TENURE_TEST_MYSQL_URL"))
		d.ok(err)
		// With this setting, an update counts a row that it has not changed.
		return "mysql", fmt.Sprintf("%s@tcp(%s)/%s?clientFoundRows=true", user, server.Host, schema)
	default:
		return "sqlite", filepath.Join(d.TempDir(), schema)
	}
}

func (d *database) connect(user, schema string) *sql.DB {
	db, err := sql.Open(d.source(user, schema))
	d.ok(err)
	d.Cleanup(func() { db.Close() })
	return db
}

func (d *database) beginOn(db *sql.DB, options *sql.TxOptions) transaction {
	tx, err := db.BeginTx(d.Context(), options)
	d.ok(err)
	return transaction{
		handle:    tx,
		exec:      func(statement string) error { return errorOf(tx.Exec(statement)) },
		readStock: func(left *int) error { return tx.QueryRow(readStock).Scan(left) },
		commit:    tx.Commit,
		rollBack:  tx.Rollback,
	}
}

func withPgx(t *testing.T) *database {
	d, ctx := newDatabase(t, tenure.PostgreSQL), context.Background()
	_, source := d.source("tenure", d.name)
	pool, err := pgxpool.New(ctx, source)
	d.ok(err)
	t.Cleanup(pool.Close)
	conn, err := pool.Acquire(ctx)
	d.ok(err)
	t.Cleanup(conn.Release)
	d.autocommits = []any{pool, conn, conn.Conn()}
	d.begin = func() transaction {
		tx, err := pool.Begin(ctx)
		d.ok(err)
		t.Cleanup(func() { tx.Rollback(ctx) })
		return transaction{
			handle:    tx,
			exec:      func(statement string) error { return errorOf(tx.Exec(ctx, statement)) },
			readStock: func(left *int) error { return tx.QueryRow(ctx, readStock).Scan(left) },
			commit:    func() error { return tx.Commit(ctx) },
			rollBack:  func() error { return tx.Rollback(ctx) },
		}
	}
	return d
}

func withGORM(t *testing.T, prepares bool) *database {
	d := newDatabase(t, tenure.PostgreSQL)
	db, err := gorm.Open(postgres.New(postgres.Config{Conn: d.db}), &gorm.Config{PrepareStmt: prepares, Logger: logger.Discard})
	d.ok(err)
	d.autocommits = []any{db, db.Table("stock"), &gorm.DB{}}
	d.begin = func() transaction {
		tx := db.WithContext(t.Context()).Begin()
		d.ok(tx.Error)
		return transaction{
			handle:    tx,
			exec:      func(statement string) error { return tx.Exec(statement).Error },
			readStock: func(left *int) error { return tx.Raw(readStock).Scan(left).Error },
			commit:    func() error { return tx.Commit().Error },
			rollBack:  func() error { return tx.Rollback().Error },
		}
	}
	return d
}

func errorOf[T any](_ T, err error) error { return err }

func (d *database) ok(err error) {
	d.Helper()
	expect(d.T, err, nil)
}

func (d *database) exec(statements ...string) {
	d.Helper()
	for _, statement := range statements {
		d.ok(errorOf(d.db.Exec(statement)))
	}
}

func (d *database) has(wanted int) {
	d.Helper()
	var left int
	d.ok(d.db.QueryRow(readStock).Scan(&left))
	if left != wanted {
		d.Fatalf("the stock is %d, want %d", left, wanted)
	}
}
