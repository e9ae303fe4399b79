//! Makes the files of an embedded store from a fixture's SQL.
//!
//! A store's rows name the boot in which they were written, and their times count from that boot.
//! So the rows are moved either to the current boot, or to one that no host has.

use std::{
    fs::{self, DirBuilder, OpenOptions},
    os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _},
    path::{Path, PathBuf},
};

use rusqlite::{Connection, Row, params, types::Value};
use rustix::time::{ClockId, clock_gettime};
use tenure_testkit::{Fixture, TempDir};

/// Restores the store with its side files, and returns its path.
pub(super) fn restore(fixture: &Fixture, directory: &TempDir, is_same_boot: bool) -> PathBuf {
    let (boot, shift_ms) = if is_same_boot {
        let boot = fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap();
        let captured_ms = fixture.fact("/uptime_ms").as_i64().unwrap();
        (boot, clock_gettime(ClockId::Boottime).tv_sec * 1_000 - captured_ms)
    } else {
        ("00000000-0000-4000-8000-000000000000".to_owned(), 0)
    };
    for name in ["locks.db", "locks.db-synced/synced.db"] {
        let dump = format!("store/{name}.sql");
        // The first releases had no synced database.
        if fixture.path(&dump).exists() {
            let database = create(&directory.path().join(name));
            database.execute_batch(&fixture.read(&dump)).unwrap();
            assert_eq!(seal(&database), 0, "this test does not compute the release's checksums");
            move_to_boot(&database, boot.trim(), shift_ms);
            seal(&database);
        }
    }
    directory.path().join("locks.db")
}

/// Creates a private database that leaves its journal behind, as the releases do.
fn create(file: &Path) -> Connection {
    create_private_directory(file.parent().unwrap());
    OpenOptions::new().write(true).create_new(true).mode(0o600).open(file).unwrap();
    let database = Connection::open(file).unwrap();
    database.execute_batch("PRAGMA synchronous=OFF; PRAGMA journal_mode=PERSIST").unwrap();
    database
}

pub(super) fn create_private_directory(path: &Path) {
    DirBuilder::new().recursive(true).mode(0o700).create(path).unwrap();
}

fn move_to_boot(database: &Connection, boot: &str, shift_ms: i64) {
    for table in ["locks", "shares", "numbers"] {
        if has_column(database, table, "boot") {
            let sql = format!("UPDATE {table} SET boot = ?1 WHERE boot NOT NULL");
            database.execute(&sql, [boot]).unwrap();
        }
    }
    for (table, time) in [
        ("locks", "token_ends_ms"),
        ("locks", "number_ends_ms"),
        ("locks", "queue_ends_ms"),
        ("shares", "written_ms"),
    ] {
        if has_column(database, table, time) {
            let sql = format!("UPDATE {table} SET {time} = {time} + ?1 WHERE {time} > 0");
            database.execute(&sql, [shift_ms]).unwrap();
        }
    }
    if has_column(database, "shares", "members") {
        shift_shares(database, shift_ms);
    }
}

/// Moves the end of each share. A group has a line `SCORE MEMBER` for each member of its sorted set.
fn shift_shares(database: &Connection, shift_ms: i64) {
    /// The scores from here on are this plus the end of a share.
    const ENDS: i64 = 20_000_000_000;
    let shift = |line: &str| {
        let (score, member) = line.split_once(' ').unwrap();
        let score: i64 = score.parse().unwrap();
        format!("{} {member}\n", if score >= ENDS { score + shift_ms } else { score })
    };
    let sql = "SELECT key, CAST(members AS TEXT) FROM shares";
    for (key, members) in select(database, sql, |row| <(Value, String)>::try_from(row)) {
        let members = members.lines().map(shift).collect::<String>().into_bytes();
        let sql = "UPDATE shares SET members = ?2 WHERE key = ?1";
        database.execute(sql, params![key, members]).unwrap();
    }
}

/// Each table whose rows are moved, its primary key, and the fields of its checksum. A field may
/// consist of several columns.
const CHECKSUMS: [(&str, &str, &[&str]); 3] = [
    ("locks", "key", &["key", "next", "boot", "token", "number", TIMES]),
    ("shares", "key", &["key", "boot", "written_ms", "members"]),
    ("numbers", "id", &["boot", "floor", "ceiling"]),
];

const TIMES: &str = "token_ends_ms life_ms number_ends_ms queue_ends_ms";

/// Writes the checksum of each row, and returns how many of them have changed.
fn seal(database: &Connection) -> usize {
    let mut changed = 0;
    for (table, id, fields) in CHECKSUMS {
        // Layout 1 has no checksums.
        if !has_column(database, table, "sum") {
            continue;
        }
        let read = |row: &Row<'_>| Ok((row.get::<_, Value>(id)?, checksum(row, fields)));
        for (key, sum) in select(database, &format!("SELECT * FROM {table}"), read) {
            let sql = format!("UPDATE {table} SET sum = ?2 WHERE {id} = ?1 AND sum <> ?2");
            changed += database.execute(&sql, params![key, sum]).unwrap();
        }
    }
    changed
}

/// The CRC-32 over the length and the bytes of each field. The length of NULL has all bits set.
fn checksum(row: &Row<'_>, fields: &[&str]) -> u32 {
    let bytes = |column| match row.get_unwrap(column) {
        Value::Integer(number) => Some(number.to_le_bytes().to_vec()),
        Value::Text(text) => Some(text.into_bytes()),
        Value::Blob(bytes) => Some(bytes),
        Value::Null | Value::Real(_) => None,
    };
    let mut hasher = crc32fast::Hasher::new();
    for columns in fields {
        let field = columns.split(' ').map(bytes).collect::<Option<Vec<_>>>();
        let field = field.map(|columns| columns.concat());
        let length = field.as_ref().map_or(u64::MAX, |field| field.len() as u64);
        hasher.update(&length.to_le_bytes());
        hasher.update(&field.unwrap_or_default());
    }
    hasher.finalize()
}

fn has_column(database: &Connection, table: &str, column: &str) -> bool {
    let sql = "SELECT EXISTS (SELECT * FROM pragma_table_info(?1) WHERE name = ?2)";
    database.query_row(sql, [table, column], |row| row.get(0)).unwrap()
}

pub(super) fn select<T>(
    database: &Connection,
    sql: &str,
    read: impl FnMut(&Row<'_>) -> rusqlite::Result<T>,
) -> Vec<T> {
    let mut statement = database.prepare(sql).unwrap();
    statement.query_map([], read).unwrap().map(Result::unwrap).collect()
}
