//! Locks that the arrival order serves well. Whoever leaves early, no other call may fail.

use std::time::Duration;

use tenure::OtherLibraries;
use tenure_world::{Server, World};

use super::{
    group::{Group, LARGE, Limit, PATIENT, Tally, Wants},
    market::Market,
};
use crate::{LONG, ms, secs};

const LIMIT: Duration = secs(1);

/// In arrival order, they wait and work for 80 % of their limit. The pause for unseen libraries would
/// take longer than the rest.
const WORKERS: Group = Group {
    clients: 4,
    callers_each: 10,
    limit: Limit::OnWait(LIMIT),
    work: ms(20),
    others: OtherLibraries::Absent,
    ..LARGE
};

/// The index of the first group beside the workers.
const OTHERS: usize = 1;

/// Lets workers with either kind of limit meet a disturbance. Afterwards they are served in order.
#[track_caller]
fn serves_everybody(cancelled: u64, disturb: impl Fn(&World, &Server, &mut Market<'_>)) {
    for limit in [Limit::OnWait(LIMIT), Limit::OnWaitAndWork(LIMIT)] {
        let world = World::new();
        let server = world.server();
        let mut market = Market::at(&world, &server.url());
        market.add(Group { limit, cancelled, ..WORKERS });
        world.advance(2 * LIMIT);

        disturb(&world, &server, &mut market);

        let Tally { finished, missed, errors, overtaken_by_peers, .. } =
            market.measure(5 * LIMIT).remove(0);
        assert_eq!([missed, errors, overtaken_by_peers], [0; 3], "{limit:?}");
        assert!(finished > 220, "{limit:?}: {finished}");
    }
}

#[test]
fn cancellations_make_no_other_call_time_out() {
    for cancelled in [15, 30] {
        serves_everybody(cancelled, |_, _, _| {});
    }
}

#[test]
fn probes_that_never_get_the_lock_make_no_other_call_time_out() {
    serves_everybody(0, |_, _, market| {
        market.add(Group { clients: 2, callers_each: 2, limit: Limit::OnWait(ms(400)), ..WORKERS });
    });
}

#[test]
fn a_shutdown_makes_no_other_call_time_out() {
    serves_everybody(0, |world, _, market| {
        // The client outlives its callers, so their undos report misses.
        let _clients =
            market.add(Group { clients: 1, callers_each: 30, limit: Limit::None, ..WORKERS });
        world.advance(ms(600));
        market.cancel(OTHERS);
        world.advance(ms(1));
    });
}

#[test]
fn restarting_candidates_make_no_other_call_time_out() {
    serves_everybody(0, |_, _, market| {
        let limit = Limit::OnWaitAndWork(ms(300));
        market.add(Group { clients: 4, callers_each: 1, wants: Wants::Lead, limit, ..WORKERS });
    });
}

#[test]
fn no_call_times_out_from_a_few_waits_after_a_stall() {
    serves_everybody(0, |world, server, _| {
        server.freeze();
        world.advance(ms(400));
        server.thaw();
        world.advance(4 * LIMIT);
    });
}

#[test]
fn no_call_times_out_from_a_few_waits_after_a_crowd() {
    serves_everybody(0, |world, _, market| {
        // A client without a handle would not send its last release.
        let _clients = market.add(Group {
            clients: 2,
            callers_each: 50,
            limit: Limit::OnWait(ms(400)),
            ..WORKERS
        });
        world.advance(2 * LIMIT);
        market.cancel(OTHERS);
        world.advance(4 * LIMIT);
    });
}

#[test]
fn jobs_behind_a_long_hold_run_in_order_beside_monitors() {
    let world = World::new();
    let server = world.server();
    let holder = world.client("holder", &server.url());
    let guard = world.finish(holder.lock("k").ttl(LONG).acquire()).unwrap();
    let mut market = Market::at(&world, &server.url());
    market.add(Group { clients: 30, period: secs(40), ..PATIENT });
    let limit = Limit::OnWait(secs(3));
    market.add(Group { clients: 2, callers_each: 1, limit, is_fresh: true, ..LARGE });
    world.advance(secs(41));

    world.finish(guard.release()).unwrap();

    let jobs = market.measure(secs(1))[0];
    assert!(jobs.finished >= 30 && jobs.overtaken_by_peers == 0, "{jobs:?}");
}
