//! Runs the alert rules on samples, with promtool.

use std::{collections::BTreeMap, fs, process::Command};

use serde_json::{Value, json};
use tenure_testkit::cli::PATIENCE;
use tenure_testkit::{TempDir, eventually, workspace_dir};

use super::Dashboard;

/// The value of each series.
pub(super) type Samples = BTreeMap<String, String>;

pub(super) fn shipped_rules() -> String {
    fs::read_to_string(workspace_dir().join("examples/monitoring/alerts.yml")).unwrap()
}

/// Scrapes until the dashboard has read all locks, and has a line that begins with each of these.
pub(super) fn scrape(dashboard: &Dashboard, lines: &[&str]) -> Samples {
    let mut metrics = String::new();
    eventually(PATIENCE, &lines.join(", "), || {
        metrics = dashboard.text("metrics");
        let mut wanted = lines.iter().chain(&["tenure_dashboard_up 1", "tenure_waiters "]);
        wanted.all(|line| metrics.lines().any(|found| found.starts_with(line)))
    });
    // The findings are about the test's server.
    let is_sample = |line: &&str| line.starts_with("tenure_") && !line.starts_with("tenure_doctor");
    let samples = metrics.lines().filter(is_sample).filter_map(|line| line.rsplit_once(' '));
    samples.map(|(series, value)| (series.to_owned(), value.to_owned())).collect()
}

/// Expects these alerts, as `NAME` or `NAME KEY`, after each of the samples has lasted for its minutes.
#[track_caller]
pub(super) fn assert_firing(timeline: &[(&Samples, usize)], expected: &[&str]) {
    assert_firing_with(&shipped_rules(), timeline, expected);
}

/// As [`assert_firing`], with this text in place of the shipped rules.
#[track_caller]
pub(super) fn assert_firing_with(rules: &str, timeline: &[(&Samples, usize)], expected: &[&str]) {
    evaluate(rules, timeline, r#"ALERTS{alertstate="firing"}"#, expected);
}

/// Expects no alert at any time.
#[track_caller]
pub(super) fn assert_quiet(timeline: &[(&Samples, usize)]) {
    evaluate(
        &shipped_rules(),
        timeline,
        r#"count_over_time(ALERTS{alertstate="firing"}[1d])"#,
        &[],
    );
}

#[track_caller]
fn evaluate(rules: &str, timeline: &[(&Samples, usize)], query: &str, expected: &[&str]) {
    let minutes: Vec<_> = timeline.iter().flat_map(|(samples, n)| vec![*samples; *n]).collect();
    let all: BTreeMap<_, _> = minutes.iter().copied().flatten().collect();
    let input = all.into_keys().map(|series| {
        let values = minutes.iter().map(|samples| samples.get(series).map_or("stale", |it| it));
        json!({ "series": series, "values": values.collect::<Vec<_>>().join(" ") })
    });
    let firing = expected.iter().map(|alert| {
        let labels = match alert.split_once(' ') {
            Some((name, key)) => format!("{{alertname={name:?}, key={key:?}}}"),
            None => format!("{{alertname={alert:?}}}"),
        };
        json!({ "labels": labels, "value": 1 })
    });
    let test = json!({
        "interval": "1m",
        "input_series": input.collect::<Value>(),
        "promql_expr_test": [{
            "expr": format!("group by (alertname, key) ({query})"),
            "eval_time": format!("{}m", minutes.len() - 1),
            "exp_samples": firing.collect::<Value>(),
        }],
    });
    let dir = TempDir::new();
    let file = dir.path().join("tests.yml");
    let rule_file = dir.path().join("rules.yml");
    fs::write(&rule_file, rules).unwrap();
    let tests = json!({ "rule_files": [rule_file], "tests": [test] });
    fs::write(&file, tests.to_string()).unwrap();
    let ran = Command::new("promtool").args(["test", "rules"]).arg(file).output().unwrap();
    assert!(ran.status.success(), "{ran:?}");
}
