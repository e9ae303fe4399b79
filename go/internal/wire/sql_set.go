package wire

// The statements that check or claim the rows of a set at once. They match crates/tenure/src/guarded/sql_set_statements.rs.
//
// A SELECT returns only one number, which has no room for both a row and its later holder. So it names just the first
// suspect, a row that fails its check. The statements for that one row then find the error.
//
// Each statement looks its rows up one by one. With IN or a join, the database may scan the table instead, and so lock
// the rows of other holders.

import (
	"fmt"
	"strings"
)

const (
	// MaxRows is the most rows in one statement: those of the largest set.
	MaxRows = 1024
	// NoSuspect is the smallest result without a suspect. A smaller one, modulo MaxRows, is the suspect's index.
	NoSuspect = 2 * MaxRows
)

// ReadTurns returns the MySQL statement that selects a suspect: the first row that has a later holder, or whose current
// version is not in the snapshot. The index of the second kind is raised by oldOffset, which is 0, or [MaxRows] to
// prefer the first kind. Without a suspect, the result is [NoSuspect] plus the turn of the first row.
func ReadTurns(grants []GrantID, nonce int64, oldOffset int) string {
	// A plain read sees the snapshot, and a locking read the current row.
	return fmt.Sprintf("SELECT %d + COALESCE(MIN(CASE "+
		"WHEN (SELECT "+admits+" FROM "+rowOfGrant+") = 0 THEN place "+
		"WHEN (SELECT turn FROM "+rowOfGrant+") = (SELECT turn FROM "+rowOfGrant+" FOR UPDATE) THEN NULL "+
		"ELSE %d + place END), %d + (SELECT turn FROM %s)) AS tenure FROM %s",
		nonce, oldOffset, NoSuspect, grants[0].source(), grantsInMySQL(typedColumns, grants))
}

// ClaimAll returns the MySQL statement that stores each grant in its row, unless that has a later holder.
func ClaimAll(grants []GrantID) string {
	// Use an upsert although the rows exist, since it never scans. Its values come from a SELECT, because MySQL 8 warns
	// of VALUES(). Each assignment sees the earlier ones, which in this order leave the condition as it was. MySQL 5.7
	// refuses an IF between two character sets.
	return "INSERT INTO tenure_fences (name, fence, holder, turn) " +
		"SELECT row_name, new_fence, new_holder, 1 FROM " + grantsInMySQL(plainColumns, grants) +
		" ON DUPLICATE KEY UPDATE " +
		"turn = IF(" + admits + ", turn + 1, turn), " +
		"holder = IF(" + admits + ", CONVERT(new_holder USING ascii), CONVERT(holder USING ascii)), " +
		"fence = IF(" + admits + ", new_fence, fence)"
}

// VerdictsInPostgreSQL is [GrantID.VerdictInPostgreSQL] for a set. It selects a suspect, or [NoSuspect].
func VerdictsInPostgreSQL(grants []GrantID, nonce int64, stamp string, seen int64) string {
	ending := fmt.Sprintf(" AND %s = %d FOR UPDATE SKIP LOCKED", stamp, seen)
	return selectVerdicts(nonce, ending, grantsAsValues(grants))
}

// VerdictsInSQLite is [GrantID.VerdictInSQLite] for a set. It selects a suspect, or [NoSuspect].
func VerdictsInSQLite(grants []GrantID, nonce int64) string {
	return selectVerdicts(nonce, "", grantsAsValues(grants))
}

// VerdictsInMySQL is [GrantID.VerdictInMySQL] for a set. It selects a suspect, or [NoSuspect]. seenTurn is that of the
// first row, which shows whether [ClaimAll] has run.
func VerdictsInMySQL(grants []GrantID, nonce, seenTurn int64, condition string) string {
	ending := fmt.Sprintf("%s AND (place > 0 OR turn = %d)", condition, seenTurn+1)
	return selectVerdicts(nonce, ending, grantsInMySQL(typedColumns, grants))
}

func selectVerdicts(nonce int64, ending, grants string) string {
	return fmt.Sprintf("SELECT %d + MIN(COALESCE((SELECT %d FROM "+rowOfGrant+
		" AND fence = new_fence AND holder = new_holder%s), place)) AS tenure FROM %s", nonce, NoSuspect, ending, grants)
}

// grantsInMySQL returns the table of the grants as a union, since MySQL 5.7 has no VALUES here.
func grantsInMySQL(header string, grants []GrantID) string {
	return grantsTable(header, "SELECT "+strings.Join(columnsOf(grants), " UNION ALL SELECT "))
}

// grantsAsValues returns the table of the grants with VALUES, since SQLite permits only 500 terms in a union.
func grantsAsValues(grants []GrantID) string {
	return grantsTable(typedColumns, "VALUES ("+strings.Join(columnsOf(grants), "), (")+")")
}

// grantsTable returns a derived table with these values, whose columns the header names. It has no parameters, whose
// number the databases limit.
func grantsTable(header, values string) string {
	return "(SELECT " + header + " WHERE 1 = 0 UNION ALL " + values + ") grants"
}

// columnsOf returns the index, row name, fencing token and holder of each grant.
func columnsOf(grants []GrantID) []string {
	columns := make([]string, len(grants))
	for i, g := range grants {
		columns[i] = fmt.Sprintf("%d, '%s', %d, '%s'", i, g.RowName(), g.FencingToken, g.Holder)
	}
	return columns
}

const (
	// typedColumns is the header that gives [grantsTable] the table's own types and collations. With others, a
	// comparison could fail, or be unable to use the primary key.
	typedColumns = "0 AS place, name AS row_name, fence AS new_fence, holder AS new_holder FROM tenure_fences"
	// plainColumns is the header for an upsert, which must not name its table twice. If that is a view, MySQL 9.6 would
	// take the row's old values from the wrong one.
	plainColumns = "0 AS place, '' AS row_name, 0 AS new_fence, '' AS new_holder FROM DUAL"
	// rowOfGrant is the row of one entry of [grantsTable].
	rowOfGrant = "tenure_fences WHERE name = row_name"
	// admits is MySQL's condition that a row has no later holder than its entry of [grantsTable], whatever the
	// collations of both.
	admits = "(fence < new_fence OR (fence = new_fence " +
		"AND CONVERT(holder USING ascii) = CONVERT(new_holder USING ascii)))"
)
