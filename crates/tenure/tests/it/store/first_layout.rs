//! Stores of layout 1, written here with the statements of the release that had it.

use std::{
    ffi::{c_int, c_void},
    fs,
    sync::atomic::{AtomicUsize, Ordering},
};

use rusqlite::{Connection, ffi, params};
use rustix::{
    process::{Signal, getpid, kill_process},
    time::{ClockId, clock_gettime},
};
use tenure::{Token, error::NodeErrorKind};
use tenure_testkit::in_another_time;

use super::{
    Store, connect, given, seal,
    unfit::{is_refused, set_mode},
};
use crate::{
    program::{self, Program},
    secs,
};

const TABLES: &str = "\
PRAGMA synchronous=OFF;
PRAGMA journal_mode=PERSIST;
CREATE TABLE IF NOT EXISTS locks (
    key BLOB PRIMARY KEY,
    token BLOB,
    token_ends_ms INTEGER NOT NULL,
    number INTEGER,
    number_ends_ms INTEGER NOT NULL,
    queue_ends_ms INTEGER NOT NULL,
    boot TEXT NOT NULL
) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS queue (
    key BLOB,
    score INTEGER,
    member BLOB,
    PRIMARY KEY (key, score, member)
) WITHOUT ROWID;
PRAGMA user_version = 1";

const HOLDER: &str = "0123456789abcdef0123456789abcdef@old";

/// Far ahead of the clock, so that a larger fencing token can only come from the store.
const FENCING_TOKEN: i64 = 5_000_000_000_000_000;

const HOUR_MS: i64 = 3_600_000;

/// A process of the old release that has the store open.
struct Old(Connection);

impl Old {
    fn create(store: &Store) -> Self {
        fs::write(store.file(), b"").unwrap();
        set_mode(&store.file(), 0o600);
        let sql = store.sql();
        sql.execute_batch(TABLES).unwrap();
        Self(sql)
    }

    /// A store with a held lock and its waiters, and the fencing tokens of free locks.
    fn fill(store: &Store) -> Self {
        let old = Self::create(store);
        old.save("held", Some(HOLDER), &this_boot()).unwrap();
        old.save("free", None, &this_boot()).unwrap();
        old.save("rebooted", Some(HOLDER), "another boot").unwrap();
        old.join("held", 1, "first");
        old.join("held", 2, "second");
        old.join("rebooted", 1, "earlier");
        old
    }

    /// What it does for a grant, a renewal and a release.
    fn save(&self, key: &str, token: Option<&str>, boot: &str) -> rusqlite::Result<usize> {
        let ends = now_ms() + HOUR_MS;
        let token_ends = if token.is_some() { ends } else { 0 };
        let token = token.map(str::as_bytes);
        let row = params![key.as_bytes(), token, token_ends, FENCING_TOKEN, ends, ends, boot];
        self.0.execute("REPLACE INTO locks VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7)", row)
    }

    fn join(&self, key: &str, position: i64, label: &str) {
        let (_, score, member) = queue_row(key, position, label);
        let entry = params![key.as_bytes(), score, member.as_bytes()];
        self.0.execute("REPLACE INTO queue VALUES (?1, ?2, ?3)", entry).unwrap();
    }

    fn sweep(&self, now_ms: i64) -> rusqlite::Result<usize> {
        let sql = "DELETE FROM locks WHERE boot = ?1 AND number_ends_ms < ?2 \
                   AND token_ends_ms < ?2 AND queue_ends_ms < ?2";
        self.0.execute(sql, params![this_boot(), now_ms])
    }
}

/// The key, the score and the member of a waiter. Its channel names its process, and no socket.
fn queue_row(key: &str, position: i64, label: &str) -> (String, i64, String) {
    let member = format!("{position:032x}@{label} tenure:4711.137846.0123456789abcdef 1000");
    (key.to_owned(), 1_700_000_000_000_000 + position, member)
}

fn queue_rows(store: &Store) -> Vec<(String, i64, String)> {
    let sql = store.sql();
    let query = "SELECT CAST(key AS TEXT), score, CAST(member AS TEXT) FROM queue ORDER BY score";
    let mut select = sql.prepare(query).unwrap();
    select.query_map([], |row| row.try_into()).unwrap().map(Result::unwrap).collect()
}

fn this_boot() -> String {
    fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap().trim().to_owned()
}

fn now_ms() -> i64 {
    clock_gettime(ClockId::Boottime).tv_sec * 1_000
}

fn layout(store: &Store) -> i64 {
    store.sql().query_row("PRAGMA user_version", [], |row| row.get(0)).unwrap()
}

/// Expects all that [`Old::fill`] wrote.
fn is_whole(store: &Store) {
    let client = connect(&store.file());
    let held = client.lock("held");
    assert!(held.try_acquire().unwrap().is_none(), "two hold the lock");
    assert_eq!(queue_rows(store), [queue_row("held", 1, "first"), queue_row("held", 2, "second")]);
    let seen = held.inspect().unwrap();
    let left = seen.held.unwrap().ttl_left.get().unwrap();
    assert!(secs(3_000) < left && left <= secs(3_600), "{left:?}");
    assert_eq!(seen.waiting, Some(0), "a waiter without a socket has ended");
    held.release(&HOLDER.parse::<Token>().unwrap()).unwrap();
    for key in ["held", "free", "rebooted"] {
        let guard = client.lock(key).try_acquire().unwrap().expect("nobody holds it");
        assert_eq!(i64::from(guard.fencing_token()), FENCING_TOKEN + 1, "{key}");
        guard.release().unwrap();
    }
    assert!(store.is_sound());
}

