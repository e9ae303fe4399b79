package tenure_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
)

// openOrders returns a fake database with one order, which knows only the statements of the example.
// A real driver would be a dependency of the module, and SQLite in Go is slow to compile.
func openOrders() *sql.DB { return sql.OpenDB(&orders{}) }

type orders struct{ fence, uncommitted int64 }

func (o *orders) ExecContext(_ context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	switch query {
	case "UPDATE orders SET fence = ?, version = version + 1 WHERE id = ? AND fence <= ?":
		if args[1].Value != int64(7) || o.uncommitted > args[2].Value.(int64) {
			return driver.RowsAffected(0), nil
		}
		o.uncommitted = args[0].Value.(int64)
		return driver.RowsAffected(1), nil
	case "UPDATE orders SET state = ? WHERE id = ?":
		return driver.RowsAffected(1), nil
	default:
		return nil, fmt.Errorf("unknown statement %q", query)
	}
}

func (o *orders) Commit() error {
	o.fence = o.uncommitted
	return nil
}

func (o *orders) Rollback() error {
	o.uncommitted = o.fence
	return nil
}

func (o *orders) Connect(context.Context) (driver.Conn, error) { return o, nil }
func (o *orders) Begin() (driver.Tx, error)                    { return o, nil }
func (o *orders) Prepare(string) (driver.Stmt, error)          { return nil, errors.ErrUnsupported }
func (o *orders) Driver() driver.Driver                        { return nil }
func (o *orders) Close() error                                 { return nil }
