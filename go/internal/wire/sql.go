package wire

// The statements that claim a lock's row in tenure_fences.
const (
	// UpsertInPostgreSQL and UpsertInSQLite take the name, the fencing token and the holder. They change
	// no row if that has a later holder.
	UpsertInPostgreSQL = upsertStart + "$1, $2, $3" + upsertEnd
	UpsertInSQLite     = upsertStart + "?, ?, ?" + upsertEnd

	// LockInMySQL and ReadInMySQL take the name.
	LockInMySQL = "INSERT INTO tenure_fences (name, fence, holder, turn) VALUES (?, 0, '', 0) " +
		"ON DUPLICATE KEY UPDATE turn = turn"
	ReadInMySQL = "SELECT turn, fence, holder FROM tenure_fences WHERE name = ?"
	// ClaimInMySQL takes the fencing token, the holder, the name, and the turn that was read.
	ClaimInMySQL = "UPDATE tenure_fences SET fence = ?, holder = ?, turn = turn + 1 WHERE name = ? AND turn = ?"

	upsertStart = "INSERT INTO tenure_fences AS f (name, fence, holder, turn) VALUES ("
	upsertEnd   = ", 0) ON CONFLICT (name) DO UPDATE SET fence = excluded.fence, holder = excluded.holder " +
		"WHERE f.fence < excluded.fence OR (f.fence = excluded.fence AND f.holder = excluded.holder)"
)
