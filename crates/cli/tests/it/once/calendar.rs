//! `once --cron`, with servers whose clock the tests move.

use std::{process::Command, time::Duration};

use serde_json::{Value, json};
use tenure_testkit::{Clock, Cluster, Server, ServerKind, TempDir};

use crate::{
    setups::assert_has,
    tool::{Ran, Tenure, opened},
};

const NEW_YORK: &str = "America/New_York";

/// Sets the clock to a time in the format of RFC 3339, and lets it run.
fn set(clock: &Clock, time: &str) {
    let date = Command::new("date").args(["-d", time, "+%s"]).output().unwrap();
    let seconds: i64 = String::from_utf8(date.stdout).unwrap().trim().parse().unwrap();
    clock.step_ms(seconds * 1_000 - clock.now_us() / 1_000);
}

fn clock_at(time: &str) -> Clock {
    let clock = Clock::new();
    set(&clock, time);
    clock
}

fn server_at(time: &str) -> Server {
    Server::builder(ServerKind::Redis70).clock(clock_at(time)).start()
}

/// Calls a job whose command prints its period.
fn call(once: Tenure, key: &str, options: &[&str]) -> Ran {
    once.args(options.iter().copied()).args([key, "printenv", "TENURE_PERIOD"]).run()
}

const NEW_YEAR: &str = "2027-01-01T00:00-05:00";

/// A year of jobs in New York: the time of a call, the job, whether it is forced, and the period
/// that it runs for.
const YEAR: [(&str, &str, bool, Option<&str>); 22] = [
    // The end of February. The record of a month outlasts the month.
    ("2027-02-01T00:00-05:00", "@monthly", false, Some("2027-02-01T00:00:00-05:00")),
    ("2027-02-28T23:55-05:00", "@monthly", false, None),
    ("2027-02-28T23:59:30-05:00", "@monthly", false, Some("2027-03-01T00:00:00-05:00")),
    ("2027-03-01T00:00-05:00", "@monthly", false, None),
    // Summer time begins on March 14, and skips 02:30.
    ("2027-03-13T02:30-05:00", "30 2 * * *", false, Some("2027-03-13T02:30:00-05:00")),
    ("2027-03-13T07:30-05:00", "30 7 * * *", false, Some("2027-03-13T07:30:00-05:00")),
    ("2027-03-14T03:00-04:00", "30 2 * * *", false, Some("2027-03-14T03:00:00-04:00")),
    ("2027-03-14T03:30-04:00", "30 2 * * *", false, None),
    ("2027-03-14T07:30-04:00", "30 7 * * *", false, Some("2027-03-14T07:30:00-04:00")),
    // Calls by hand leave the next morning's run alone.
    ("2027-03-14T16:00-04:00", "30 7 * * *", false, None),
    ("2027-03-14T23:00-04:00", "30 7 * * *", true, Some("2027-03-14T07:30:00-04:00")),
    ("2027-03-15T02:30-04:00", "30 2 * * *", false, Some("2027-03-15T02:30:00-04:00")),
    ("2027-03-15T07:30-04:00", "30 7 * * *", false, Some("2027-03-15T07:30:00-04:00")),
    // It ends on November 7, and repeats 01:30.
    ("2027-11-07T01:30-04:00", "30 1 * * *", false, Some("2027-11-07T01:30:00-04:00")),
    ("2027-11-07T01:31-04:00", "30 * * * *", false, Some("2027-11-07T01:30:00-04:00")),
    ("2027-11-07T01:30-05:00", "30 1 * * *", false, None),
    ("2027-11-07T01:31-05:00", "30 * * * *", false, Some("2027-11-07T01:30:00-05:00")),
    ("2027-11-08T01:30-05:00", "30 1 * * *", false, Some("2027-11-08T01:30:00-05:00")),
    // A leap year.
    ("2028-02-28T12:00-05:00", "0 12 28-31 * *", false, Some("2028-02-28T12:00:00-05:00")),
    ("2028-02-29T12:00-05:00", "0 12 28-31 * *", false, Some("2028-02-29T12:00:00-05:00")),
    ("2028-03-01T12:00-05:00", "0 12 28-31 * *", false, None),
    ("2028-03-28T12:00-04:00", "0 12 28-31 * *", false, Some("2028-03-28T12:00:00-04:00")),
];

