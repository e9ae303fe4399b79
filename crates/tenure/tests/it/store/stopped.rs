//! Processes that SIGSTOP or Ctrl-Z has stopped at a point where they block all others.

use std::{error::Error as _, thread, time::Duration};

use rustix::process::Signal;
use tenure::{LockOptions, LossReason, error::NodeErrorKind};
use tenure_testkit::scale;

use super::{
    Store, indeterminate,
    inside::{AHEAD, Depth},
};
use crate::{LIMIT, ms, secs};

/// Whether the error says that other processes block the store, which ends by itself.
pub(super) fn is_held_up(kind: NodeErrorKind) -> bool {
    matches!(kind, NodeErrorKind::Busy | NodeErrorKind::TimedOut)
}

/// Reproduces: a process is inside its transaction, and keeps the file lock.
#[test]
fn a_delayed_transaction_is_waited_for_and_reported() {
    let store = Store::new();
    let lock = store.lock("k").with_options(LockOptions::new().ttl(secs(4)));
    lock.acquire().unwrap().release().unwrap();
    let mut sql = store.sql();
    let transaction =
        sql.transaction_with_behavior(rusqlite::TransactionBehavior::Immediate).unwrap();
    assert!(indeterminate(lock.try_acquire()).is_retryable());
    transaction.rollback().unwrap();
    lock.acquire_within(secs(5)).unwrap().release().unwrap();
}

/// The result does not depend on the TTL, which also limits the duration of one op, nor on whether
/// the caller had the store open before. The process may have been stopped on purpose, so it gets
/// no signal.
#[test]
fn a_process_stopped_inside_its_transaction_is_named_and_gets_no_signal() {
    for depth in Depth::ALL {
        for (ttl, opened) in
            [(secs(30), true), (secs(30), false), (ms(200), true), (ms(200), false)]
        {
            let case = format!("{depth:?}, {ttl:?}, opened before: {opened}");
            let store = Store::new();
            let before = store.lock("k").acquire().unwrap();
            let fencing_token = before.fencing_token().get();
            before.release().unwrap();
            let other = store.lock("other").with_options(LockOptions::new().ttl(ttl));
            assert!(!opened || other.inspect().unwrap().held.is_none());
            let mut program = store.start_inside(depth);
            program.pause();
            // The process would read this line if it continued.
            program.send("commit");
            // Long enough for more than one op at the shorter TTL. The first may end without a
            // reply.
            let error = indeterminate(other.acquire_within(secs(2)).map(Some));
            assert!(error.is_retryable(), "{case}: {error:?}");
            let source = error.source().unwrap_or_else(|| panic!("{case}: {error:?}"));
            let named = format!("process {} (", program.id());
            assert!(source.to_string().starts_with(&named), "{case}: {source}");
            assert!(program.is_paused(), "{case}");
            program.signal(Signal::CONT);
            assert_eq!(program.receive(), "committed", "{case}");
            other.acquire_within(LIMIT).unwrap().release().unwrap();
            // Its whole commit counts. Its holder's lease has long expired.
            let next = store.lock("k").try_acquire().unwrap().expect("nobody holds it");
            assert!(next.fencing_token().get() > fencing_token + AHEAD, "{case}");
            next.release().unwrap();
            program.send("end");
            program.end_well();
        }
    }
}

#[test]
fn a_process_stopped_inside_another_store_is_not_named() {
    let store = Store::new();
    let elsewhere = Store::new();
    for store in [&store, &elsewhere] {
        store.lock("k").acquire().unwrap().release().unwrap();
    }
    let bystander = elsewhere.start_inside(Depth::Begun);
    bystander.pause();
    let mut sql = store.sql();
    let transaction =
        sql.transaction_with_behavior(rusqlite::TransactionBehavior::Immediate).unwrap();
    let error = indeterminate(
        store.lock("other").with_options(LockOptions::new().ttl(secs(4))).try_acquire(),
    );
    let message = error.source().map(ToString::to_string).unwrap_or_default();
    assert!(is_held_up(error.kind()) && !message.contains("stopped"), "{error:?}");
    transaction.rollback().unwrap();
}

/// Renewals wait for the same file lock.
#[test]
fn a_lease_outlives_a_stop_inside_a_transaction_within_its_validity() {
    let store = Store::new();
    store.lock("k").acquire().unwrap().release().unwrap();
    // Longer than this test takes on any machine.
    let guard =
        store.lock("held").with_options(LockOptions::new().ttl(secs(30))).acquire().unwrap();
    let mut program = store.start_inside(Depth::Begun);
    program.pause();
    indeterminate(store.lock("other").with_options(LockOptions::new().ttl(ms(200))).try_acquire());
    program.send("commit");
    program.signal(Signal::CONT);
    assert_eq!(program.receive(), "committed");
    guard.extend(secs(40)).unwrap();
    assert_eq!(guard.ensure_held().map_err(|loss| loss.reason), Ok(()));
    guard.release().unwrap();
}

#[test]
fn a_stop_inside_a_transaction_longer_than_a_lease_is_a_loss() {
    let store = Store::new();
    store.lock("k").acquire().unwrap().release().unwrap();
    let guard = store.lock("held").with_options(LockOptions::new().ttl(secs(1))).acquire().unwrap();
    let mut program = store.start_inside(Depth::Begun);
    program.pause();
    assert_eq!(guard.lost(), LossReason::Expired);
    assert!(program.is_paused());
    program.send("commit");
    program.signal(Signal::CONT);
    assert_eq!(program.receive(), "committed");
    drop(guard);
}

/// The library's own transactions, at any point.
#[test]
fn a_process_stopped_at_any_moment_delays_others_until_it_continues() {
    let store = Store::new();
    let program = &mut store.start("come and go in the store", &[("TTL_MS", "600000")]);
    let other = store.lock("other").with_options(LockOptions::new().ttl(secs(2)));
    for round in 0..scale(20, 200) {
        super::killed::until_past(program, 0);
        // The test waits for nothing, so that the moment varies.
        thread::sleep(Duration::from_micros((round as u64 * 379) % 3_000));
        program.pause();
        if let Ok(guard) = other.try_acquire() {
            guard.expect("nobody holds it").release().unwrap();
            program.signal(Signal::CONT);
        } else {
            program.signal(Signal::CONT);
            other.acquire_within(LIMIT).unwrap().release().unwrap();
        }
    }
    assert!(store.is_sound());
}
