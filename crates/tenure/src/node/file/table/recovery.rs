//! Checks the table of locks after a reboot, and repairs what a power loss has left of it.
//!
//! The file is never synced, so after a power loss any of its pages may be old or torn. Unreadable
//! rows can safely be dropped: their holders ended with the host, and whatever must survive is in
//! the synced database.

use std::collections::BTreeMap;

use rusqlite::{Connection, config::DbConfig};
use tenure_core::wire;

use super::{
    Fault, ask,
    chain::Chain,
    group::StoredGroup,
    record::{COLUMNS, StoredLock},
    schema::begin,
};
use crate::node::file::boot::Boot;

/// Checks the table, and repairs it if needed. Returns the largest fencing token in it.
///
/// # Errors
///
/// If the table is damaged and one of its intact rows was written in this boot, fails without a
/// repair. The store has then been used since the reboot, so a repair could drop the row of a live
/// holder.
pub(in crate::node::file) fn recover(
    connection: &mut Connection,
    boot: &Boot,
) -> Result<u64, Fault> {
    match check(connection, boot) {
        Err(damage) if damage.is_damage() => {
            let mut rows = salvage(connection)?;
            if rows.values().any(|row| row.boot.as_deref() == Some(boot.id())) {
                return Err(damage);
            }
            let groups = salvage_groups(connection, &mut rows)?;
            rebuild(connection, boot, rows, &groups)?;
            check(connection, boot)
        }
        checked => checked,
    }
}

fn check(connection: &mut Connection, boot: &Boot) -> Result<u64, Fault> {
    let transaction = begin(connection, boot)?;
    let finding: String = ask(&transaction, "PRAGMA integrity_check(1)")?;
    if finding != "ok" {
        return Err(Fault::Damaged("its pages do not fit together".into()));
    }
    Chain(&transaction).check()?;
    check_groups(&transaction)?;
    // Delete the queues of earlier boots: their waiters have ended, and their entries may be older
    // than their locks' rows.
    let sql = "DELETE FROM queue WHERE key NOT IN (SELECT key FROM locks WHERE boot = ?1)";
    transaction.execute(sql, [boot.id()])?;
    let largest: Option<i64> = ask(&transaction, "SELECT max(number) FROM locks")?;
    transaction.commit()?;
    Ok(largest.unwrap_or(0).unsigned_abs())
}

/// Checks that every lock that is marked as shared has an intact row in the table `shares`.
fn check_groups(connection: &Connection) -> Result<(), Fault> {
    let mut select = connection.prepare("SELECT key FROM locks WHERE token = ?1")?;
    for key in select.query_map([wire::SHARED.as_bytes()], |row| row.get::<_, Vec<u8>>(0))? {
        StoredGroup::load(connection, &key?)?;
    }
    Ok(())
}

/// Returns the rows with a valid checksum. It reads the table from both ends, each time until
/// SQLite hits damage.
fn salvage(connection: &Connection) -> Result<BTreeMap<Vec<u8>, StoredLock>, Fault> {
    let mut intact = BTreeMap::new();
    for direction in ["ASC", "DESC"] {
        let sql = format!("SELECT {COLUMNS} FROM locks WHERE key > x'' ORDER BY key {direction}");
        let mut read = || -> Result<(), Fault> {
            let mut select = connection.prepare(&sql)?;
            let mut rows = select.query([])?;
            while let Some(row) = rows.next()? {
                intact.extend(StoredLock::read(row).ok().flatten());
            }
            Ok(())
        };
        if let Err(fault) = read()
            && !fault.is_damage()
        {
            return Err(fault);
        }
    }
    Ok(intact)
}

/// Returns the groups of shares of these rows that can still be read. Frees the locks whose groups
/// are damaged.
fn salvage_groups(
    connection: &Connection,
    rows: &mut BTreeMap<Vec<u8>, StoredLock>,
) -> Result<Vec<(Vec<u8>, StoredGroup)>, Fault> {
    let mut intact = Vec::new();
    for (key, row) in rows {
        if row.token.as_deref() != Some(wire::SHARED.as_bytes()) {
            continue;
        }
        match StoredGroup::load(connection, key) {
            Ok(group) => intact.push((key.clone(), group)),
            Err(fault) if fault.is_damage() => row.token = None,
            Err(fault) => return Err(fault),
        }
    }
    Ok(intact)
}

/// Empties the file in place, since other processes may have it open, and writes the rows.
fn rebuild(
    connection: &mut Connection,
    boot: &Boot,
    rows: BTreeMap<Vec<u8>, StoredLock>,
    groups: &[(Vec<u8>, StoredGroup)],
) -> Result<(), Fault> {
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_RESET_DATABASE, true)?;
    let emptied = connection.execute_batch("VACUUM");
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_RESET_DATABASE, false)?;
    emptied?;
    let transaction = begin(connection, boot)?;
    Chain(&transaction).create(rows.into_iter().collect())?;
    for (key, group) in groups {
        StoredGroup::prepare(&transaction)?;
        group.save(&transaction, key)?;
    }
    Ok(transaction.commit()?)
}