fn lives_through_the_year(clock: &Clock, once: impl Fn() -> Tenure) {
    for (time, cron, is_forced, period) in YEAR {
        set(clock, time);
        // A single attempt must not fail because the host is busy.
        let mut options = vec!["--cron", cron, "--tz", NEW_YORK, "--node-limit", "5"];
        if is_forced {
            options.push("--force");
        }
        let ran = call(once(), cron, &options).code(0).silent();
        assert_eq!(ran.stdout.lines().next(), period, "{cron} at {time}");
    }
}

#[test]
fn each_scheduled_time_of_a_year_runs_once_with_one_server() {
    let server = server_at(NEW_YEAR);
    lives_through_the_year(server.clock(), || Tenure::to("once").server(&server));
}

#[test]
fn each_scheduled_time_of_a_year_runs_once_with_three_servers() {
    let clock = clock_at(NEW_YEAR);
    let servers = ServerKind::ALL.map(|kind| Server::builder(kind).clock(clock.clone()).start());
    opened(&servers);
    let urls = servers.each_ref().map(|server| server.url() + "?durable=yes").join(",");
    lives_through_the_year(&clock, || Tenure::to("once").url(&urls));
}

#[test]
fn each_scheduled_time_of_a_year_runs_once_with_a_cluster() {
    let clock = clock_at(NEW_YEAR);
    // No step of the clock may make a node seem silent.
    let timeout = Duration::from_secs(1_000 * 86_400);
    let cluster = Cluster::builder(ServerKind::Redis70).replicas(0).node_timeout(timeout);
    let cluster = cluster.clock(clock.clone()).start();
    lives_through_the_year(&clock, || Tenure::to("once").url(&cluster.url()));
}

#[test]
fn each_scheduled_time_of_a_year_runs_once_with_the_store() {
    let clock = clock_at(NEW_YEAR);
    let directory = TempDir::new();
    let store = format!("file://{}", directory.path().join("locks.db").display());
    lives_through_the_year(&clock, || Tenure::to("once").url(&store).clock(&clock));
}

#[test]
fn the_zone_is_the_hosts_and_the_tolerance_can_be_chosen() {
    let server = server_at("2027-06-01T09:00+05:30");
    let hourly = |options: &[&str]| {
        let once = Tenure::to("once").server(&server).env("TZ", "Asia/Kolkata");
        call(once.args(["--cron", "@hourly"]), "job", options).code(0).silent()
    };
    hourly(&[]).stdout("2027-06-01T09:00:00+05:30\n");
    set(server.clock(), "2027-06-01T09:52+05:30");
    hourly(&[]).stdout("");
    let early = hourly(&["--tolerance", "10m", "--report", "1"]).stdout;
    assert_has(&early, &["+05:30\n{", "\"period\":\"2027-06-01T10:00:00+05:30\""]);
}

