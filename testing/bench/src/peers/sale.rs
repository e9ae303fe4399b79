//! The rounds of the whole sale, and those at a slow server.

use std::thread;
use std::time::{Duration, Instant};

use tenure_system::{Program, new_key};
use tenure_testkit::Server;

use super::callers::{Callers, Outcomes};
use super::row::Demand;
use super::stage::Stage;
use crate::Trouble;
use crate::process::scheduled_time;

/// Lets each program work at a lock of its own, since at a shared one some would never get to open
/// their connections for data.
pub(super) fn warm_up(
    mut callers: Callers,
    programs: &mut [Program],
    server: &Server,
    time: Duration,
) -> Result<(), Trouble> {
    callers.warm_up = time / 2;
    // A compiler must also see the code that waits.
    callers.per_process = callers.per_process.min(2);
    for program in programs.chunks_mut(1) {
        callers.start(program, &new_item(server), time / 2)?;
    }
    Outcomes::of(programs).map(drop)
}

/// Returns the figures of one round, in the order of the row's measures.
pub(super) fn measure(
    demand: Demand,
    callers: Callers,
    programs: &mut [Program],
    stage: &Stage,
    time: Duration,
) -> Result<Vec<f64>, Trouble> {
    let key = new_item(stage.only()?);
    callers.start(programs, &key, time)?;
    // Sales are cheaper while the callers arrive and leave, so these times are left out.
    thread::sleep(callers.warm_up);
    let before = Costs::so_far(stage)?;
    thread::sleep(time);
    let after = Costs::so_far(stage)?;
    let outcomes = Outcomes::of(programs)?;
    check_stock(stage.only()?, &key, outcomes.all)?;
    let rate = f64::from(outcomes.held) / time.as_secs_f64();
    let speed = if demand == Demand::Lone { 1e3 / rate } else { rate };
    figures(speed, &outcomes, &before, &after)
}

/// The same for a burst, which counts until its last caller is served.
pub(super) fn measure_burst(
    callers: Callers,
    programs: &mut [Program],
    stage: &Stage,
    arrival: Duration,
) -> Result<Vec<f64>, Trouble> {
    let key = new_item(stage.only()?);
    let before = Costs::so_far(stage)?;
    let began = Instant::now();
    callers.start(programs, &key, arrival)?;
    let mut outcomes = Outcomes::of(programs)?;
    let rate = f64::from(outcomes.all) / began.elapsed().as_secs_f64();
    let after = Costs::so_far(stage)?;
    check_stock(stage.only()?, &key, outcomes.all)?;
    // The programs count no timeout after the arrival, so only the sales can show one.
    if usize::try_from(outcomes.all / callers.per_process)? < callers.processes {
        return Err(format!("not every caller was served: {outcomes:?}").into());
    }
    outcomes.held = outcomes.all;
    figures(rate, &outcomes, &before, &after)
}

fn figures(
    speed: f64,
    outcomes: &Outcomes,
    before: &Costs,
    after: &Costs,
) -> Result<Vec<f64>, Trouble> {
    if outcomes.held == 0 {
        return Err(format!("nothing was sold: {outcomes:?}").into());
    }
    if after.fsyncs == before.fsyncs {
        return Err("no fsync was counted, so the server does not use the simulated disk".into());
    }
    let sales = f64::from(outcomes.held);
    let timeouts = f64::from(outcomes.timeouts);
    let per_sale = |count: u64| u32::try_from(count).map(|count| f64::from(count) / sales);
    Ok(vec![
        speed,
        f64::from(outcomes.longest_us) / 1e3,
        timeouts / (sales + timeouts) * 100.0,
        f64::from(outcomes.unknown),
        per_sale(after.fsyncs - before.fsyncs)?,
        per_sale(after.requests - before.requests)?,
        (after.cpu - before.cpu).as_secs_f64() * 1e3 / sales,
    ])
}

/// Measures a round at a slow server, which has its usual speed before and after the round.
pub(super) fn measure_slowed(
    callers: Callers,
    programs: &mut [Program],
    stage: &Stage,
    time: Duration,
) -> Result<Vec<f64>, Trouble> {
    let network = stage.network.as_ref().ok_or("no proxy")?;
    let before = scheduled_time(stage.only()?.pid())?;
    network.set_script_time(SLOW_SCRIPT)?;
    let outcomes = callers.start(programs, &new_key(), time).and_then(|()| Outcomes::of(programs));
    network.set_script_time(Duration::ZERO)?;
    let Outcomes { held, unknown, .. } = outcomes?;
    let used = scheduled_time(stage.only()?.pid())? - before;
    Ok(vec![f64::from(held) / time.as_secs_f64(), used.as_secs_f64(), f64::from(unknown)])
}

/// The work of the primary.
struct Costs {
    fsyncs: u64,
    requests: u64,
    cpu: Duration,
}

impl Costs {
    fn so_far(stage: &Stage) -> Result<Self, Trouble> {
        Ok(Self {
            fsyncs: stage.fsyncs()?,
            requests: stage.network.as_ref().ok_or("no proxy")?.requests(),
            cpu: scheduled_time(stage.only()?.pid())?,
        })
    }
}

/// Stocks an item, and returns the key of its lock.
fn new_item(server: &Server) -> String {
    let key = new_key();
    server.cmd(&["SET", &format!("{key}:stock"), &STOCK.to_string()]);
    key
}

/// There may be more orders than reported sales, since a call that failed may have sold.
fn check_stock(server: &Server, key: &str, reported: u32) -> Result<(), Trouble> {
    let left = server.cmd(&["GET", &format!("{key}:stock")]);
    let taken = STOCK - left.text().ok_or("the stock is gone")?.parse::<i64>()?;
    let orders = server.cmd(&["SCARD", &format!("{key}:orders")]).int();
    if taken == orders && orders >= i64::from(reported) {
        return Ok(());
    }
    Err(format!("the stock fell by {taken}, with {orders} orders and {reported} sales").into())
}

/// More than any round sells.
const STOCK: i64 = 1_000_000;

/// Two scripts for each call would need more time than the server has.
const SLOW_SCRIPT: Duration = Duration::from_millis(5);

#[cfg(test)]
mod tests {
    use tenure_testkit::ServerKind;

    use super::*;

    #[test]
    fn a_lost_update_or_a_lost_sale_fails_the_round() {
        let server = Server::start(ServerKind::Redis70);
        let key = new_item(&server);
        server.cmd(&["SADD", &format!("{key}:orders"), "first"]);
        assert!(check_stock(&server, &key, 1).is_err());
        server.cmd(&["DECR", &format!("{key}:stock")]);
        let passes = [0, 1, 2].map(|reported| check_stock(&server, &key, reported).is_ok());
        assert_eq!(passes, [true, true, false]);
    }
}
