package sqlfence

// This file fences a transaction through the user's Query function, which may wrongly use a pool, return no rows or
// swallow errors. So a fence succeeds only if the last statement returns the expected random nonce, and only if the
// earlier statements have run in the same transaction.

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"strings"

	"example.com/tenure/internal/wire"
)

// Query runs one statement in the user's transaction.
type Query func(statement string) (Rows, error)

// Rows is a *sql.Rows or a pgx.Rows.
type Rows interface {
	Next() bool
	Scan(values ...any) error
	Err() error
}

// queryFence is one fence through a Query.
type queryFence struct {
	query Query
	nonce int64
}

// ClaimByQuery claims the grants' rows, and verifies that query runs all statements in one open transaction.
func ClaimByQuery(query Query, dialect Dialect, grants []wire.GrantID) error {
	f := queryFence{query: query, nonce: minNonce + rand.Int64N(minNonce)}
	switch dialect {
	case PostgreSQL:
		return f.claimInPostgreSQL(grants)
	case MySQL:
		return f.claimInMySQL(grants)
	case SQLite:
		return f.claimInSQLite(grants)
	default:
		return errNoDialect
	}
}

func (f queryFence) claimInPostgreSQL(grants []wire.GrantID) error {
	// Read a stamp that identifies the transaction, so that the last statement can check that it runs in the same one.
	// Read it before the write, since some libraries commit after each write but not after a read.
	first := grants[0]
	stamp := wire.StartStamp
	seen, err := f.number(first, first.ReadStamp(f.nonce, stamp))
	if err == nil && seen == wire.NoStamp {
		stamp = wire.IDStamp
		seen, err = f.number(first, first.ReadStamp(f.nonce, stamp))
	}
	if err != nil {
		return err
	}
	if err := f.exec(wire.Upsert(grants)); err != nil {
		return err
	}
	judgeOne := func(g wire.GrantID) error { return f.judge(g, g.VerdictInPostgreSQL(f.nonce, stamp, seen)) }
	if len(grants) == 1 {
		return judgeOne(first)
	}
	_, err = f.checkAll(grants, wire.VerdictsInPostgreSQL(grants, f.nonce, stamp, seen), judgeOne)
	return err
}

func (f queryFence) claimInSQLite(grants []wire.GrantID) error {
	if err := f.exec(wire.Upsert(grants)); err != nil {
		return err
	}
	if err := f.mustFail(wire.FailsInSQLite); err != nil {
		return err
	}
	// Set and release a savepoint, to check that the statements share a transaction. If each ran in its own, the
	// savepoint would be gone, and releasing it would fail.
	if err := f.exec(wire.Savepoint); err != nil {
		return err
	}
	if err := f.useSavepoint(wire.ReleaseSavepoint); err != nil {
		return err
	}
	judgeOne := func(g wire.GrantID) error { return f.judge(g, g.VerdictInSQLite(f.nonce)) }
	if len(grants) == 1 {
		return judgeOne(grants[0])
	}
	_, err := f.checkAll(grants, wire.VerdictsInSQLite(grants, f.nonce), judgeOne)
	return err
}

func (f queryFence) claimInMySQL(grants []wire.GrantID) error {
	// In MySQL, the first read fixes the transaction's snapshot. So lock all rows before reading any.
	if err := f.exec(wire.LockRowsInMySQL(grants)); err != nil {
		return err
	}
	first := grants[0]
	if len(grants) == 1 {
		return f.claimLockedRow(first)
	}
	seenTurn, err := f.checkAll(grants, wire.ReadTurns(grants, f.nonce, wire.MaxRows), f.claimLockedRow)
	if err != nil {
		return err
	}
	condition, err := f.probeInMySQL(first)
	if err != nil {
		return err
	}
	if err := f.exec(wire.ClaimAll(grants)); err != nil {
		return err
	}
	// Only the first row's turn is known. For another suspect, any verdict is an error, whatever its turn.
	judgeOne := func(g wire.GrantID) error { return f.judge(g, g.VerdictInMySQL(f.nonce, seenTurn, condition)) }
	_, err = f.checkAll(grants, wire.VerdictsInMySQL(grants, f.nonce, seenTurn, condition), judgeOne)
	return err
}