#[test]
fn a_store_of_the_first_layout_keeps_its_locks_waiters_and_numbers() {
    let store = Store::new();
    Old::fill(&store);
    is_whole(&store);
    assert_eq!(layout(&store), 2);
}

#[test]
fn a_conversion_that_is_killed_at_any_write_loses_nothing() {
    let mut kills = 0;
    loop {
        let store = Store::new();
        Old::fill(&store);
        let writes = kills.to_string();
        let mut program = store.start("die at a write to the store", &[("WRITES", &writes)]);
        let has_survived = program.receive() == "converted";
        drop(program);
        is_whole(&store);
        if has_survived {
            break;
        }
        kills += 1;
    }
    assert!(kills > 10, "a conversion writes the journal and several pages: {kills}");
}

/// The program: it opens the store, and is killed when SQLite has made so many writes.
pub(super) fn die_at_a_write() {
    static WRITES_LEFT: AtomicUsize = AtomicUsize::new(0);

    type Write = extern "C" fn(c_int, *const c_void, usize, i64) -> isize;

    extern "C" fn write(file: c_int, bytes: *const c_void, length: usize, at: i64) -> isize {
        if WRITES_LEFT.fetch_sub(1, Ordering::Relaxed) == 0 {
            program::print_line("dies");
            kill_process(getpid(), Signal::KILL).unwrap();
        }
        #[expect(unsafe_code, reason = "it stands in for a system call")]
        // SAFETY: SQLite has made these arguments for this call.
        unsafe {
            libc::pwrite64(file, bytes, length, at)
        }
    }

    WRITES_LEFT.store(program::setting("WRITES").parse().unwrap(), Ordering::Relaxed);
    #[expect(unsafe_code, reason = "rusqlite has no interface for SQLite's system calls")]
    // SAFETY: no other thread uses SQLite yet, and `write` has the signature of both calls.
    unsafe {
        let system = ffi::sqlite3_vfs_find(std::ptr::null());
        let write = std::mem::transmute::<Write, unsafe extern "C" fn()>(write);
        for name in [c"pwrite", c"pwrite64"] {
            (*system).xSetSystemCall.unwrap()(system, name.as_ptr(), Some(write));
        }
    }
    connect(&given()).lock("free").inspect().unwrap();
    program::print_line("converted");
}

/// So it gets no lock, and renews none.
#[test]
fn a_process_of_the_first_layout_changes_nothing_after_the_conversion() {
    let store = Store::new();
    let old = Old::fill(&store);
    store.lock("free").inspect().unwrap();
    for key in ["held", "free", "new"] {
        old.save(key, Some(HOLDER), &this_boot()).expect_err("it is refused");
    }
    let refusal = old.sweep(now_ms() + 100 * HOUR_MS).unwrap_err();
    assert!(refusal.to_string().contains("has upgraded the store"), "{refusal}");
    is_whole(&store);
}

#[test]
fn converted_rows_are_removed_when_they_expire() {
    let store = Store::new();
    Old::fill(&store);
    store.lock("held").inspect().unwrap();
    let sql = store.sql();
    let free = b"free";
    let end = "UPDATE locks SET number_ends_ms = 1, queue_ends_ms = 0 WHERE key = ?1";
    assert_eq!(sql.execute(end, [free]).unwrap(), 1);
    seal::row(&sql, free);
    store.lock("other").acquire().unwrap().release().unwrap();
    let is_there = "SELECT EXISTS (SELECT * FROM locks WHERE key = ?1)";
    assert!(!sql.query_row(is_there, [free], |row| row.get::<_, bool>(0)).unwrap());
}

#[test]
fn expired_rows_and_keys_that_are_reserved_now_are_left_out() {
    let store = Store::new();
    let old = Old::fill(&store);
    old.save("tenure:marker", None, "another boot").unwrap();
    let expired = "INSERT INTO locks VALUES (CAST('expired' AS BLOB), NULL, 0, 7, 1, 0, ?1)";
    old.0.execute(expired, [this_boot()]).unwrap();
    is_whole(&store);
    let count = "SELECT count(*) FROM locks WHERE key <> x''";
    assert_eq!(store.sql().query_row(count, [], |row| row.get::<_, i64>(0)).unwrap(), 3);
}

/// The old release accepted a file that others may read.
#[test]
fn a_readable_store_of_the_first_layout_is_whole_after_the_cure() {
    let store = Store::new();
    Old::fill(&store);
    let files = [store.file(), store.file().with_extension("db-journal")];
    files.iter().for_each(|file| set_mode(file, 0o644));
    for file in &files {
        let cure = format!("`chmod 600 {}`", file.display());
        is_refused(&store.lock("held"), NodeErrorKind::UnfitStore, &[&cure]);
        set_mode(file, 0o600);
    }
    is_whole(&store);
}

#[test]
fn another_database_with_tables_of_these_names_is_left_alone() {
    let store = Store::new();
    let old = Old::create(&store);
    old.0.execute_batch("ALTER TABLE queue ADD COLUMN priority").unwrap();
    is_refused(&store.lock("k"), NodeErrorKind::UnfitStore, &["database of another program"]);
    assert_eq!(layout(&store), 1);
}

/// By the host's clock, a lease that was written on such a clock has ended too early.
#[test]
fn a_clock_behind_the_host_converts_a_store_only_while_no_lock_is_held() {
    let store = Store::new();
    let old = Old::create(&store);
    let try_once = || {
        let settings = [("STORE", &*store.setting())];
        Program::start_in(in_another_time(-5), "try once in the store", &settings).receive()
    };
    old.save("k", Some(HOLDER), &this_boot()).unwrap();
    assert_eq!(try_once(), "UnfitStore");
    old.save("k", None, &this_boot()).expect("the old process goes on");
    assert_eq!(try_once(), "granted: true");
}
