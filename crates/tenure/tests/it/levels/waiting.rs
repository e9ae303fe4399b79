//! Waiters at servers that notify them over a second connection, or not at all.

use std::{sync::Mutex, thread};

use tenure::Level;
use tenure_testkit::{ServerKind, eventually, unique_key};

use super::{Restriction, connect};
use crate::LIMIT;

/// The number of simultaneous waiters.
const WAITERS: usize = 6;

/// At level C, their order is not defined.
#[test]
fn all_waiters_are_served_and_in_their_order_where_they_are_notified() {
    // One after the other: fifty clients that start at once can delay each other past their turns.
    Restriction::ALL.into_iter().for_each(serve);
}

fn serve(restriction: Restriction) {
    let url = restriction.shared(ServerKind::Redis70).url();
    let key = unique_key("waiters");
    let lock = connect(&url).lock(&key);
    let guard = lock.acquire_within(LIMIT).unwrap();
    let served = Mutex::new(Vec::new());
    thread::scope(|scope| {
        for index in 0..WAITERS {
            let client = connect(&url);
            let served = &served;
            let key = &key;
            scope.spawn(move || {
                let guard = client.lock(key).acquire_within(LIMIT).unwrap();
                served.lock().unwrap().push(index);
                guard.release().unwrap();
            });
            if restriction.level() < Level::C {
                eventually(LIMIT, "it has its place", || {
                    lock.inspect().unwrap().waiting == Some(index as u64 + 1)
                });
            }
        }
        guard.release().unwrap();
    });
    let mut served = served.into_inner().unwrap();
    if restriction.level() == Level::C {
        served.sort_unstable();
    }
    assert_eq!(served, (0..WAITERS).collect::<Vec<_>>(), "{restriction:?}");
}
