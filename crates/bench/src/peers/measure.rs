//! Measures a row, with all sides in turn.

use std::thread;
use std::time::Duration;

use tenure_interop::{End, Program, hand_over, new_key};
use tenure_testkit::{Server, ServerKind};

use super::extent::Extent;
use super::record::RowRecord;
use super::row::BenchRow;
use super::side::Side;
use crate::Trouble;
use crate::figures::{median, quantile};
use crate::placement::start_apart;
use crate::process::processor_time;

/// Runs all sides in turn, so that other load on the machine affects all of them equally. A side
/// that fails leaves the row.
pub(super) fn measure(row: BenchRow, sides: &[Side], extent: Extent) -> Result<RowRecord, Trouble> {
    let count = if row == BenchRow::FiveServers { 5 } else { 1 };
    let start = || (0..count).map(|_| Server::builder(ServerKind::Redis70).tcp().start()).collect();
    let servers: Vec<Server> = start_apart(row != BenchRow::CycleApart, start)?;
    let mut record = RowRecord::default();
    let mut entrants = Vec::new();
    for side in sides.iter().filter(|side| side.takes_part_in(row)) {
        match Entrant::start(row, *side, &servers, extent) {
            Ok(entrant) => entrants.push(entrant),
            Err(trouble) => record.fail(side.name(), &trouble),
        }
    }
    for _ in 0..extent.rounds {
        entrants.retain_mut(|entrant| {
            thread::sleep(SETTLE);
            let figures = entrant.go(row, &servers, extent);
            match &figures {
                Ok(figures) => record.add(row, entrant.side.name(), figures),
                Err(trouble) => record.fail(entrant.side.name(), trouble),
            }
            figures.is_ok()
        });
        // Each round starts with another side, so that each has different neighbours.
        let all = entrants.len().max(1);
        entrants.rotate_left(1 % all);
    }
    Ok(record)
}

/// A side with the programs that it keeps through all rounds.
struct Entrant {
    side: Side,
    programs: Vec<Program>,
}

impl Entrant {
    /// Starts the programs and warms them up.
    fn start(
        row: BenchRow,
        side: Side,
        servers: &[Server],
        extent: Extent,
    ) -> Result<Self, Trouble> {
        let count = match row {
            BenchRow::HotKey | BenchRow::Crowd => HOT_PROCESSES,
            // Their programs hold locks or crash, so each round starts others.
            BenchRow::Leases | BenchRow::Crash => 0,
            _ => 1,
        };
        let programs = (0..count).map(|_| side.start(servers, TTL)).collect::<Result<_, _>>()?;
        let mut entrant = Self { side, programs };
        entrant.turn(row, extent.warm_up)?;
        Ok(entrant)
    }

    /// Returns the figures of one round, in the order of the row's measures.
    fn go(
        &mut self,
        row: BenchRow,
        servers: &[Server],
        extent: Extent,
    ) -> Result<Vec<f64>, Trouble> {
        match row {
            BenchRow::Pairs => {
                let workers = self.turn(row, extent.time)?;
                Ok(vec![counts(&workers)?.iter().sum::<f64>() / extent.time.as_secs_f64()])
            }
            BenchRow::CycleApart | BenchRow::CycleAnywhere | BenchRow::FiveServers => {
                let workers = self.turn(row, extent.time)?;
                Ok(vec![median(workers.into_iter().flatten().map(|(wait, rest)| wait + rest))])
            }
            BenchRow::HotKey | BenchRow::Crowd => self.hot_key(row, servers, extent),
            BenchRow::Leases => self.leases(servers, extent),
            BenchRow::Crash => {
                let [mut holder, mut waiter] =
                    [self.side.start(servers, CRASH_TTL)?, self.side.start(servers, CRASH_TTL)?];
                let after = hand_over((&mut holder, &mut waiter, servers), End::Crash)?;
                Ok(vec![after.as_secs_f64() * 1e3])
            }
        }
    }

