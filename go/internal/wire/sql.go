package wire

import (
	"fmt"
	"strings"
)

// The statements that claim a lock's row in tenure_fences, for use when the client knows that a transaction is open.
const (
	// UpsertInPostgreSQL and UpsertInSQLite claim a lock's row, and leave it unchanged if it has a later holder. Their
	// parameters are the row's name, the fencing token and the holder.
	UpsertInPostgreSQL = upsertStart + "($1, $2, $3, 0)" + upsertEnd
	UpsertInSQLite     = upsertStart + "(?, ?, ?, 0)" + upsertEnd

	// LockInMySQL creates or locks a lock's row, and ReadInMySQL reads it. Their parameter is the row's name.
	LockInMySQL = "INSERT INTO tenure_fences (name, fence, holder, turn) VALUES (?, 0, '', 0) " +
		"ON DUPLICATE KEY UPDATE turn = turn"
	ReadInMySQL = "SELECT turn, fence, holder FROM tenure_fences WHERE name = ?"
	// ClaimInMySQL claims the row if its version, the column turn, is unchanged. Its parameters are the fencing token,
	// the holder, the row's name, and the turn that was read.
	ClaimInMySQL = "UPDATE tenure_fences SET fence = ?, holder = ?, turn = turn + 1 WHERE name = ? AND turn = ?"

	upsertStart = "INSERT INTO tenure_fences AS f (name, fence, holder, turn) VALUES "
	upsertEnd   = " ON CONFLICT (name) DO UPDATE SET fence = excluded.fence, holder = excluded.holder " +
		"WHERE f.fence < excluded.fence OR (f.fence = excluded.fence AND f.holder = excluded.holder)"
)

// ReadFence returns the statement that selects the fencing token in the grant's row.
func (g GrantID) ReadFence() string {
	return fmt.Sprintf("SELECT fence FROM tenure_fences WHERE name = '%s'", g.RowName())
}

// Reset returns the statement with which an operator resets the fencing token in the grant's row, after a wrong clock
// has set it too high. The statement changes the row only if that still has the given token.
func (g GrantID) Reset(token int64) string {
	return fmt.Sprintf("UPDATE tenure_fences SET fence = 0, turn = turn + 1 WHERE name = '%s' AND fence = %d",
		g.RowName(), token)
}

// The remaining statements run through a user's Query function, and match those of crates/tenure/src/guarded. Each
// SELECT returns one number: its result plus a random nonce, or a later holder's fencing token with a minus sign.

// Upsert returns the statement that locks the grants' rows, and claims those that have no later holder.
func Upsert(grants []GrantID) string {
	var rows []string
	for _, g := range grants {
		rows = append(rows, fmt.Sprintf("('%s', %d, '%s', 0)", g.RowName(), g.FencingToken, g.Holder))
	}
	return upsertStart + strings.Join(rows, ", ") + upsertEnd
}

// LockRowsInMySQL returns the statement that creates or locks the grants' rows. It changes no existing row: a
// transaction sees the current version of any row that it has changed, which would hide an old snapshot.
func LockRowsInMySQL(grants []GrantID) string {
	var rows []string
	for _, g := range grants {
		rows = append(rows, fmt.Sprintf("('%s', 0, '', 0)", g.RowName()))
	}
	return "INSERT INTO tenure_fences (name, fence, holder, turn) VALUES " + strings.Join(rows, ", ") +
		" ON DUPLICATE KEY UPDATE turn = turn"
}

// ReadTurn returns the statement that selects the row's version, the column turn, from the snapshot. The result is -1
// without a row.
func (g GrantID) ReadTurn(nonce int64) string { return g.selectNumber(nonce, "turn", -1, g.source()) }

// ReadStamp returns the statement that selects a stamp which identifies the transaction: [StartStamp] or [IDStamp]. It
// names the grant's row, so that a sharded database sends it to the same server as the fence's final SELECT.
func (g GrantID) ReadStamp(nonce int64, stamp string) string {
	// Use a locking read, since a pooler may send a plain read to a standby, whose transaction has another stamp. The
	// condition fence < 0 matches no row, so nothing is locked. A locked row could block the following write, if the
	// user's function wrongly uses two connections.
	lockingRead := fmt.Sprintf("SELECT 1 FROM %s AND fence < 0 FOR UPDATE SKIP LOCKED", g.source())
	return fmt.Sprintf("SELECT %d + %s AS tenure FROM (SELECT COUNT(*) FROM (%s) g) f", nonce, stamp, lockingRead)
}

// Probe returns a write that [RollBackProbe] must undo, which proves that a transaction is open. It adds 2 to turn, so
// that its result differs from that of a claim.
func (g GrantID) Probe() string {
	return fmt.Sprintf("UPDATE tenure_fences SET turn = turn + 2 WHERE name = '%s'", g.RowName())
}

