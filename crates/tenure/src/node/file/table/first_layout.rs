//! Converts a store of layout 1, which had no checksums and no links between its rows.
//!
//! A process of the older tenure may still have the file open, and it checks the layout only once.
//! Its writes have too few columns for the new tables, so SQLite refuses them. It can then neither
//! acquire nor renew, and its lease ends by its own clock before the converted row expires.
//!
//! The conversion is one transaction. A trigger stops the old process from sweeping rows.

use rusqlite::{Transaction, params};
use tenure_core::{Retention, wire};

use super::{Fault, ask, chain::Chain, entry_sum, record::StoredLock, signed};
use crate::node::file::boot::Boot;

/// Whether the file has exactly the tables of layout 1, which did not set an application id.
pub(super) fn is_in(transaction: &Transaction<'_>) -> rusqlite::Result<bool> {
    let columns = |table| {
        let sql = format!("SELECT group_concat(name, ' ') FROM pragma_table_info('{table}')");
        ask::<Option<String>>(transaction, &sql).map(Option::unwrap_or_default)
    };
    Ok(columns("locks")? == "key token token_ends_ms number number_ends_ms queue_ends_ms boot"
        && columns("queue")? == "key score member")
}

/// Replaces the tables by those that `tables` creates, with the same locks, waiters and fencing
/// tokens.
pub(super) fn convert(
    transaction: &Transaction<'_>,
    boot: &Boot,
    tables: &str,
) -> Result<(), Fault> {
    check_clock(transaction, boot)?;
    transaction.execute_batch(
        "ALTER TABLE locks RENAME TO old_locks; ALTER TABLE queue RENAME TO old_queue",
    )?;
    transaction.execute_batch(tables)?;
    Chain(transaction).create(locks(transaction, boot)?)?;
    copy_queues(transaction)?;
    transaction.execute_batch("DROP TABLE old_locks; DROP TABLE old_queue")?;
    transaction.execute_batch(KEEP_CHAIN)?;
    Ok(())
}

/// Refuses the conversion if a lock is held and this process's clock is behind the host's, as in a
/// time namespace. Layout 1 stores times on the writer's clock, and the new layout uses the host's.
/// So a valid lease could seem expired after the conversion. Its end cannot be moved either, since
/// the holder would mistake the later end for a renewal.
fn check_clock(transaction: &Transaction<'_>, boot: &Boot) -> Result<(), Fault> {
    let Some(own_ms) = boot.own_time_if_behind() else { return Ok(()) };
    let sql = "SELECT EXISTS (SELECT * FROM locks WHERE boot = ?1 AND token_ends_ms >= ?2)";
    if transaction.query_row(sql, params![boot.id(), signed(own_ms)], |row| row.get(0))? {
        return Err(Fault::Unusable(
            "an earlier version of tenure holds a lock in it, and in this time namespace the \
             store can be upgraded only while no lock is held; try again when its locks have ended"
                .into(),
        ));
    }
    Ok(())
}

/// The rows that have not expired, in the order of their keys.
fn locks(transaction: &Transaction<'_>, boot: &Boot) -> Result<Vec<(Vec<u8>, StoredLock)>, Fault> {
    let now = signed(boot.time().ttl_ms);
    let full_life = now + signed(Retention::DAY.as_millis());
    let read = |row: &rusqlite::Row<'_>| {
        let mut lock = StoredLock {
            boot: Some(boot.id().to_owned()),
            fencing_token: row.get("number")?,
            fencing_token_ends: full_life,
            ..StoredLock::default()
        };
        // In layout 1, leases and queues ended with their boot. So copy them only from rows of the
        // current boot.
        if row.get::<_, String>("boot")? == boot.id() {
            lock.token = row.get("token")?;
            lock.token_ends = row.get("token_ends_ms")?;
            lock.life = lock.token_ends.saturating_sub(now).max(0);
            lock.fencing_token_ends = full_life.max(row.get("number_ends_ms")?);
            lock.queue_ends = row.get("queue_ends_ms")?;
        }
        Ok((row.get("key")?, lock))
    };
    // Skip expired rows. There may be millions, since the commands of that version of tenure never
    // removed them.
    let mut select = transaction.prepare(
        "SELECT * FROM old_locks \
         WHERE boot <> ?1 OR max(token_ends_ms, number_ends_ms, queue_ends_ms) >= ?2 ORDER BY key",
    )?;
    let earliest_now = boot.own_time_if_behind().map_or(now, signed);
    let locks = select.query_map(params![boot.id(), earliest_now], read)?;
    let mut locks: Vec<(Vec<u8>, _)> = locks.collect::<Result<_, _>>()?;
    // Drop keys that tenure has reserved since layout 1, because nobody can ask for those locks any
    // more.
    locks.retain(|(key, _)| wire::row_key(key).is_ok());
    Ok(locks)
}

/// Copies the entries of the queues that still exist. Layout 1 never deleted those of other boots.
fn copy_queues(transaction: &Transaction<'_>) -> Result<(), Fault> {
    let mut select = transaction.prepare(
        "SELECT key, score, member FROM old_queue JOIN locks USING (key) WHERE queue_ends_ms > 0",
    )?;
    let mut insert = transaction.prepare("INSERT INTO queue VALUES (?1, ?2, ?3, ?4)")?;
    let mut entries = select.query([])?;
    while let Some(entry) = entries.next()? {
        let key: Vec<u8> = entry.get("key")?;
        let score = entry.get("score")?;
        let member: Vec<u8> = entry.get("member")?;
        insert.execute(params![key, score, member, entry_sum(&key, score, &member)])?;
    }
    Ok(())
}

/// A trigger that stops a process of layout 1 from deleting expired rows, the only write that it
/// could still make. It would not update the preceding row's `next` link, and the broken link would
/// look like damage.
const KEEP_CHAIN: &str = "\
CREATE TRIGGER keep_chain BEFORE DELETE ON locks
WHEN OLD.key = (SELECT next FROM locks WHERE key < OLD.key ORDER BY key DESC LIMIT 1)
BEGIN SELECT RAISE(ABORT, 'a later version of tenure has upgraded the store'); END";
