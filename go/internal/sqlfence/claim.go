// Package sqlfence claims the rows of locks in the table tenure_fences, inside the user's SQL transaction.
package sqlfence

import (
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
		return forEach(grants, func(g wire.GrantID) error { return upsert(ctx, tx, wire.UpsertInPostgreSQL, g) })
	case dialect != MySQL && dialect != SQLite:
		return errNoDialect
	case !isStandard:
		return Misuse("a transaction of pgx needs the dialect tenure.PostgreSQL")
	case dialect == SQLite:
		return forEach(grants, func(g wire.GrantID) error { return upsert(ctx, tx, wire.UpsertInSQLite, g) })
	}
	// In MySQL, the first read fixes the transaction's snapshot. So lock all rows before reading any.
	for _, grant := range grants {
		if _, err := tx.exec(ctx, wire.LockInMySQL, grant.RowName()); err != nil {
			return err
		}
	}
	return forEach(grants, func(g wire.GrantID) error { return claimInMySQL(ctx, standard, g) })
}

// forEach calls step for each grant, and stops at the first error.
func forEach(grants []wire.GrantID, step func(wire.GrantID) error) error {
	for _, grant := range grants {
		if err := step(grant); err != nil {
			return err
		}
	}
	return nil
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
