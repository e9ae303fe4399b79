//! `contended`: many clients contend for one lock, with the queue, without it, and without the
//! engine.

mod cell;
mod contender;
mod holds;
mod polling;
mod relay;
mod report;
mod setup;
mod targets;

pub(crate) use self::contender::contender;

use std::time::Duration;

use self::{
    cell::Cell,
    holds::Summary,
    polling::Polling,
    report::report,
    setup::{CellSetup, ClientLoad, Contestant},
};
use crate::{BenchResult, Trouble, options::BenchOptions, server::Measured};

/// The results of one setup in all rounds.
#[derive(Debug)]
struct CellSeries {
    setup: CellSetup,
    cells: Vec<Cell>,
}

/// Runs all setups in turn, so that other load on the machine affects all of them equally.
pub(crate) fn run(options: &mut BenchOptions) -> Result<BenchResult, Trouble> {
    let server = Measured::start(options)?;
    let rounds = options.value("rounds")?.unwrap_or(5_usize);
    let seconds = options.value("secs")?.unwrap_or(0.6_f64);
    let judged: String =
        options.value("judge")?.unwrap_or_else(|| Contestant::Tenure.name().to_owned());
    let judged = Contestant::named(&judged).ok_or("--judge needs the name of a side")?;
    let clients: String = options.value("clients")?.unwrap_or_else(|| CLIENTS.to_owned());
    let clients: Vec<u32> = clients.split(',').map(str::parse).collect::<Result<_, _>>()?;
    options.nothing_else()?;
    let polling = Polling::begin(&server.url)?;

    println!("server {}, {rounds} rounds of {seconds} s each", server.url);
    println!("{WHAT}");
    let mut all: Vec<CellSeries> = CellSetup::all(&clients)
        .into_iter()
        .map(|setup| CellSeries { setup, cells: Vec::new() })
        .collect();
    let window = Duration::try_from_secs_f64(seconds)?;
    let turns = all.len().max(1);
    for round in 0..rounds {
        // Starts with a different setup each round, so that each has different neighbours.
        let (later, earlier) = all.split_at_mut(round * 7 % turns);
        for series in earlier.iter_mut().chain(later) {
            let url =
                if series.setup.side == Contestant::Polling { polling.url() } else { &server.url };
            let cell = cell::run(&server, url, series.setup, window);
            series.cells.push(cell.map_err(|trouble| series.setup.trouble(&trouble))?);
        }
    }
    Ok(report(&all, judged))
}

/// The time from one hold to the next, in microseconds, while clients of the library contend for
/// one lock and release it at once. Fails if two holds overlap or share a number.
pub(crate) fn micros_per_hold(url: &str, clients: u32, window: Duration) -> Result<f64, Trouble> {
    let setup = CellSetup { side: Contestant::Tenure, load: ClientLoad::Rush, size: clients };
    let (summary, seconds, _) = cell::observe(url, setup, window, || Ok(()))?;
    if summary.holds == 0 || summary.overlaps > 0 || summary.repeated > 0 {
        let Summary { holds, overlaps, repeated, .. } = summary;
        let counts = format!("{holds} holds, {overlaps} overlaps, {repeated} repeated numbers");
        return Err(format!("{counts} at {url}").into());
    }
    Ok(seconds * 1e6 / f64::from(summary.holds))
}

/// Printed above the table.
const WHAT: &str = "\
sides    tenure   the library's blocking calls, with queue and hand-over
         polling  the same calls without permission for channels: polls every 10 to 250 ms
         relay    tenure's scripts over plain sockets, without timers and retries
         control  relay once more, to show the measurement error
clients  each is a thread with its own connection (and engine), in up to 64 processes; all contend
         for one key, and again at once after each release
loads    rush: released at once; calm: held for 1 ms, with one more client, so that N wait
figures  medians of the rounds, maxima of all. hand-over: from the call of release to the next
         client's guard, if that client was already waiting (rare with polling: compare its
         waits). wait: from the call of acquire to the guard. Clock: CLOCK_MONOTONIC
missing  a network, TLS, replicas, renewals (holds are too short), waiters that die or give up";

/// The default numbers of clients.
const CLIENTS: &str = "2,10,50,500";
