//! Calls near the edge of a period, and what a skipped call prints.

use std::{fs, os::unix::fs::PermissionsExt as _};

use tenure_testkit::cli::{key, shared};
use tenure_testkit::{Server, ServerKind, TempDir, Tenure};

const HOUR_MS: i64 = 3_600_000;

/// A server whose clock shows this time of the day, in UTC.
fn server_at(time_ms: i64) -> Server {
    let server = Server::builder(ServerKind::Redis70).shim().start();
    let clock = server.clock();
    clock.step_ms(time_ms - clock.now_us() / 1_000 % (24 * HOUR_MS));
    server
}

/// 07:30 in New York is 12:30 UTC in winter, and 11:30 UTC with daylight saving time.
#[test]
fn a_call_that_is_skipped_near_the_end_of_its_period_says_so() {
    let server = server_at(12 * HOUR_MS + HOUR_MS / 2);
    let daily = |options: &[&str]| {
        let once = Tenure::to("once").server(&server).args(["--every", "1d"]);
        once.args(options.iter().copied()).args(["job"]).sh("echo ran").run().code(0)
    };
    daily(&[]).stdout("ran\n").silent();
    server.clock().step_ms(20 * HOUR_MS);
    daily(&[]).stdout("").silent();
    server.clock().step_ms(3 * HOUR_MS);
    daily(&[]).stdout("").mentions(&[
        "before the end of its period",
        "daylight saving time",
        "--cron",
    ]);
    daily(&["-q"]).stdout("").silent();
    assert!(daily(&["--report", "1"]).stdout.contains("\"outcome\":\"done\""));
}

#[test]
fn a_tick_runs_once_on_a_boundary_and_in_another_interval() {
    let server = Server::builder(ServerKind::Redis70).shim().start();
    let once = |options: &[&str]| {
        let once = Tenure::to("once").server(&server).args(options.iter().copied());
        once.args(["job"]).sh("echo ran").run()
    };
    // Noon of the first day of 2100.
    let noon_us = (4_102_444_800 + 12 * 3_600) * 1_000_000;
    server.clock().freeze_at_us(noon_us - 2_000_000);
    once(&["--every", "1d"]).code(0).stdout("ran\n");
    server.clock().freeze_at_us(noon_us);
    once(&["--every", "1d"]).code(0).stdout("").silent();
    let refused = once(&["-q", "-E", "0", "--every", "12h"]).code(78).stdout("");
    refused.mentions(&["another interval", "a KEY of its own"]);
    once(&["--every", "12h", "--force"]).code(0).stdout("ran\n");
}

#[test]
fn the_command_is_told_its_period() {
    let server = Server::builder(ServerKind::Redis70).shim().start();
    // Ten minutes before the end of 2099.
    server.clock().freeze_at_us((4_102_444_800 - 600) * 1_000_000);
    for (options, period) in
        [(["--every", "1h"], "2100-01-01T00:00:00+00:00\n"), (["--period", "v 2"], "v 2\n")]
    {
        let once = Tenure::to("once").server(&server).env("TENURE_PERIOD", "outer").args(options);
        once.args(["job", "printenv", "TENURE_PERIOD"]).run().code(0).stdout(period);
    }
}

/// The server's clock stands still a moment after the edge, so every pause ends in the new period.
#[test]
fn a_call_belongs_to_the_period_in_which_its_jitter_began() {
    let server = server_at(HOUR_MS);
    let daily = |jitter: &str| {
        let once = Tenure::to("once").server(&server).args(["--every", "1d", "--jitter", jitter]);
        once.args(["job"]).sh("echo ran").run().code(0)
    };
    daily("0").stdout("ran\n");
    let day_us = 24_000 * HOUR_MS;
    server.clock().freeze_at_us(server.clock().now_us() / day_us * day_us + day_us / 2);
    daily("100ms").stdout("");
    daily("0").stdout("ran\n");
}

#[test]
fn only_the_host_that_runs_a_quiet_job_prints_warnings() {
    let server = Server::builder(ServerKind::Redis70).tcp().password("hunter2").start();
    let directory = TempDir::new();
    let secret = directory.path().join("secret");
    fs::write(&secret, "hunter2").unwrap();
    fs::set_permissions(&secret, fs::Permissions::from_mode(0o444)).unwrap();
    let once = || {
        let url = format!("redis://127.0.0.1:{}", server.port().unwrap());
        let once = Tenure::to("once").url(&url).args(["-q", "--period", "p", "--ttl", "10"]);
        let once = once.args(["--kill-after", "5", "--password-file", secret.to_str().unwrap()]);
        once.args(["job", "true"]).run().code(0).stderr
    };
    let warnings = once();
    assert!(warnings.contains("secret") && warnings.contains("--kill-after is 5s"), "{warnings}");
    assert_eq!(once(), "");
}

#[test]
fn a_run_whose_process_died_is_not_said_to_go_on() {
    let key = key();
    let once = || Tenure::to("once").server(shared()).args(["--period", "p", &key]);
    once().sh("kill -9 $PPID").run();
    shared().cmd(&["DEL", &key]);
    once().sh("true").run().code(75).mentions(&["has failed", "its process died"]);
    let status = Tenure::to("status").server(shared()).args([&key]).run().code(1);
    assert!(status.stdout.contains("its process died"), "{status:?}");
}

#[test]
fn a_forced_release_ends_a_minimum_hold_and_speaks_of_no_work() {
    let key = key();
    Tenure::to("run").server(shared()).args(["--min-hold", "1m", &key, "true"]).run().code(0);
    let forced = Tenure::to("release").server(shared()).args(["--force", "--yes", &key]).run();
    let forced = forced.code(0).mentions(&["ended the minimum hold"]);
    assert!(!forced.stderr.contains("may keep working"), "{forced:?}");
}
