//! The outages of `tenure::testing`, on each kind of client: one server, several, and memory.

use tenure::{LossReason, error::NodeErrorKind, testing};
use tenure_world::Setup;

use super::kind_of;
use crate::{in_each, ms, secs};

const SETUPS: [Setup; 3] = [Setup::Server, Setup::Quorum(3), Setup::Memory];

#[test]
fn a_stalled_client_loses_its_lease_by_time_and_works_once_restored() {
    in_each(SETUPS, |world, at| {
        let alice = world.client("alice", at.url());
        let lock = alice.lock("k").ttl(secs(1));
        let guard = world.finish(lock.acquire()).unwrap();

        testing::stall(&*alice);

        assert_eq!(world.finish(guard.lost()), LossReason::Expired);
        assert!(world.now() < secs(1));
        let failure = guard.renewal_failure().unwrap();
        assert_eq!(failure.errors.first().kind(), NodeErrorKind::TimedOut, "{failure}");
        assert_eq!(kind_of(world.finish(lock.acquire_within(ms(100)))), NodeErrorKind::TimedOut);
        testing::restore(&*alice);
        world.finish(lock.max_wait(secs(1)).run(async |_| ())).unwrap();
    });
}

#[test]
fn a_refused_client_reports_the_error_and_works_once_restored() {
    in_each(SETUPS, |world, at| {
        let alice = world.client("alice", at.url());
        let lock = alice.lock("k").ttl(secs(1));
        let guard = world.finish(lock.acquire()).unwrap();

        testing::refuse(&*alice, NodeErrorKind::ReadOnly);

        assert_eq!(world.finish(guard.lost()), LossReason::Expired);
        assert!(world.now() < secs(1));
        let failure = guard.renewal_failure().unwrap();
        assert_eq!(failure.errors.first().kind(), NodeErrorKind::ReadOnly, "{failure}");
        assert_eq!(kind_of(world.finish(lock.try_acquire())), NodeErrorKind::ReadOnly);
        testing::restore(&*alice);
        world.finish(lock.max_wait(secs(1)).run(async |_| ())).unwrap();
    });
}
