//! Many hosts start the same job at the same moment, and their clocks differ.

use std::{fs, path::PathBuf};

use tenure_testkit::cli::{key, opened};
use tenure_testkit::{Clock, Ran, Server, ServerKind, TempDir, Tenure, scale};

use crate::alone;

/// Ten hosts. Their clocks are up to 2 s ahead or behind.
pub(super) struct Hosts {
    pub(super) clocks: Vec<Clock>,
    pub(super) key: String,
    directory: TempDir,
}

impl Hosts {
    pub(super) fn new() -> Self {
        let clock = |host: i64| {
            let clock = Clock::new();
            clock.step_ms(host * 444 - 2_000);
            clock
        };
        Self { clocks: (0..10).map(clock).collect(), key: key(), directory: TempDir::new() }
    }

    /// Starts the hourly job on all hosts at once, and waits until it has ended on each.
    fn start_all(&self, servers: &str) -> Vec<Ran> {
        let script = format!("echo ran >> {}", self.runs().display());
        let start = |clock| {
            let once = Tenure::to("once").env("TENURE_SERVERS", servers).clock(clock);
            once.args(["-q", "--every", "1h", &self.key]).sh(&script).start()
        };
        let started: Vec<_> = self.clocks.iter().map(start).collect();
        started.into_iter().map(|host| host.wait()).collect()
    }

    /// The number of times that the job ran.
    fn count(&self) -> usize {
        fs::read_to_string(self.runs()).unwrap_or_default().lines().count()
    }

    /// The address of a store on this host, which all of them use.
    pub(super) fn store(&self) -> String {
        format!("file://{}", self.directory.path().join("locks.db").display())
    }

    fn runs(&self) -> PathBuf {
        self.directory.path().join("runs")
    }
}

const QUARTER_MS: i64 = 15 * 60_000;

/// Starts the job four times an hour. `clocks` decide the period.
fn runs_once_in_each_hour(hosts: &Hosts, servers: &str, clocks: &[Clock]) {
    // Half a quarter after the middle of a period, so no period ends while the job runs.
    let past = clocks[0].now_us() / 1_000 % (4 * QUARTER_MS);
    clocks.iter().for_each(|clock| clock.step_ms(QUARTER_MS / 2 - past));
    for quarter in 0..scale(12, 400) {
        for ran in hosts.start_all(servers) {
            assert!(matches!(ran.code, Some(0 | 75)) && ran.stderr.is_empty(), "{ran:?}");
        }
        let periods = (quarter + 2) / 4 + 1;
        assert_eq!(hosts.count(), periods, "in quarter {quarter} at {servers}");
        clocks.iter().for_each(|clock| clock.step_ms(QUARTER_MS));
    }
}

#[test]
fn ten_hosts_run_a_job_once_per_period_with_one_server() {
    let _alone = alone();
    let server = Server::builder(ServerKind::Redis70).shim().start();
    runs_once_in_each_hour(&Hosts::new(), &server.url(), &[server.clock().clone()]);
}

#[test]
fn ten_hosts_run_a_job_once_per_period_with_three_servers() {
    let _alone = alone();
    let servers = ServerKind::ALL.map(|kind| Server::builder(kind).shim().start());
    opened(&servers);
    let urls = servers.each_ref().map(|server| server.url() + "?durable=yes").join(",");
    let clocks = servers.each_ref().map(|server| server.clock().clone());
    runs_once_in_each_hour(&Hosts::new(), &urls, &clocks);
}

/// The store has no clock but those of its clients.
#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn ten_processes_run_a_job_once_per_period_with_the_store() {
    let _alone = alone();
    let hosts = Hosts::new();
    runs_once_in_each_hour(&hosts, &hosts.store(), &hosts.clocks);
}
