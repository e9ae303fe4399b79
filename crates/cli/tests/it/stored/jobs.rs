//! The records of runs.

use std::time::Duration;

use serde_json::json;

use super::scene::{Place, Scene, assert_members, in_each_scene};

/// Calls a job, and expects this exit code, and whether its work has run.
#[track_caller]
fn call(scene: &Scene, options: &[&str], code: i32, runs: bool) {
    let ran = scene.command("once", options).sh("echo ran").run();
    ran.code(code).stdout(if runs { "ran\n" } else { "" });
}

pub(super) fn assert_no_job_is_repeated(scene: &Scene) {
    call(scene, &["--every", "1h", "hourly"], 0, false);
    call(scene, &["--period", "发布 v1", "{job}:named"], 0, false);
    call(scene, &["--period", "v1", "failed"], 75, false);
    call(scene, &["--period", "v1", "unfinished"], 75, false);
}

pub(super) fn assert_runs_are_whole(scene: &Scene) {
    for (key, expected) in [
        ("hourly", json!({"state": "succeeded", "attempt": 1})),
        ("{job}:named", json!({"state": "succeeded", "attempt": 1})),
        ("failed", json!({"state": "failed", "attempt": 1, "exit_code": 3})),
        ("unfinished", json!({"state": "started", "attempt": 1, "took_ms": null})),
        ("withdrawn", json!({"state": "failed", "attempt": 0, "took_ms": 0})),
    ] {
        let run = &scene.status(key)["last_run"];
        assert_members(run, &expected);
        assert_members(run, &json!({"holder": "李四 1", "fence": scene.clock.now_us()}));
    }
}

#[test]
fn stored_runs_keep_their_results() {
    in_each_scene("jobs", &Place::all(), assert_runs_are_whole);
}

#[test]
fn a_stored_run_is_not_repeated_in_its_period() {
    in_each_scene("jobs", &Place::all(), assert_no_job_is_repeated);
}

#[test]
fn a_job_continues_from_its_stored_run() {
    in_each_scene("jobs", &Place::all(), |scene| {
        for (key, retries, attempt) in [("withdrawn", "0", 1), ("failed", "1", 2)] {
            call(scene, &["--period", "v1", "--retry", retries, key], 0, true);
            let run = &scene.status(key)["last_run"];
            assert_members(run, &json!({"state": "succeeded", "attempt": attempt}));
        }
        call(scene, &["--period", "发布 v2", "{job}:named"], 0, true);
        scene.clock.advance(Duration::from_secs(3_600));
        call(scene, &["--every", "1h", "hourly"], 0, true);
    });
}

#[cfg(feature = "cron")]
#[test]
fn a_stored_schedule_keeps_its_expression_its_zone_and_its_period() {
    const CRON: &str = "0 16 * * mon-fri";
    in_each_scene("schedules", &Place::all(), |scene| {
        let schedule =
            json!({"cron": CRON, "tz": "Asia/Shanghai", "next": "2025-06-03T16:00:00+08:00"});
        assert_members(&scene.status("scheduled")["schedule"], &schedule);
        let by = |cron| ["--cron", cron, "--tz", "Asia/Shanghai", "scheduled"];
        call(scene, &by(CRON), 0, false);
        call(scene, &by("0 * * * *"), 78, false);
        scene.clock.advance(Duration::from_secs(24 * 3_600));
        call(scene, &by(CRON), 0, true);
    });
}

#[test]
fn a_stored_retirement_is_no_run() {
    in_each_scene("schedules", &Place::all(), |scene| {
        assert_members(&scene.status("retired")["job"], &json!({"retired": true, "failed": false}));
        assert_members(&scene.status("{job}:named")["job"], &json!({"retired": false}));
    });
}