// claimLockedRow runs MySQL's steps for one row that is locked already.
func (f queryFence) claimLockedRow(g wire.GrantID) error {
	seenTurn, err := f.number(g, g.ReadTurn(f.nonce))
	if err != nil {
		return err
	}
	condition, err := f.probeInMySQL(g)
	if err != nil {
		return err
	}
	if err := f.exec(g.Claim(seenTurn)); err != nil {
		return err
	}
	return f.judge(g, g.VerdictInMySQL(f.nonce, seenTurn, condition))
}

// checkAll runs a SELECT for the rows of a set, and returns its result less [wire.NoSuspect]. If the result is a
// suspect, checkAll fails, with the error that examine finds for that row.
func (f queryFence) checkAll(grants []wire.GrantID, statement string, examine func(wire.GrantID) error) (int64, error) {
	number, err := f.number(grants[0], statement)
	switch {
	case err != nil:
		return 0, err
	case number >= wire.NoSuspect:
		return number - wire.NoSuspect, nil
	case number < 0 || number%wire.MaxRows >= int64(len(grants)):
		return 0, errNoRows
	default:
		// A suspect without an error has changed between two statements, so this transaction has not locked it.
		return 0, cmp.Or[error](examine(grants[number%wire.MaxRows]), errNoTransaction)
	}
}

// probeInMySQL tests for an open transaction: it makes a write, and rolls it back to a savepoint. If the server refuses
// SAVEPOINT as a prepared statement, it returns an SQL condition for the fence's final check instead.
func (f queryFence) probeInMySQL(grant wire.GrantID) (condition string, _ error) {
	err := f.exec(wire.Savepoint)
	if err != nil && cannotPrepare(err) {
		return wire.FollowsTheClaim, f.mustFail(wire.FailsInMySQL)
	}
	if err != nil {
		return "", err
	}
	if err := f.exec(grant.Probe()); err != nil {
		return "", err
	}
	return "", f.useSavepoint(wire.RollBackProbe)
}

// mustFail runs a statement that fails only inside a transaction. Its failure proves that a transaction is open, and
// that the user's function passes errors on.
func (f queryFence) mustFail(statement string) error {
	err := f.exec(statement)
	if err == nil {
		return errNoTransaction
	}
	if provesTransaction(err) {
		return nil
	}
	return err
}

func (f queryFence) useSavepoint(statement string) error {
	err := f.exec(statement)
	if err != nil && lacksSavepoint(err) {
		return errNoTransaction
	}
	return err
}

func (f queryFence) judge(grant wire.GrantID, statement string) error {
	verdict, err := f.number(grant, statement)
	switch {
	case err != nil:
		return err
	case verdict == wire.Fenced:
		return nil
	case verdict == wire.OldSnapshot:
		return errOldSnapshot
	default:
		return errNoTransaction
	}
}

// number runs a SELECT, and returns its value less the nonce. It returns [LaterHolder] if the row has a later holder.
func (f queryFence) number(grant wire.GrantID, statement string) (int64, error) {
	value, err := f.run(statement)
	switch {
	case err != nil:
		return 0, err
	case value <= -grant.FencingToken:
		return 0, LaterHolder{Grant: grant, token: -value}
	case value < f.nonce+wire.OldSnapshot || value >= f.nonce+maxTurn:
		return 0, errNoRows
	default:
		return value - f.nonce, nil
	}
}

func (f queryFence) exec(statement string) error {
	_, err := f.run(statement)
	return err
}

// run returns the value of a SELECT, or zero. It reads all rows, since some drivers run a statement, or
// report its error, only then.
func (f queryFence) run(statement string) (value int64, _ error) {
	rows, err := f.query(statement)
	if err != nil || isNil(rows) {
		return 0, err
	}
	var scanErr error
	for rows.Next() {
		if strings.HasPrefix(statement, "SELECT") {
			scanErr = rows.Scan(&value)
		}
	}
	if err := rows.Err(); err != nil {
		return 0, err
	}
	if scanErr != nil {
		return 0, errors.Join(errNoRows, scanErr)
	}
	return value, nil
}

const (
	// minNonce is the smallest nonce. It is far above any count of rows, so that no such count can pass for an answer.
	minNonce = 1 << 48
	maxTurn  = 1 << 40
)
