//! Special features of the embedded store: other processes, its file, and the disk.
//!
//! A process that opens and closes a file loses its locks on it. So no test reads the file of its
//! own store except through SQLite.

mod boots;
mod crowd;
mod disk;
mod first_layout;
mod flips;
mod forked;
mod inside;
mod killed;
mod power_loss;
mod rows;
mod seal;
mod shares;
mod stopped;
mod unfit;
mod waiters;

use std::path::{Path, PathBuf};

use rusqlite::Connection;
use tenure::{
    blocking::{Client, Lock, LockGuard},
    error::{AcquireError, NodeError},
};
use tenure_testkit::TempDir;

use crate::program::{self, Program};

/// The programs that these tests start, by name.
pub(crate) const PROGRAMS: &[(&str, fn())] = &[
    ("add in the store", crowd::add),
    ("come and go in the store", killed::come_and_go),
    ("die at a write to the store", first_layout::die_at_a_write),
    ("fork beside the store", forked::parent),
    ("stay inside a transaction", inside::stay_inside),
    ("try once in the store", inside::try_once),
    ("meet a full disk", disk::meet_a_full_disk),
    ("hold in the store", boots::hold),
    ("wait in the store", waiters::wait),
    ("take turns in the store", waiters::take_turns),
];

/// A private store for the test.
struct Store {
    directory: TempDir,
}

impl Store {
    fn new() -> Self {
        Self { directory: TempDir::new() }
    }

    fn file(&self) -> PathBuf {
        self.directory.path().join("locks.db")
    }

    fn lock(&self, key: &str) -> Lock {
        connect(&self.file()).lock(key)
    }

    /// The file's path, for a program.
    fn setting(&self) -> String {
        self.file().display().to_string()
    }

    fn sql(&self) -> Connection {
        Connection::open(self.file()).unwrap()
    }

    /// Starts a program with the path of the store.
    fn start(&self, program: &str, settings: &[(&str, &str)]) -> Program {
        let file = self.setting();
        Program::start(program, &[&[("STORE", &*file)], settings].concat())
    }

    /// The errors that SQLite finds in the file.
    fn is_sound(&self) -> bool {
        let check = |row: &rusqlite::Row<'_>| row.get::<_, String>(0);
        self.sql().query_row("PRAGMA integrity_check", [], check).unwrap() == "ok"
    }
}

fn connect(file: &Path) -> Client {
    Client::connect(&format!("file://{}", file.display())).unwrap()
}

/// The store that a test gave this program.
fn given() -> PathBuf {
    program::setting("STORE").into()
}

/// Why it is unknown whether the lock is free.
fn indeterminate(result: Result<Option<LockGuard>, AcquireError>) -> NodeError {
    match result {
        Err(AcquireError::NoQuorum(mut error)) => error.failed.remove(0),
        other => panic!("not indeterminate: {other:?}"),
    }
}
