//! A program that stays inside its transaction for as long as its test wants.

use rusqlite::{Connection, params};
use tenure::{FencingToken, error::AcquireError};

use super::{Store, connect, given, seal};
use crate::program::{self, Program};

/// The progress of the transaction.
#[derive(Clone, Copy, Debug)]
pub(super) enum Depth {
    /// It has begun, and readers may still read.
    Begun,
    /// Half of it is in the file, and the previous bytes are in the journal. Nobody may read.
    HalfWritten,
}

impl Depth {
    pub(super) const ALL: [Self; 2] = [Self::Begun, Self::HalfWritten];
}

impl Store {
    /// Starts the program, and waits until it is inside the transaction.
    pub(super) fn start_inside(&self, depth: Depth) -> Program {
        let mut program =
            self.start("stay inside a transaction", &[("DEPTH", &format!("{depth:?}"))]);
        assert_eq!(program.receive(), "inside");
        program
    }
}

/// The program: it commits at the first request, and ends at the second.
///
/// Its changes would be visible: a much larger fencing token and another token at the key `k`, and
/// additional rows.
pub(super) fn stay_inside() {
    let mut sql = Connection::open(given()).unwrap();
    sql.execute_batch("PRAGMA synchronous=OFF; PRAGMA journal_mode=PERSIST; PRAGMA cache_size=1")
        .unwrap();
    let transaction =
        sql.transaction_with_behavior(rusqlite::TransactionBehavior::Immediate).unwrap();
    let change =
        "UPDATE locks SET token = x'00', number = number + 1000000000000 WHERE key = x'6b'";
    assert_eq!(transaction.execute(change, []).unwrap(), 1, "the row of k is there");
    seal::row(&transaction, b"k");
    if program::setting("DEPTH") == format!("{:?}", Depth::HalfWritten) {
        // More than its cache of one page can hold.
        for row in 0..100_u32 {
            let key = [MARK.as_bytes(), &row.to_be_bytes()].concat();
            let row = params![key, vec![0_u8; 2_000]];
            let insert = "INSERT INTO locks VALUES (?1, NULL, NULL, ?2, 0, 0, 1, 0, 0, 0)";
            transaction.execute(insert, row).unwrap();
        }
    }
    program::print_line("inside");
    if program::read_command() == "commit" {
        transaction.commit().unwrap();
        program::print_line("committed");
        program::read_command();
    }
}

/// How much larger the program's fencing token is than all others.
pub(super) const AHEAD: u64 = 1_000_000_000_000;

/// The prefix of the keys of its rows.
pub(super) const MARK: &str = "written by halves";

/// Takes a fencing token from a store in which the program's change must not be visible.
pub(super) fn fencing_token_after(store: &Store, before: FencingToken) -> FencingToken {
    let guard = store.lock("k").try_acquire().unwrap().expect("nobody holds it");
    let fencing_token = guard.fencing_token();
    assert!(fencing_token > before, "{fencing_token} after {before}");
    assert!(fencing_token.get() < before.get() + AHEAD, "{fencing_token} is the number of a half");
    guard.release().unwrap();
    fencing_token
}

/// A program that tries to take a lock, and prints the result.
pub(super) fn try_once() {
    program::print_line(&match connect(&given()).lock("k").try_acquire() {
        Ok(guard) => format!("granted: {}", guard.is_some()),
        Err(AcquireError::NoQuorum(error)) => format!("{:?}", error.failed[0].kind()),
        Err(error) => panic!("{error}"),
    });
    program::read_command();
}

/// Reproduces: a second client of a process opens and closes the file. By the rules of POSIX, that
/// drops the file lock of the first client's transaction.
#[test]
fn a_client_that_opens_the_store_leaves_the_transactions_of_its_process_alone() {
    let store = Store::new();
    store.lock("k").acquire().unwrap().release().unwrap();
    let mut sql = store.sql();
    let transaction =
        sql.transaction_with_behavior(rusqlite::TransactionBehavior::Immediate).unwrap();
    let kind = super::indeterminate(store.lock("other").try_acquire()).kind();
    assert!(super::stopped::is_held_up(kind), "{kind:?}");
    let mut other = store.start("try once in the store", &[]);
    let received = other.receive();
    assert!(["Busy", "TimedOut"].contains(&&*received), "came into a transaction: {received}");
    transaction.rollback().unwrap();
}
