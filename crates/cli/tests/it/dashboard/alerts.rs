//! The alert rules of the manual, and the gauges that they read. No page is open here.

use std::{collections::BTreeMap, fs, process::Command};

use serde_json::{Value, json};
use tenure_testkit::cli::{PATIENCE, assert_has, at};
use tenure_testkit::{Clock, Server, ServerKind, TempDir, eventually};

use super::Dashboard;

/// An alert, a series that it reads, and its value in health and in trouble.
const CASES: [(&str, &str, &str, &str); 15] = [
    ("TenureLocksUnknown", "up{job=\"tenure\"}", "1", "0"),
    ("TenureLocksUnknown", "tenure_dashboard_up", "1", "0"),
    ("TenureTooManyLocks", "tenure_dashboard_truncated", "0", "1"),
    ("TenureServerGrantsNoLocks", "tenure_voting_servers", "3", "2"),
    ("TenureSetupUnsafe", "tenure_doctor_findings{severity=\"critical\"}", "0", "1"),
    ("TenureLockStuck", "tenure_longest_ordinary_hold_seconds", "900", "901"),
    ("TenureLockBlocked", "tenure_locks{state=\"blocked\"}", "0", "1"),
    ("TenureLongWait", "tenure_longest_ordinary_wait_seconds", "300", "301"),
    ("TenureLockNeverExpires", "tenure_locks{state=\"no_expiry\"}", "0", "1"),
    ("TenureJobFailed", "tenure_failed_jobs", "0", "1"),
    ("TenureJobMissed", "tenure_missed_jobs", "0", "1"),
    ("TenureJobOverdue", "tenure_overdue_jobs", "0", "1"),
    ("TenureJobHangs", "tenure_longest_run_seconds", "3600", "3601"),
    ("TenureJobVanished", "tenure_vanished_jobs", "0", "1"),
    ("TenureScheduleUnknown", "tenure_missed_jobs", "0", "stale"),
];

/// A test for promtool: a quarter of an hour each of health, of this trouble, and of health.
fn rule_test(alert: &str, troubled: &str, bad: &str) -> Value {
    let mut healthy = BTreeMap::from(CASES.map(|(_, series, good, _)| (series, good)));
    healthy.insert("tenure_servers", "3");
    let input = healthy.into_iter().map(|(series, good)| {
        let middle = if series == troubled { bad } else { good };
        let values = [[good; 15], [middle; 15], [good; 15]].concat().join(" ");
        json!({ "series": series, "values": values })
    });
    let firing =
        |time, samples| json!({ "expr": FIRING, "eval_time": time, "exp_samples": samples });
    let only = json!([{ "labels": format!("{{alertname=\"{alert}\"}}"), "value": 1 }]);
    json!({
        "interval": "1m",
        "input_series": input.collect::<Value>(),
        "promql_expr_test": [firing("14m", json!([])), firing("29m", only), firing("31m", json!([]))],
    })
}

/// The rules of the manual, in each language.
fn rules() -> [&'static str; 2] {
    let pages = [
        include_str!("../../../../../docs/operating.md"),
        include_str!("../../../../../docs/zh-CN/operating.md"),
    ];
    pages.map(|page| {
        let mut blocks = page.split("```").filter_map(|block| block.strip_prefix("yaml\n"));
        blocks.find(|block| block.starts_with("groups:")).unwrap()
    })
}

#[track_caller]
fn run_promtool(tests: &[Value]) {
    let dir = TempDir::new();
    let tests = json!({ "rule_files": ["rules.yml"], "tests": tests });
    fs::write(dir.path().join("tests.yml"), tests.to_string()).unwrap();
    for rules in rules() {
        fs::write(dir.path().join("rules.yml"), rules).unwrap();
        let mut promtool = Command::new("promtool");
        promtool.args(["test", "rules", "tests.yml"]).current_dir(dir.path());
        let ran = promtool.output().unwrap();
        assert!(ran.status.success(), "{ran:?}");
    }
}

#[test]
#[ignore = "needs promtool"]
fn each_documented_alert_fires_and_resolves() {
    for line in rules().into_iter().flat_map(str::lines) {
        if let Some((_, alert)) = line.split_once("alert: ") {
            assert!(CASES.iter().any(|case| case.0 == alert), "{alert} has no test");
        }
    }
    run_promtool(&CASES.map(|(alert, series, _, bad)| rule_test(alert, series, bad)));
}