    /// Lets the workers acquire and release. Returns the times of both calls for each hold, in
    /// microseconds.
    fn turn(&mut self, row: BenchRow, time: Duration) -> Result<Vec<Vec<(f64, f64)>>, Trouble> {
        let key = new_key();
        let (keys, workers, hold) = match row {
            BenchRow::Pairs => (format!("{key}-#"), TASKS, 0),
            BenchRow::HotKey => (key, HOT_WORKERS, HOT_HOLD_MS),
            BenchRow::Crowd => (key, CROWD_WORKERS, HOT_HOLD_MS),
            _ => (key, 1, 0),
        };
        let programs = self.programs.len();
        for (index, program) in self.programs.iter_mut().enumerate() {
            let share = (index..workers).step_by(programs).len();
            program.order(&format!("loop {keys} - {share} {hold} {}", time.as_millis()))?;
        }
        let mut all = Vec::new();
        for program in &self.programs {
            for holds in program.holds(time + PATIENCE)? {
                let micros = |time: Duration| time.as_secs_f64() * 1e6;
                let times = holds.iter().map(|hold| (micros(hold.acquire), micros(hold.release)));
                all.push(times.collect());
            }
        }
        Ok(all)
    }

    fn hot_key(
        &mut self,
        row: BenchRow,
        servers: &[Server],
        extent: Extent,
    ) -> Result<Vec<f64>, Trouble> {
        let before = server_time(servers)?;
        let workers = self.turn(row, extent.time)?;
        let used = server_time(servers)? - before;
        // A wait that ended after the time counts, too: others may have starved the worker.
        let mut waits: Vec<f64> = workers.iter().flatten().map(|(wait, _)| wait / 1e3).collect();
        let [p50, p99, longest] = [0.5, 0.99, 1.0].map(|share| quantile(&mut waits, share));
        let server_ms = used.as_secs_f64() * 1e3 / number(waits.len())?;
        let mut counts = counts(&workers)?;
        let all: f64 = counts.iter().sum();
        let fair = all / number(counts.len())?;
        let [fewest, most] = [0.0, 1.0].map(|share| quantile(&mut counts, share) / fair * 100.0);
        Ok(vec![all / extent.time.as_secs_f64(), p50, p99, longest, fewest, most, server_ms])
    }

    /// Holds many locks, and looks at what their renewals cost the server.
    fn leases(&self, servers: &[Server], extent: Extent) -> Result<Vec<f64>, Trouble> {
        let [server] = servers else { return Err("one server expected".into()) };
        let mut program = self.side.start(servers, LEASE_TTL)?;
        let key = new_key();
        let keys: Vec<String> = (0..extent.leases).map(|nth| format!("{key}-{nth}")).collect();
        keys.iter().try_for_each(|key| program.order(&format!("acquire {key}")))?;
        for _ in &keys {
            let (_, answer) = program.answer()?;
            if answer != "held" {
                return Err(answer.into());
            }
        }
        let before = server_time(servers)?;
        thread::sleep(extent.time);
        let used = server_time(servers)? - before;
        let monitor = server.monitor();
        thread::sleep(LEASE_TTL);
        let commands = monitor.stop();
        let sent = commands.iter().filter(|line| !line.contains(" lua] ")).count();
        let words: Vec<&str> =
            ["EXISTS"].into_iter().chain(keys.iter().map(String::as_str)).collect();
        let held = server.cmd(&words).int();
        drop(program);
        server.cmd(&["FLUSHALL"]);
        if held != i64::from(extent.leases) {
            return Err(format!("{held} of {} leases were left", extent.leases).into());
        }
        let percent = used.as_secs_f64() / extent.time.as_secs_f64() * 100.0;
        Ok(vec![percent, number(sent)? / LEASE_TTL.as_secs_f64()])
    }
}

/// The holds of each worker, without the last: it began after the time.
fn counts(workers: &[Vec<(f64, f64)>]) -> Result<Vec<f64>, Trouble> {
    workers.iter().map(|holds| number(holds.len() - 1)).collect()
}

fn server_time(servers: &[Server]) -> Result<Duration, Trouble> {
    servers.iter().map(|server| processor_time(server.pid())).sum()
}

fn number(count: usize) -> Result<f64, Trouble> {
    Ok(f64::from(u32::try_from(count)?))
}

/// Some runtimes still compile or collect garbage after their turn.
const SETTLE: Duration = Duration::from_millis(100);

/// Longer than any worker waits for the lock after the time is over.
const PATIENCE: Duration = Duration::from_secs(30);

const TASKS: usize = 256;

const HOT_WORKERS: usize = 16;
const CROWD_WORKERS: usize = 50;
const HOT_PROCESSES: u32 = 4;

/// As long as a short transaction.
const HOT_HOLD_MS: u32 = 2;

/// The library's default.
const TTL: Duration = Duration::from_secs(10);

const LEASE_TTL: Duration = Duration::from_secs(6);

/// The shortest that all libraries accept.
const CRASH_TTL: Duration = Duration::from_secs(1);
