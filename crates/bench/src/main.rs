//! Benchmarks of tenure. Each side runs in its own process, and ratios are taken within one run.
//!
//! ```text
//! cargo xtask bench cycle [--server URL | [--tcp] [--anywhere]] [--rounds N] [--cycles N]
//! cargo xtask bench cycle --tls [--anywhere] [--rounds N] [--cycles N]
//! cargo xtask bench renewal [--server URL | [--tcp] [--anywhere]] [--leases N,N,…] [--ttls N]
//!                           [--ttl SECONDS] [--processes N]
//! cargo xtask bench contended [--server URL | [--tcp] [--anywhere]] [--rounds N] [--secs S]
//!                             [--clients N,N,…] [--judge SIDE]
//! cargo xtask bench cluster [--anywhere] [--quick] [--part NAME]
//! cargo xtask bench quorum [--anywhere] [--rounds N] [--cycles N] [--part NAME]
//! cargo xtask bench peers [--quick] [PEER…]
//! cargo xtask bench peers --documents
//! cargo xtask bench scripts [--server URL | [--tcp] [--anywhere]] [--rounds N]
//! cargo xtask bench startup [--server URL | [--tcp | --tls] [--anywhere]] [--rounds N]
//!                           [--tenure PATH]
//! cargo xtask bench store [--hand-overs N] [--waiters N] [--seconds N] [--tenure PATH]
//! cargo xtask bench waiters [--server URL | [--tcp] [--anywhere]] [--waiters N,N,…] [--seconds N]
//! ```
//!
//! Without `--server` they start their own Redis 7.0 on a Unix socket, or on a port with `--tcp`.
//! It gets its own processor unless `--anywhere` is given. `cycle --tls` compares an encrypted
//! connection with a plain one, and `startup --tls` adds a side over TLS. `quorum` starts five
//! servers of all kinds on ports, which share that processor. `--judge SIDE` checks the targets for
//! another side than tenure, to show that they can be missed.
//!
//! `cluster` compares clusters of Redis 7.0 with one server, all on ports, in about two minutes.
//! Its parts are `free`, `contended`, `leases`, `throughput` and `footprint`. `--quick` only shows
//! that it works.
//!
//! `peers` compares tenure with the lock libraries of `interop/`, for about 30 minutes. A run of
//! all of them writes `docs/figures/peers.json`, with the documents and charts that are made from
//! it; `--documents` writes only these. A run with `--quick`, or with the names of some peers,
//! compares ratios with that file.
//!
//! The exit code is 0 if all targets are met, 1 if one is missed, 2 for an error, and 3 if the
//! machine was too busy for a result.
#![expect(clippy::print_stdout, clippy::print_stderr, reason = "figures are what this prints")]

mod bench_result;
mod cluster;
mod contended;
mod cycle;
mod figures;
mod options;
mod peers;
mod placement;
mod process;
mod quorum;
mod renewal;
mod report;
mod scripts;
mod series;
mod server;
mod startup;
mod store;
mod waiters;
mod wire;

use std::process::ExitCode;

use tenure_interop::{OURS, obey_orders};

use self::bench_result::{BenchResult, Trouble};

fn main() -> ExitCode {
    let words: Vec<String> = std::env::args().skip(1).collect();
    match run(&words) {
        Ok(BenchResult::Pass) => ExitCode::SUCCESS,
        Ok(BenchResult::Fail) => ExitCode::from(1),
        Ok(BenchResult::NoResult) => ExitCode::from(3),
        Err(trouble) => {
            let mut causes = String::new();
            let mut cause = trouble.source();
            while let Some(error) = cause {
                causes.push_str(&format!(": {error}"));
                cause = error.source();
            }
            eprintln!("bench: {trouble}{causes}");
            ExitCode::from(2)
        }
    }
}

fn run(words: &[String]) -> Result<BenchResult, Trouble> {
    let (name, words) = words.split_first().ok_or_else(|| format!("which one? {NAMES}"))?;
    match name.as_str() {
        "peers" => return peers::run(words),
        OURS => return obey_orders(words).map(|()| BenchResult::Pass),
        _ => {}
    }
    let mut options = options::BenchOptions::read(words)?;
    match name.as_str() {
        "cycle" => cycle::run(&mut options),
        "cluster" => cluster::run(&mut options),
        "contended" => contended::run(&mut options),
        "quorum" => quorum::run(&mut options),
        "renewal" => renewal::run(&mut options),
        "scripts" => scripts::run(&mut options),
        "startup" => startup::run(&mut options),
        "store" => store::run(&mut options),
        "waiters" => waiters::run(&mut options),
        // The commands below are for this program's own subprocesses.
        "side" => cycle::side(&mut options).map(|()| BenchResult::Pass),
        "voter" => quorum::voter(&mut options).map(|()| BenchResult::Pass),
        "contender" => contended::contender(&mut options).map(|()| BenchResult::Pass),
        "holder" => renewal::holder(&mut options).map(|()| BenchResult::Pass),
        "tasks" => cluster::tasks(&mut options).map(|()| BenchResult::Pass),
        "clients" => cluster::clients(&mut options).map(|()| BenchResult::Pass),
        "turns" => store::turns(&mut options).map(|()| BenchResult::Pass),
        "parked" => waiters::parked(&mut options).map(|()| BenchResult::Pass),
        other => Err(format!("no benchmark {other:?}; there are {NAMES}").into()),
    }
}

const NAMES: &str =
    "cluster, contended, cycle, peers, quorum, renewal, scripts, startup, store and waiters";
