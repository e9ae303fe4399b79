//! Stores the shares (readers or permits) of one lock as one row of the table `shares`.
//!
//! The table is created when a lock is first shared. A store may have rows whose group has ended:
//! cb1315d knew no shares, and left them behind when it freed a lock. So a row is valid only while
//! the lock's value is `wire::SHARED`. In that state, a missing row means damage.

use rusqlite::{Connection, OptionalExtension as _, params};

use super::{Fault, Members, chain::damaged, sum};

/// The shares of one lock, as stored.
#[derive(Debug)]
pub(super) struct StoredGroup {
    /// The boot whose clock the times refer to. It may differ from that of the lock's row, since
    /// after a reboot cb1315d converted only the lock's row.
    pub(super) boot: String,
    /// When this row was written, in milliseconds. That shows how long each share had left.
    pub(super) written_ms: i64,
    pub(super) members: Members,
}

impl StoredGroup {
    /// Creates the table unless it exists.
    pub(super) fn prepare(connection: &Connection) -> Result<(), Fault> {
        Ok(connection.execute_batch(TABLE)?)
    }

    /// Reads the shares of a lock whose value is `wire::SHARED`. A missing row is reported as
    /// damage.
    pub(super) fn load(connection: &Connection, key: &[u8]) -> Result<Self, Fault> {
        let sql = "SELECT boot, written_ms, members, sum FROM shares WHERE key = ?1";
        let read = |row: &rusqlite::Row<'_>| <(String, i64, Vec<u8>, i64)>::try_from(row);
        let found = connection.query_row(sql, [key], read).optional()?;
        let (boot, written_ms, bytes, sum) = found.ok_or_else(|| damaged(key))?;
        if sum != group_sum(key, &boot, written_ms, &bytes) {
            return Err(damaged(key));
        }
        let members = decode(&bytes).ok_or_else(|| damaged(key))?;
        Ok(Self { boot, written_ms, members })
    }

    pub(super) fn save(&self, connection: &Connection, key: &[u8]) -> Result<(), Fault> {
        let Self { boot, written_ms, members } = self;
        let bytes = encode(members);
        let sum = group_sum(key, boot, *written_ms, &bytes);
        let sql = "REPLACE INTO shares VALUES (?1, ?2, ?3, ?4, ?5)";
        connection.execute(sql, params![key, boot, written_ms, bytes, sum])?;
        Ok(())
    }

    pub(super) fn remove(connection: &Connection, key: &[u8]) -> Result<(), Fault> {
        connection.execute("DELETE FROM shares WHERE key = ?1", [key])?;
        Ok(())
    }
}

/// One line for each member: its score, a space, and the member, which is printable.
fn encode(members: &Members) -> Vec<u8> {
    let mut bytes = Vec::new();
    for (score, member) in members {
        bytes.extend_from_slice(score.to_string().as_bytes());
        bytes.push(b' ');
        bytes.extend_from_slice(member);
        bytes.push(b'\n');
    }
    bytes
}

fn decode(bytes: &[u8]) -> Option<Members> {
    let member = |line: &str| {
        let (score, member) = line.split_once(' ')?;
        Some((score.parse().ok()?, member.as_bytes().to_vec()))
    };
    std::str::from_utf8(bytes).ok()?.lines().map(member).collect()
}

fn group_sum(key: &[u8], boot: &str, written_ms: i64, members: &[u8]) -> i64 {
    sum([Some(key), Some(boot.as_bytes()), Some(&written_ms.to_le_bytes()), Some(members)])
}

/// Creates the table of shares, with a trigger that deletes a row together with its lock's row.
const TABLE: &str = "\
CREATE TABLE IF NOT EXISTS shares (
    key BLOB PRIMARY KEY,
    boot TEXT NOT NULL,
    written_ms INTEGER NOT NULL,
    members BLOB NOT NULL,
    sum INTEGER NOT NULL
);
CREATE TRIGGER IF NOT EXISTS sweep_shares AFTER DELETE ON locks
BEGIN DELETE FROM shares WHERE key = OLD.key; END";
