//! An overloaded lock finishes about as much work as a polling lock, and starves no group.

use std::{cell::RefCell, rc::Rc, time::Duration};

use tenure_world::{World, now, sleep};

use super::{
    group::{Group, LARGE, Limit, SMALL, Tally, Wants, assert_fair, finished},
    market::Market,
};
use crate::{LONG, ms, secs};

/// By then each caller has reached its first deadline.
const ONSET: Duration = secs(1);

const SPAN: Duration = secs(3);

const LIMIT_ON_WORK: Limit = Limit::OnWaitAndWork(ms(500));

/// What each group achieves after the onset.
fn steady(groups: &[Group], polls: bool) -> Vec<Tally> {
    let world = World::new();
    let server = world.server();
    let mut market = Market::at(&world, &server.url());
    for group in groups {
        if polls {
            market.add_polling(&server, *group);
        } else {
            market.add(*group);
        }
    }
    world.advance(ONSET);
    market.measure(SPAN)
}

#[track_caller]
fn keeps_up_with_polling(groups: &[Group], percent: u32) {
    let ours = steady(groups, false);
    let polling = steady(groups, true);
    let both = format!("{ours:?}, and with polling {polling:?}");
    let calls: u32 = polling.iter().map(|tally| tally.calls).sum();
    assert!(finished(&polling) >= 50 && calls >= 2 * finished(&polling), "no overload: {both}");
    assert!(100 * finished(&ours) >= percent * finished(&polling), "too little work: {both}");
    assert!(ours.iter().all(|tally| tally.errors == 0), "{both}");
    assert_fair(&ours);
}

#[test]
fn small_clients_get_their_share_beside_large_ones() {
    keeps_up_with_polling(&[LARGE, SMALL], 90);
}

#[test]
fn single_callers_across_a_network_keep_the_lock_busy() {
    let limit = Limit::OnWait(ms(300));
    let far =
        Group { clients: 40, callers_each: 1, limit, work: ms(5), round_trip: ms(20), ..LARGE };
    // The default. A head start beyond the TTL outdates an entry, whose grant must then be confirmed.
    keeps_up_with_polling(&[Group { ttl: secs(10), ..far }], 90);
}

#[test]
fn holders_finish_although_their_limit_covers_the_work() {
    keeps_up_with_polling(&[LARGE, SMALL].map(|it| Group { limit: LIMIT_ON_WORK, ..it }), 90);
}

/// Nearly every call is granted in the order of arrival, so only the holders show the overload.
#[test]
fn single_callers_finish_although_their_limit_covers_the_work() {
    let single = Group { clients: 30, callers_each: 1, work: ms(50), ..LARGE };
    keeps_up_with_polling(&[Group { limit: LIMIT_ON_WORK, ..single }], 90);
}

#[test]
fn sets_get_their_share_beside_plain_locks() {
    keeps_up_with_polling(&[LARGE, Group { wants: Wants::Set, ..SMALL }], 90);
}

#[test]
fn sets_finish_although_their_limit_covers_the_work() {
    keeps_up_with_polling(&[Group { wants: Wants::Set, limit: LIMIT_ON_WORK, ..LARGE }], 90);
}

/// Such a client learns from its first miss that its callers have a limit.
#[test]
fn clients_with_one_call_at_a_time_reveal_their_invisible_limits() {
    let single = Group { clients: 60, callers_each: 1, period: secs(1), ..LARGE };
    let ours = steady(&[Group { limit: LIMIT_ON_WORK, ..single }], false);
    assert!(finished(&ours) >= 75, "less than three quarters of the lock's time: {ours:?}");
}

#[test]
fn sets_do_not_keep_their_first_key_idle() {
    let orders = Group {
        callers_each: 8,
        limit: Limit::OnWait(ms(300)),
        work: ms(40),
        period: ms(400),
        ..LARGE
    };
    let world = World::new();
    let mut market = Market::at(&world, &world.server().url());
    market.add(orders);
    market.add(Group { wants: Wants::Second, ..orders });
    market.add(Group { wants: Wants::Both, callers_each: 4, ..orders });
    world.advance(ONSET);

    let tallies = market.measure(secs(8));

    let [first, second, both] = [0, 1, 2].map(|index| tallies[index].finished);
    assert!(both > 0 && 100 * (first + both) >= 70 * (second + both), "{tallies:?}");
}

#[test]
fn far_readers_all_enter_a_lock_without_a_writer() {
    let world = World::new();
    let mut market = Market::at(&world, &world.server().url());
    let limit = Limit::OnWait(secs(1));
    let far = Group {
        clients: 1,
        callers_each: 200,
        round_trip: ms(200),
        period: secs(1),
        limit,
        ..LARGE
    };
    market.add(Group { wants: Wants::Read, ..far });

    let readers = market.measure(secs(4))[0];

    assert!(readers.finished > 500 && readers.missed == 0, "{readers:?}");
}

/// The polling lock has no readers, so it serves them one by one.
#[test]
fn readers_and_writers_both_get_their_share() {
    keeps_up_with_polling(&[LARGE, Group { wants: Wants::Read, ..SMALL }], 90);
}

#[test]
fn readers_that_have_timed_out_before_enter_ahead_of_a_later_writer() {
    const READERS: u32 = 100;
    let world = World::new();
    let server = world.server();
    let writers = world.client("writers", &server.url());
    let guard = world.finish(writers.lock("k").ttl(LONG).acquire()).unwrap();
    let readers = world.client("readers", &server.url());
    let entered = Rc::new(RefCell::new(Vec::new()));
    for nth in 0..READERS {
        let lock = readers.rw_lock("k").read();
        let entered = Rc::clone(&entered);
        readers.start(async move {
            sleep(secs(1) * nth / READERS).await;
            loop {
                let began = now();
                if let Ok(_guard) = lock.acquire_within(secs(1)).await {
                    entered.borrow_mut().push(began);
                    return sleep(ms(50)).await;
                }
            }
        });
    }
    world.advance(ms(2_505));
    let writer_came = world.now();
    let lock = writers.lock("k");
    let next_writer = writers.start(async move { lock.acquire().await });
    // Meanwhile a tenth of the readers time out, and ask again behind the writer.
    world.advance(ms(100));

    world.finish(guard.release()).unwrap();

    let _guard = world.finish(next_writer).unwrap();
    let ahead = entered.borrow().iter().filter(|began| **began < writer_came).count();
    assert!(ahead >= 85, "{ahead} of 90 readers have entered");
}
