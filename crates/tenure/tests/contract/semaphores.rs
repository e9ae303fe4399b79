//! Semaphores: permits, slots and limits.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Mutex,
    thread,
};

use tenure::{
    FencingToken, Token,
    error::{ExtendError, ReleaseError},
};
use tenure_testkit::eventually;

use super::{
    place::Place,
    subject::{Guard, Lock, patient},
};
use crate::{LIMIT, LONG, secs};

fn take(lock: &Lock) -> Guard {
    lock.try_acquire().unwrap().expect("it fits")
}

fn is_refused(lock: &Lock) -> bool {
    lock.try_acquire().unwrap().is_none()
}

pub(super) fn permits_are_counted_and_take_the_lowest_free_slots(at: &Place) {
    let gpus = at.client().semaphore(&at.key, 3);
    if at.refuses_shares(&gpus.permit()) {
        return;
    }
    assert_eq!(gpus.available().unwrap(), 3);
    let held = [(); 3].map(|()| take(&gpus.permit()));
    assert_eq!(held.each_ref().map(|guard| guard.lease().slot()), [Some(0), Some(1), Some(2)]);
    assert_eq!(gpus.available().unwrap(), 0);
    assert!(is_refused(&gpus.permit()));
    let raised = at.client().semaphore(&at.key, 5);
    assert_eq!(raised.available().unwrap(), 0, "the holders' lower limit applies");
    let [first, second, third] = held;
    third.release().unwrap();
    assert!(is_refused(&gpus.permits(2)));
    assert!(is_refused(&gpus.exclusive()));
    assert_eq!(gpus.available().unwrap(), 1, "a refused request has kept a permit");

    let pair = at.acquire_after(&gpus.permits(2), || {
        if at.has_queue(&gpus.exclusive()) {
            assert!(is_refused(&gpus.permit()), "it passed a waiter");
        }
        first.release().unwrap();
    });
    assert_eq!(pair.lease().slots(), [0, 2]);

    // Each release admits one of two waiters.
    let permit = gpus.permit();
    thread::scope(|scope| {
        let wait = || permit.acquire_within(LIMIT).unwrap();
        let mut waiters: Vec<_> = (0..2).map(|_| at.enqueue(scope, &permit, wait)).collect();
        second.release().unwrap();
        eventually(LIMIT, "one enters", || waiters.iter().any(|waiter| waiter.is_finished()));
        if waiters[1].is_finished() {
            waiters.reverse();
        }
        let admitted = waiters.remove(0).join().unwrap();
        assert_eq!(admitted.lease().slots(), [1]);
        assert!(!waiters[0].is_finished(), "one release has admitted two");
        admitted.release().unwrap();
        waiters.remove(0).join().unwrap().release().unwrap();
    });
    pair.release().unwrap();
    assert_eq!(gpus.available().unwrap(), 3);
    let alone = take(&gpus.exclusive());
    assert_eq!(alone.lease().slot(), None);
    assert_eq!(gpus.available().unwrap(), 0);
    alone.release().unwrap();
}

pub(super) fn a_share_that_is_dropped_frees_only_its_own_permit(at: &Place) {
    let gpus = at.client().semaphore(&at.key, 2).with_options(patient().ttl(secs(60)));
    if at.refuses_shares(&gpus.permit()) {
        return;
    }
    let stays = take(&gpus.permit());
    drop(take(&gpus.permit()));
    eventually(LIMIT, "the dropped share is free", || gpus.available().unwrap() == 1);
    let next = take(&gpus.permit());
    assert_eq!(next.lease().slots(), [1]);

    stays.extend(LONG).unwrap();
    let holders = gpus.exclusive().inspect().unwrap().shares.unwrap().holders;
    assert!(holders[0].ttl_left <= secs(60) && holders[1].ttl_left > LONG / 2, "{holders:?}");
    stays.release().unwrap();
    next.release().unwrap();
}

