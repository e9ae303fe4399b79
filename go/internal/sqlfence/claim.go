// Package sqlfence claims the rows of locks in the table tenure_fences, inside the user's SQL transaction.
package sqlfence

import (
	"cmp"
	"context"
	"database/sql"
	"errors"

	"example.com/tenure/internal/wire"
)

// Dialect is a kind of SQL database. It has the same values as tenure.Dialect.
type Dialect int

// The supported databases.
const (
	PostgreSQL Dialect = iota + 1
	MySQL
	SQLite
)

// ClaimInTransaction stores each grant in its lock's row, unless that row has a later holder. It needs fewer statements
// than [ClaimByQuery], since tx is known to be a transaction.
func ClaimInTransaction(ctx context.Context, tx Transaction, dialect Dialect, grants []wire.GrantID) error {
	standard, isStandard := tx.(standardTransaction)
	switch {
	case dialect == PostgreSQL:
		return upsertAll(ctx, tx, wire.UpsertInPostgreSQL, grants)
	case dialect != MySQL && dialect != SQLite:
		return errNoDialect
	case !isStandard:
		return Misuse("a transaction of pgx needs the dialect tenure.PostgreSQL")
	case dialect == SQLite:
		return upsertAll(ctx, tx, wire.UpsertInSQLite, grants)
	case len(grants) > 1:
		return claimAllInMySQL(ctx, standard, grants)
	}
	if _, err := tx.exec(ctx, wire.LockInMySQL, grants[0].RowName()); err != nil {
		return err
	}
	return claimInMySQL(ctx, standard, grants[0])
}

// upsertAll claims all rows with one statement. If some have a later holder, it finds the first of them by halving,
// since claiming a row again changes nothing. forOne is the statement for a single row.
func upsertAll(ctx context.Context, tx Transaction, forOne string, grants []wire.GrantID) error {
	if len(grants) == 1 {
		return upsert(ctx, tx, forOne, grants[0])
	}
	changed, err := tx.unprepared().exec(ctx, wire.Upsert(grants))
	if err != nil || changed == int64(len(grants)) {
		return err
	}
	half := len(grants) / 2
	if err := upsertAll(ctx, tx, forOne, grants[:half]); err != nil {
		return err
	}
	return upsertAll(ctx, tx, forOne, grants[half:])
}

func upsert(ctx context.Context, tx Transaction, statement string, grant wire.GrantID) error {
	changed, err := tx.exec(ctx, statement, grant.RowName(), grant.FencingToken, grant.Holder)
	if err != nil || changed == 1 {
		return err
	}
	later := LaterHolder{Grant: grant}
	// Ignore an error: the refusal is true even without the later holder's fencing token.
	_ = tx.queryRow(ctx, grant.ReadFence()).Scan(&later.token)
	return later
}

// claimInMySQL reads the lock's row from the transaction's snapshot, and updates it only if the row has not changed
// since. That detects a snapshot from before the previous holder's commit, which an upsert would not notice.
func claimInMySQL(ctx context.Context, tx standardTransaction, grant wire.GrantID) error {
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
		return LaterHolder{Grant: grant, token: fence}
	}
	changed, err := tx.exec(ctx, wire.ClaimInMySQL, grant.FencingToken, grant.Holder, grant.RowName(), turn)
	if err == nil && changed != 1 {
		return errOldSnapshot
	}
	return err
}

// claimAllInMySQL is [claimInMySQL] for the rows of a set, which it also locks.
func claimAllInMySQL(ctx context.Context, tx standardTransaction, grants []wire.GrantID) error {
	plain := tx.unprepared()
	// The first read fixes the transaction's snapshot. So lock all rows before reading any.
	if _, err := plain.exec(ctx, wire.LockRowsInMySQL(grants)); err != nil {
		return err
	}
	var suspect int64
	if err := plain.queryRow(ctx, wire.ReadTurns(grants, 0, 0)).Scan(&suspect); err != nil {
		return err
	}
	if suspect < int64(len(grants)) {
		return cmp.Or(claimInMySQL(ctx, tx, grants[suspect]), errOldSnapshot)
	}
	changed, err := plain.exec(ctx, wire.ClaimAll(grants))
	// An upsert counts each updated row twice, and an unchanged one at most once.
	if err == nil && changed != 2*int64(len(grants)) {
		return errOldSnapshot
	}
	return err
}
