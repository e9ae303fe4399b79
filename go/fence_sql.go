package tenure

// The steps that claim a lock's row in tenure_fences, and the meaning of their errors.

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"example.com/tenure/internal/wire"
)

// A fenceStep runs for each lock in the order of the keys, before the next step begins.
type fenceStep func(context.Context, wire.GrantID) error

func fenceSteps(tx transaction, dialect Dialect) ([]fenceStep, error) {
	standard, isStandard := tx.(standardTransaction)
	switch {
	case dialect == PostgreSQL:
		return []fenceStep{upsert(tx, wire.UpsertInPostgreSQL)}, nil
	case dialect != MySQL && dialect != SQLite:
		return nil, errors.New("the dialect must be tenure.PostgreSQL, tenure.MySQL or tenure.SQLite")
	case !isStandard:
		return nil, errors.New("a transaction of pgx needs the dialect tenure.PostgreSQL")
	case dialect == SQLite:
		return []fenceStep{upsert(tx, wire.UpsertInSQLite)}, nil
	default:
		// All rows are locked before the first read makes the snapshot.
		return []fenceStep{lockInMySQL(standard), claimInMySQL(standard)}, nil
	}
}

func upsert(tx transaction, statement string) fenceStep {
	return func(ctx context.Context, grant wire.GrantID) error {
		changed, err := tx.exec(ctx, statement, grant.RowName(), grant.FencingToken, grant.Holder)
		if err == nil && changed != 1 {
			return errLaterHolder
		}
		return err
	}
}

func lockInMySQL(tx transaction) fenceStep {
	return func(ctx context.Context, grant wire.GrantID) error {
		_, err := tx.exec(ctx, wire.LockInMySQL, grant.RowName())
		return err
	}
}

// claimInMySQL reads the row from the transaction's snapshot, and changes it only if that was current.
// An upsert would succeed, and leave the transaction with its old snapshot.
func claimInMySQL(tx standardTransaction) fenceStep {
	return func(ctx context.Context, grant wire.GrantID) error {
		var turn, fence int64
		var holder string
		err := tx.QueryRowContext(ctx, wire.ReadInMySQL, grant.RowName()).Scan(&turn, &fence, &holder)
		if errors.Is(err, sql.ErrNoRows) {
			return errOldSnapshot
		}
		if err != nil {
			return err
		}
		if fence > grant.FencingToken || fence == grant.FencingToken && holder != grant.Holder {
			return errLaterHolder
		}
		changed, err := tx.exec(ctx, wire.ClaimInMySQL, grant.FencingToken, grant.Holder, grant.RowName(), turn)
		if err == nil && changed != 1 {
			return errOldSnapshot
		}
		return err
	}
}

// adviceFor is empty unless the error will recur until the user changes something.
func adviceFor(err error) string {
	// The drivers of PostgreSQL give a code. That of MySQL prints a number, and SQLite has only English.
	text := err.Error()
	var coded interface{ SQLState() string }
	if errors.As(err, &coded) {
		text = fmt.Sprint("SQLSTATE ", coded.SQLState())
	}
	says := func(signs ...string) bool {
		for _, sign := range signs {
			if strings.Contains(text, sign) {
				return true
			}
		}
		return false
	}
	switch {
	case errors.Is(err, errOldSnapshot) || says("Error 1020"):
		return "call Fence before the transaction's first read"
	case errors.Is(err, sql.ErrTxDone) || says("tx is closed"):
		return "call Fence at the beginning of a new transaction"
	case says("SQLSTATE 42P01", "Error 1146", "no such table"):
		return "create the table with tenure.FenceTable: " + FenceTable
	case says("SQLSTATE 42501", "Error 1142", "Error 1143"):
		return "grant this user SELECT, INSERT and UPDATE on tenure_fences"
	case says("readonly database"):
		return "open the database for writing"
	case says("SQLSTATE 42601", "Error 1064", "syntax error"):
		return "check that the dialect is that of the database"
	default:
		return ""
	}
}

var (
	errLaterHolder = errors.New("tenure_fences has a later holder")
	errOldSnapshot = errors.New("the transaction has an old snapshot")
)
