//! Many callers of one client at the same moment, whose requests may share scripts.

use std::{
    collections::BTreeSet,
    sync::{
        Barrier,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::Duration,
};

use tenure::OtherLibraries;

use super::{place::Place, subject::patient};

/// Half of the locks are held by another client. All keys are in one slot.
pub(super) fn callers_at_the_same_moment_each_get_their_own_answer(at: &Place) {
    const CALLERS: usize = 12;
    let key = |nth| format!("{{{}}}:{nth}", at.key);
    let other = at.client();
    let hold = |nth| other.lock(key(nth)).acquire().unwrap();
    let held: Vec<_> = (0..CALLERS).step_by(2).map(hold).collect();
    at.all_catch_up(&other.lock(&at.key));
    let client = at.client();
    let start = Barrier::new(CALLERS);
    let call = |nth| {
        let lock = client.lock(key(nth));
        start.wait();
        let once = |_| {
            let guard = lock.try_acquire().unwrap()?;
            let fencing_token = guard.fencing_token();
            guard.release().unwrap();
            Some(fencing_token)
        };
        let fencing_tokens: Vec<_> = (0..8).filter_map(once).collect();
        assert_eq!(fencing_tokens.len(), if nth % 2 == 0 { 0 } else { 8 }, "caller {nth}");
        assert!(fencing_tokens.is_sorted_by(|a, b| a < b), "{fencing_tokens:?}");
    };
    thread::scope(|scope| (0..CALLERS).for_each(|nth| drop(scope.spawn(move || call(nth)))));
    held.into_iter().for_each(|guard| guard.release().unwrap());
}

/// So many callers give up that the patient ones share entries.
pub(super) fn patient_callers_are_served_after_a_crowd_has_given_up(at: &Place) {
    let lock = at.client().lock(&at.key).with_options(patient());
    let guard = lock.acquire().unwrap();
    let hold = || {
        let guard = lock.acquire().unwrap();
        let fencing_token = guard.fencing_token();
        guard.release().unwrap();
        fencing_token
    };
    let give_up = || lock.acquire_within(Duration::from_millis(50)).unwrap_err();
    let fencing_tokens: BTreeSet<_> = thread::scope(|scope| {
        let patient: Vec<_> = (0..6).map(|_| scope.spawn(hold)).collect();
        thread::scope(|crowd| (0..16).for_each(|_| drop(crowd.spawn(give_up))));
        guard.release().unwrap();
        patient.into_iter().map(|caller| caller.join().unwrap()).collect()
    });
    assert_eq!(fencing_tokens.len(), 6);
    at.becomes_free();
}

pub(super) fn a_crowd_takes_turns_whatever_it_knows_of_other_libraries(at: &Place) {
    use OtherLibraries::{Absent, Present, Unknown};
    let client = at.client();
    let is_held = AtomicBool::new(false);
    let take_turns = |others| {
        let lock = client.lock(&at.key).with_options(patient().other_libraries(others));
        for _ in 0..3 {
            let guard = lock.acquire().unwrap();
            assert!(!is_held.swap(true, Ordering::SeqCst), "two callers hold the lock");
            thread::yield_now();
            is_held.store(false, Ordering::SeqCst);
            guard.release().unwrap();
        }
    };
    thread::scope(|scope| {
        for others in [Present, Absent, Unknown, Present] {
            scope.spawn(move || take_turns(others));
        }
    });
    at.becomes_free();
}