#[test]
fn hosts_that_disagree_are_told_so_even_if_they_are_quiet() {
    let server = server_at("2027-06-01T00:00Z");
    let host = |cron: &str, zone: &str, options: &[&str]| {
        let once = Tenure::to("once").server(&server).args(["-q", "-E", "0", "--label", zone]);
        call(once.args(["--cron", cron, "--tz", zone]), "job", options)
    };
    host("@daily", "UTC", &[]).code(0).stdout("2027-06-01T00:00:00+00:00\n").silent();
    host("0 0 * * *", "UTC", &[]).code(0).stdout("").silent();
    set(server.clock(), "2027-06-01T00:00-04:00");
    let both = ["disagree", "in America/New_York", "but UTC ran it", "in UTC", "--force"];
    host("@daily", NEW_YORK, &[]).code(78).stdout("").mentions(&both);
    let report = host("0 4 * * *", "UTC", &["--wait", "1h", "--report", "1"]).code(78).stdout;
    assert_has(&report, &["\"outcome\":\"other_calendar\""]);
    let forced = host("@daily", NEW_YORK, &["--force"]).code(0);
    forced.stdout("2027-06-01T00:00:00-04:00\n").mentions(&["has changed", "in UTC"]);
    host("@daily", "UTC", &[]).code(78).stdout("");
    set(server.clock(), "2027-06-03T00:00Z");
    let later = host("@daily", "UTC", &[]).code(0);
    later.stdout("2027-06-03T00:00:00+00:00\n").mentions(&["has changed", NEW_YORK]);
}

#[test]
fn status_shows_the_next_run_and_a_missed_one() {
    let server = server_at("2027-03-13T07:30-05:00");
    let once = || Tenure::to("once").server(&server);
    let daily = || call(once(), "job", &["--cron", "30 7 * * *", "--tz", NEW_YORK]).code(0);
    let status = || Tenure::to("status").server(&server).args(["job"]);
    let schedule = || {
        let line = status().args(["--json"]).run().code(1).stdout;
        serde_json::from_str::<Value>(&line).unwrap()["schedule"].take()
    };
    daily();
    let text = status().run().code(1).stdout;
    assert_has(&text, &["next run: 2027-03-14T07:30:00-04:00, in 22 h, by", NEW_YORK]);
    assert!(!text.contains("missed"), "{text}");
    assert_eq!(schedule()["missed"], false);

    set(server.clock(), "2027-03-14T08:30-04:00");
    assert_has(&status().run().stdout, &["missed run: 2027-03-14T07:30:00-04:00\n"]);
    let mut missed = schedule();
    assert_eq!(missed["next_in_ms"].take().as_u64().unwrap() / 3_600_000, 22);
    let expected = json!({
        "cron": "30 7 * * *",
        "tz": NEW_YORK,
        "next": "2027-03-15T07:30:00-04:00",
        "next_in_ms": null,
        "missed": true,
        "missed_at": "2027-03-14T07:30:00-04:00",
    });
    assert_eq!(missed, expected);

    daily().stdout("2027-03-14T07:30:00-04:00\n");
    assert_eq!(schedule()["missed"], false);
    call(once(), "job", &["--every", "1d"]).code(0);
    assert_eq!(schedule(), Value::Null, "the job has left its calendar");
}

/// No server listens, so a request would end with 69.
#[test]
fn a_bad_calendar_is_refused_with_its_field_before_anything_is_sent() {
    let directory = TempDir::new();
    let nowhere = format!("redis+unix://{}", directory.path().join("socket").display());
    let once = || Tenure::to("once").url(&nowhere);
    for (cron, zone, parts) in [
        ("60 7 * * *", "UTC", &["minute", "60"][..]),
        ("0 24 * * *", "UTC", &["hour", "24"]),
        ("0 0 30 feb *", "UTC", &["day of month"]),
        ("0 0 * 13 *", "UTC", &["month", "13"]),
        ("0 0 * * someday", "UTC", &["day of week", "someday"]),
        ("@reboot", "UTC", &["@reboot"]),
        ("30", "UTC", &["in quotes"]),
        ("@daily", "Mars/Olympus", &["time zone", "Mars/Olympus"]),
    ] {
        call(once(), "job", &["--cron", cron, "--tz", zone]).code(64).mentions(parts);
    }
    let unknown_zone = once().env("TZ", "Mars/Olympus");
    call(unknown_zone, "job", &["--cron", "@daily"]).code(64).mentions(&["host's", "--tz"]);
}
