//! Ten thousand callers in 40 clients arrive at a lock within a second.

use std::time::Duration;

use tenure::OtherLibraries;
use tenure_world::{Speed, World};

use super::{
    group::{Group, LARGE, Limit, Tally},
    market::Market,
};
use crate::{ms, secs};

const SALE: Group = Group {
    clients: 40,
    callers_each: 250,
    limit: Limit::OnWait(secs(1)),
    work: ms(2),
    others: OtherLibraries::Absent,
    ttl: secs(10),
    ..LARGE
};

#[track_caller]
fn never_stalls(script: Duration) {
    let world = World::new();
    let server = world.server();
    let mut market = Market::at(&world, &server.url());
    market.add(SALE);
    market.set_speed(Speed::of_script(script));

    let seconds: Vec<Tally> = (0..3).map(|_| market.measure(secs(1)).remove(0)).collect();

    assert!(seconds.iter().all(|second| second.finished >= 100), "{seconds:?}");
    let calls: u32 = seconds.iter().map(|second| second.calls).sum();
    let errors: u32 = seconds.iter().map(|second| second.errors).sum();
    assert!(50 * errors < calls, "{errors} of {calls} outcomes are unknown");
}

#[test]
fn a_sudden_crowd_stalls_no_lock() {
    never_stalls(Duration::from_micros(200));
}

#[test]
fn a_sudden_crowd_stalls_no_lock_at_a_millisecond_for_each_script() {
    never_stalls(ms(1));
}