// Claim returns the statement that stores the grant in its row, only if the snapshot had the row's current version.
func (g GrantID) Claim(seenTurn int64) string {
	return fmt.Sprintf("UPDATE tenure_fences SET fence = %d, holder = '%s', turn = turn + 1 WHERE name = '%s' AND turn = %d",
		g.FencingToken, g.Holder, g.RowName(), seenTurn)
}

// VerdictInPostgreSQL returns the fence's final SELECT. That gives [Fenced] if the row has this grant and the
// transaction's stamp is still the one that was seen, or else [NoTransaction].
func (g GrantID) VerdictInPostgreSQL(nonce int64, stamp string, seen int64) string {
	// Skip the row if another transaction has locked it, which can happen if the user's function has hidden an error of
	// the write. The row may then show an earlier fence of this holder. Waiting for it could mean waiting for a
	// connection of the function's own pool.
	locked := fmt.Sprintf("(SELECT fence, holder FROM %s FOR UPDATE SKIP LOCKED) f", g.source())
	cases := fmt.Sprintf("WHEN fence = %d AND %s = %d THEN %d", g.FencingToken, stamp, seen, Fenced)
	return g.selectVerdict(nonce, cases, NoTransaction, locked)
}

// VerdictInSQLite returns the fence's final SELECT, which gives [Fenced] or [NoTransaction].
func (g GrantID) VerdictInSQLite(nonce int64) string {
	cases := fmt.Sprintf("WHEN fence = %d THEN %d", g.FencingToken, Fenced)
	return g.selectVerdict(nonce, cases, NoTransaction, g.source())
}

// VerdictInMySQL returns the fence's final SELECT, which gives [Fenced], [NoTransaction] or [OldSnapshot]. For Fenced,
// the row must also meet the condition, which may be empty.
func (g GrantID) VerdictInMySQL(nonce, seenTurn int64, condition string) string {
	cases := fmt.Sprintf("WHEN turn = %d THEN %d WHEN turn = %d AND fence = %d%s THEN %d",
		seenTurn, OldSnapshot, seenTurn+1, g.FencingToken, condition, Fenced)
	return g.selectVerdict(nonce, cases, OldSnapshot, g.source())
}

func (g GrantID) source() string { return fmt.Sprintf("tenure_fences WHERE name = '%s'", g.RowName()) }

func (g GrantID) selectVerdict(nonce int64, cases string, withoutRow int64, source string) string {
	return g.selectNumber(nonce, fmt.Sprintf("CASE %s ELSE %d END", cases, NoTransaction), withoutRow, source)
}

func (g GrantID) selectNumber(nonce int64, value string, withoutRow int64, source string) string {
	return fmt.Sprintf("SELECT COALESCE(MAX(CASE WHEN fence > %d OR (fence = %[1]d AND holder <> '%s') THEN -fence "+
		"ELSE %d + %s END), %d) AS tenure FROM %s",
		g.FencingToken, g.Holder, nonce, value, nonce+withoutRow, source)
}

// The results of a fence's final SELECT, after the nonce is subtracted.
const (
	Fenced        = 0
	NoTransaction = -1
	OldSnapshot   = -2
)

// The SQL expressions that identify a transaction on PostgreSQL. Their values are taken modulo 2^40, to fit into the
// result of a fence's SELECT.
const (
	// StartStamp is the transaction's start time in microseconds. It gives NoStamp while the database's clock still
	// shows that time, since the next transaction could then have the same start.
	StartStamp = "CASE WHEN clock_timestamp() = CURRENT_TIMESTAMP THEN -1 ELSE " +
		"MOD(CAST(EXTRACT(EPOCH FROM CURRENT_TIMESTAMP) * 1000000 AS BIGINT), 1099511627776) END"
	NoStamp = -1

	// IDStamp is the transaction's ID, for a clock that is too coarse for StartStamp. Not every database with
	// PostgreSQL's protocol has it.
	IDStamp = "MOD(txid_current(), 1099511627776)"
)

// The statements that show whether a transaction is open.
const (
	Savepoint        = "SAVEPOINT tenure_needs_a_transaction"
	RollBackProbe    = "ROLLBACK TO " + Savepoint
	ReleaseSavepoint = "RELEASE " + Savepoint

	// FailsInMySQL and FailsInSQLite fail in a transaction, and have no effect outside of one.
	FailsInMySQL  = "SET TRANSACTION READ WRITE"
	FailsInSQLite = "PRAGMA temp.synchronous = OFF"

	// FollowsTheClaim is a condition for MySQL's final SELECT. It checks that the previous statement was the UPDATE
	// that claimed the row: a BEGIN or COMMIT in between would set ROW_COUNT() to zero.
	FollowsTheClaim = " AND ROW_COUNT() <> 0"
)
