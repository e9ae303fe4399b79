//! Overload meets faults and other features.

use std::{cell::RefCell, collections::BTreeSet, rc::Rc};

use tenure::{
    Lock,
    job::{Once, Period},
};
use tenure_world::{Client, Setup, Task, World, sleep};

use super::{
    group::{Group, LARGE, Limit, PATIENT, SMALL, TTL, assert_fair, finished},
    market::Market,
};
use crate::{ms, secs, waiting::line::GRANT_TTL};

/// The arrival order would finish none of these calls.
const LIMIT: Limit = Limit::OnWaitAndWork(ms(500));
const BUSY: Group = Group { callers_each: 15, limit: LIMIT, work: ms(40), ..LARGE };
const QUIET: Group = Group { clients: 5, callers_each: 3, limit: LIMIT, work: ms(40), ..SMALL };

/// A lock in overload with a few patient callers, and the large clients.
fn overloaded<'a>(world: &'a World, url: &str) -> (Market<'a>, Vec<Client>) {
    let mut market = Market::at(world, url);
    let large = market.add(BUSY);
    market.add(QUIET);
    market.add(Group { clients: 3, period: secs(1), work: ms(1), ..PATIENT });
    world.advance(secs(1));
    (market, large)
}

/// The lock finishes 80 % of the 50 calls that it has time for, and both groups get their share.
/// The patient callers keep their order.
#[track_caller]
fn assert_productive(market: &Market<'_>) {
    let tallies = market.measure(secs(2));
    assert!(finished(&tallies) >= 40, "too little work: {tallies:?}");
    assert!(tallies.iter().all(|tally| tally.errors == 0), "{tallies:?}");
    let (patient, crowd) = tallies.split_last().unwrap();
    assert_fair(crowd);
    assert_eq!(patient.overtaken_by_peers, 0, "{tallies:?}");
}

#[test]
fn work_goes_on_after_a_sentinel_failover() {
    let world = World::new();
    let group = world.sentinel_group(1);
    let (market, _) = overloaded(&world, &group.url());

    group.primary().kill();
    world.advance(secs(1));
    group.fail_over_to(&group.replicas()[0]);

    // The release of the last holder may be lost.
    world.advance(TTL);
    assert_productive(&market);
}

#[test]
fn work_goes_on_after_a_slot_migration() {
    let world = World::new();
    let cluster = world.cluster(3, 0);
    let (market, _) = overloaded(&world, &cluster.url());

    let migration = cluster.begin_migration("k", &cluster.add_primary());
    while let Some(key) = migration.keys_left().pop() {
        migration.move_key(key);
        world.advance(ms(200));
    }
    migration.finish();

    world.advance(TTL);
    assert_productive(&market);
}

/// Its entries stay in the queue, and no other caller waits long enough to see a grant end.
/// Still, the first such grant exposes the process.
#[test]
fn work_goes_on_beside_a_stopped_process_and_after_its_return() {
    let world = World::new();
    let server = world.server();
    let (market, large) = overloaded(&world, &server.url());
    let entries = || server.waiters("k").iter().filter(|it| it.ends_with("@client0.0")).count();
    let holder = || server.holders("k").into_iter().find(|it| it.ends_with("@client0.0"));
    // Under overload, only patient callers have an entry each. They need a local queue of their own.
    let patient = large[0].lock("k").ttl(TTL).max_hold(secs(60));
    let wait_once = |lock: Lock| large[0].start(async move { drop(lock.acquire().await) });
    let _waits = [(); 6].map(|()| wait_once(patient.clone()));
    world.until("it waits with several entries", || entries() >= 6 && holder().is_none());

    large[0].stop();
    let mut grants = BTreeSet::new();
    world.until("its entries are gone", || {
        grants.extend(holder());
        entries() == 0
    });

    assert!(grants.len() <= 1, "{grants:?}");
    world.advance(GRANT_TTL);
    assert_productive(&market);

    large[0].go_on();
    world.advance(secs(1));
    assert_productive(&market);
}

#[test]
fn work_goes_on_at_a_quorum() {
    let world = World::new();
    let quorum = world.deploy(Setup::Quorum(3));
    let mut market = Market::at(&world, quorum.url());
    market.add(BUSY);
    market.add(QUIET);
    world.advance(secs(2));

    let tallies = market.measure(secs(4));

    assert!(finished(&tallies) >= 50, "less than half of the lock's time: {tallies:?}");
}

#[test]
fn another_library_gets_its_turns() {
    let world = World::new();
    let server = world.server();
    let mut market = Market::at(&world, &server.url());
    market.add_polling(&server, Group { clients: 1, ..QUIET });
    world.advance(ms(500));
    market.add(BUSY);
    market.add(QUIET);
    market.add(Group { clients: 3, period: secs(1), work: ms(1), ..PATIENT });
    world.advance(ms(1_500));

    let tallies = market.measure(secs(5));

    let (theirs, ours) = tallies.split_at(1);
    for side in [theirs, ours] {
        assert!(finished(side) >= 15, "less than an eighth of the lock's time: {tallies:?}");
    }
    assert_fair(&ours[..2]);
    assert_eq!(ours[2].overtaken_by_peers, 0, "{tallies:?}");
}

/// The callers of the job have short waits, too, and ask until they know that it is done.
#[test]
fn a_job_at_an_overloaded_lock_runs_once_in_each_period() {
    const PERIODS: [&str; 3] = ["monday", "tuesday", "wednesday"];
    let world = World::new();
    let (_market, large) = overloaded(&world, &world.server().url());
    let runs = Rc::new(RefCell::new(Vec::new()));
    let start = |client: &Client| {
        let lock = client.lock("k");
        let runs = Rc::clone(&runs);
        client.start(async move {
            for name in PERIODS {
                loop {
                    match lock.once_within(&Period::named(name), ms(500)).await.unwrap() {
                        Once::Due(run) => {
                            runs.borrow_mut().push(name);
                            sleep(ms(40)).await;
                            run.succeed().await.unwrap();
                        }
                        Once::Done(_) => break,
                        other => assert!(matches!(other, Once::Running(_)), "{other:?}"),
                    }
                }
            }
        })
    };
    let callers: Vec<_> = large.iter().cycle().take(6).map(start).collect();

    world.within(secs(15), "all know that it is done", || callers.iter().all(Task::is_finished));

    assert_eq!(*runs.borrow(), PERIODS);
}