/// Checks which alerts a new dashboard raises, if its gauges stay as they are for half an hour.
#[track_caller]
fn assert_alerts(server: &Server, expected: &[&str]) {
    let dashboard = Dashboard::start(server);
    let mut metrics = String::new();
    eventually(PATIENCE, "the dashboard has read all locks", || {
        metrics = dashboard.text("metrics");
        metrics.contains("\ntenure_dashboard_up 1\n") && metrics.contains("\ntenure_waiters ")
    });
    // The findings are about the test's server.
    let is_sample = |line: &&str| line.starts_with("tenure_") && !line.starts_with("tenure_doctor");
    let samples = metrics.lines().filter(is_sample).filter_map(|line| line.split_once(' '));
    let input =
        samples.map(|(series, value)| json!({ "series": series, "values": format!("{value}x30") }));
    let firing = |name| json!({ "labels": format!("{{alertname=\"{name}\"}}"), "value": 1 });
    run_promtool(&[json!({
        "interval": "1m",
        "input_series": input.collect::<Value>(),
        "promql_expr_test": [{
            "expr": FIRING,
            "eval_time": "30m",
            "exp_samples": expected.iter().map(firing).collect::<Value>(),
        }],
    })]);
}

const FIRING: &str = "count by (alertname) (ALERTS{alertstate=\"firing\"})";

#[test]
#[ignore = "needs promtool"]
fn a_hung_holder_raises_an_alert_but_a_leader_a_job_and_a_minimum_hold_do_not() {
    let server = Server::builder(ServerKind::Redis70).clock(Clock::new()).start();
    let tenure = |line| at(&server.url(), line);
    let start = |line| tenure(line).sh("echo; exec sleep 600").start();
    let has_waiter = |line| tenure(line).run().stdout.contains("\"waiting\":1");
    let leader = start("elect --ttl 5h scheduler");
    let job = start("once --every 1w --ttl 5h backup");
    leader.lines(1);
    job.lines(1);
    let _candidate = start("elect --ttl 5h scheduler");
    eventually(PATIENCE, "the candidate waits", || has_waiter("status --json scheduler"));
    let _late_host = start("once --every 1w --ttl 5h --wait 5h backup");
    eventually(PATIENCE, "the late host waits", || has_waiter("status --json backup"));
    tenure("run --min-hold 5h report true").run().code(0);
    server.clock().step_ms(HOUR_MS / 2);
    assert_alerts(&server, &[]);

    let hung = start("run --ttl 5h sync");
    hung.lines(1);
    server.clock().step_ms(HOUR_MS / 3);
    assert_alerts(&server, &["TenureLockStuck"]);
    let list = tenure("list").run().stdout;
    let row = |key| list.lines().find(|line| line.starts_with(key)).unwrap();
    assert_has(row("sync"), &["20 min"]);
    assert!(row("scheduler").ends_with("leader") && !row("sync").ends_with("leader"), "{list}");
}

/// Scrapes until the metrics have all these lines.
fn until_scraped(dashboard: &Dashboard, lines: &[&str]) {
    eventually(PATIENCE, &lines.join(", "), || {
        let metrics = dashboard.text("metrics");
        lines.iter().all(|line| metrics.lines().any(|found| found == *line))
    });
}

const HOUR_MS: i64 = 3_600_000;

#[test]
fn a_stopped_job_is_overdue_and_then_vanished_until_it_is_retired() {
    let server = Server::builder(ServerKind::Redis70).clock(Clock::new()).start();
    let tenure = |line| at(&server.url(), line).run();
    tenure("once --every 1d daily true").code(0);
    tenure("once --period v1 migration true").code(0);
    server.clock().step_ms(47 * HOUR_MS);
    assert_has(&tenure("status --json daily").stdout, &["\"overdue\":false"]);

    server.clock().step_ms(2 * HOUR_MS);
    let dashboard = Dashboard::start(&server);
    until_scraped(&dashboard, &["tenure_overdue_jobs 1", "tenure_vanished_jobs 0"]);
    assert_has(&tenure("status daily").stdout, &["overdue"]);
    assert_has(&tenure("list").stdout, &["overdue"]);

    // Both records expire, but nobody expects another run of the migration.
    server.clock().step_ms(7 * 24 * HOUR_MS);
    until_scraped(&dashboard, &["tenure_overdue_jobs 0", "tenure_vanished_jobs 1"]);
    dashboard.running.until_it_says("daily");
    tenure("retire daily").code(0).mentions(&["had no record"]);
    until_scraped(&dashboard, &["tenure_overdue_jobs 0", "tenure_vanished_jobs 0"]);
}

#[test]
fn a_run_that_hangs_is_measured_and_cannot_be_retired() {
    let server = Server::builder(ServerKind::Redis70).clock(Clock::new()).start();
    let job = at(&server.url(), "once --every 1d --ttl 5h k").sh("echo; exec sleep 600").start();
    job.lines(1);
    server.clock().step_ms(2 * HOUR_MS);
    let dashboard = Dashboard::start(&server);
    eventually(PATIENCE, "the run has lasted for two hours", || {
        let metrics = dashboard.text("metrics");
        let run = metrics.lines().find_map(|line| line.strip_prefix("tenure_longest_run_seconds "));
        run.is_some_and(|seconds| seconds.parse::<f64>().unwrap() >= 7_200.0)
    });
    at(&server.url(), "retire k").run().code(75);
}