pub(super) fn a_share_is_resumed_and_released_only_by_its_token(at: &Place) {
    // The longest label: with the share's terms, it does not fit into a token uncut.
    let options = patient().label("é".repeat(32));
    let gpus = at.client().semaphore(&at.key, 3).with_options(options);
    if at.refuses_shares(&gpus.permit()) {
        return;
    }
    // A proxy may close the first connection at `HELLO`. An attempt on it would leave a tombstone.
    assert_eq!(gpus.available().unwrap(), 3);
    take(&gpus.permit()).release().unwrap();
    if let Some(server) = at.server() {
        let beside = |suffix| format!("{{{}}}:tenure.{suffix}", at.key);
        let keys = [at.key.clone(), beside("shares"), beside("queue"), beside("fence")];
        assert_eq!(keys.map(|key| server.cmd(&["EXISTS", &key]).int()), [0, 0, 0, 1]);
    }

    let stays = take(&gpus.permit());
    let pair = take(&gpus.permits(2));
    let fencing_token = pair.fencing_token();
    let token: Token = pair.detach().as_str().parse().unwrap();
    let other = at.client().lock(&at.key);
    let unknown: Token = format!("{}@%p2/3", "1".repeat(32)).parse().unwrap();
    let refused = other.release(&unknown);
    assert!(matches!(refused, Err(ReleaseError::NotHeld(_))), "{refused:?}");
    assert!(other.resume(unknown).unwrap().is_none());
    assert_eq!(gpus.available().unwrap(), 0);

    let resumed = other.resume(token).unwrap().expect("the token holds a share");
    assert_eq!(resumed.lease().slots(), [1, 2]);
    assert!(resumed.fencing_token() > fencing_token);
    let token = resumed.detach();
    other.release(&token).unwrap();
    let again = other.release(&token);
    assert!(matches!(again, Err(ReleaseError::AlreadyReleased { .. })), "{again:?}");
    assert!(other.resume(token).unwrap().is_none());
    assert_eq!(gpus.available().unwrap(), 2);

    // The shares of a group that was ended by force do not come back with the next group.
    assert!(other.force_release().unwrap().is_some());
    let all = take(&gpus.permits(3));
    let lost = stays.extend(secs(20));
    assert!(matches!(lost, Err(ExtendError::NotHeld(_))), "{lost:?}");
    all.release().unwrap();
}

pub(super) fn the_smallest_limit_among_the_holders_is_reached_and_never_exceeded(at: &Place) {
    let clients = [at.client(), at.client()];
    let of = |limit: u32| clients[limit as usize % 2].semaphore(&at.key, limit);
    if at.refuses_shares(&of(3).permit()) {
        return;
    }
    let old = take(&of(1).permit());
    assert!(is_refused(&of(3).permit()), "the holder's limit applies");
    old.release().unwrap();
    let [first, second, third] = [(); 3].map(|()| take(&of(3).permit()));
    assert_eq!(of(2).available().unwrap(), 0);
    first.release().unwrap();
    assert!(is_refused(&of(2).permit()), "its own limit applies");
    let lowered = at.acquire_after(&of(2).permit(), || second.release().unwrap());
    lowered.release().unwrap();
    third.release().unwrap();
    let most = take(&of(u32::MAX).permits(100));
    assert_eq!(of(u32::MAX).available().unwrap(), u32::MAX - 100);
    most.release().unwrap();

    let crowd = |limits: &[u32]| limits.iter().map(|limit| of(*limit).permit()).collect::<Vec<_>>();
    assert_eq!(most_holders(&crowd(&[1; 3]), 1), 1);
    assert_eq!(most_holders(&crowd(&[3; 5]), 3), 3);
    assert!(most_holders(&crowd(&[2, 3, 2, 3, 3]), 2) <= 3);
}

/// What the holders of a semaphore have seen.
#[derive(Default)]
struct Seen {
    slots_in_use: BTreeSet<u32>,
    last_fencing_tokens: BTreeMap<u32, FencingToken>,
    most_holders: usize,
}

/// Lets a thread for each lock hold it twice. Nobody leaves before `awaited` have held it together.
fn most_holders(locks: &[Lock], awaited: usize) -> usize {
    let seen = Mutex::new(Seen::default());
    let hold = |lock: &Lock| {
        let guard = lock.acquire_within(LIMIT).unwrap();
        let slot = guard.lease().slot().unwrap();
        {
            let mut seen = seen.lock().unwrap();
            assert!(seen.slots_in_use.insert(slot), "two hold slot {slot}");
            let last = seen.last_fencing_tokens.insert(slot, guard.fencing_token());
            assert!(last < Some(guard.fencing_token()), "the number of slot {slot} has not grown");
            seen.most_holders = seen.most_holders.max(seen.slots_in_use.len());
        }
        eventually(LIMIT, "enough hold it", || seen.lock().unwrap().most_holders >= awaited);
        // The slot stays in use over a request, so that a holder too many has time to show up.
        assert!(lock.inspect().unwrap().shares.is_some());
        seen.lock().unwrap().slots_in_use.remove(&slot);
        guard.release().unwrap();
    };
    thread::scope(|scope| {
        for lock in locks {
            scope.spawn(move || (0..2).for_each(|_| hold(lock)));
        }
    });
    seen.into_inner().unwrap().most_holders
}
