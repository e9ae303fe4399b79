//! Many hosts start the same job every second, in real time: for a minute in the soak, and else
//! for a little more than one period.

use std::{
    collections::BTreeSet,
    thread,
    time::{Duration, Instant},
};

use tenure_testkit::cli::quorum;
use tenure_testkit::{Server, ServerKind, Tenure, is_soak, scale};

use super::hosts::Hosts;
use crate::alone;

/// The number of the period at this time, in microseconds. A period is centered on a multiple of
/// its length.
const fn period_at(us: i64) -> i64 {
    const LENGTH: i64 = 5_000_000;
    (us + LENGTH / 2) / LENGTH
}

/// Reads the clock that decides the period: that of the servers, or the host's own.
const SERVER_DATE: &str = "LD_PRELOAD= date";
const HOST_DATE: &str = "date";

#[expect(clippy::print_stdout, reason = "figures are part of the output of tests")]
fn runs_once_in_each_period(what: &str, hosts: &Hosts, servers: &str, date: &str) {
    // A run prints when its job began.
    let script = format!("{date} +%s%6N");
    let until = Instant::now() + Duration::from_secs(scale(6, 60) as u64);
    let call_until_then = |clock| {
        let mut calls = Vec::new();
        while Instant::now() < until {
            let once = Tenure::to("once").env("TENURE_SERVERS", servers).clock(clock);
            let called = Instant::now();
            let call = once.args(["-q", "--every", "5s", &hosts.key]).sh(&script).run();
            calls.push((call, i64::try_from(called.elapsed().as_micros()).unwrap()));
            thread::sleep(Duration::from_secs(1));
        }
        calls
    };
    let calls: Vec<_> = thread::scope(|scope| {
        let start = |clock| scope.spawn(move || call_until_then(clock));
        let started: Vec<_> = hosts.clocks.iter().map(start).collect();
        let calls = started.into_iter().map(|host| host.join().unwrap()).enumerate();
        calls.flat_map(|(host, calls)| calls.into_iter().map(move |call| (host, call))).collect()
    });

    let mut runs = Vec::new();
    let mut runners = BTreeSet::new();
    let mut refused = 0;
    for (host, (call, took_us)) in &calls {
        assert!(matches!(call.code, Some(0 | 75)) && call.stderr.is_empty(), "{call:?}");
        refused += usize::from(call.code == Some(75));
        if let Ok(began) = call.stdout.trim().parse::<i64>() {
            // The period was chosen during the call, and before the job began.
            runs.push(period_at(began - took_us)..=period_at(began));
            runners.insert(host);
        }
    }
    // One run follows the other, and each needs a later period than the one before it.
    runs.sort_by_key(|periods| (*periods.end(), *periods.start()));
    let mut last = i64::MIN;
    for periods in &runs {
        last = (last + 1).max(*periods.start());
        assert!(periods.contains(&last), "twice in a period: {runs:?}");
    }
    assert!(!runs.is_empty(), "{calls:?}");
    // A busy host may make no call in a whole period, so only the soak demands a run in each.
    if is_soak() {
        let in_turn = |first| (first..).zip(&runs).all(|(period, run)| run.contains(&period));
        assert!(
            runs.len() >= 12 && runs[0].clone().any(in_turn),
            "a period without a run: {runs:?}"
        );
    }
    println!(
        "figure: {what}: {} periods, each with one run, on {} hosts; {refused} of {} calls refused",
        runs.len(),
        runners.len(),
        calls.len(),
    );
}

#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn ten_hosts_run_a_job_once_per_period_for_a_minute() {
    let _alone = alone();
    let nodes = quorum(3);
    let three = nodes.url_with("durable=yes");
    let single = Server::start(ServerKind::Redis70);
    let hosts = [(); 3].map(|()| Hosts::new());
    let run = runs_once_in_each_period;
    thread::scope(|scope| {
        scope.spawn(|| run("one server", &hosts[0], &single.url(), SERVER_DATE));
        scope.spawn(|| run("three servers", &hosts[1], &three, SERVER_DATE));
        scope.spawn(|| run("the store", &hosts[2], &hosts[2].store(), HOST_DATE));
    });
}
