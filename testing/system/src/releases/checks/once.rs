//! A release and today's command share one job of `tenure once`.

use std::thread;

use tenure_testkit::{Deployment, Ran, ServerKind, Setup, Tool};

use crate::releases::jobs::{Jobs, KEY, end};
use crate::releases::versions::{Versions, frozen_server, quorum_opened_by};

pub(super) fn a_job_runs_once(versions: &Versions) {
    for [first, second] in versions.both_ways() {
        for place in &places(first) {
            // The longest period, whose end a check hardly ever meets.
            for period in ["--every 366d", "--period success", "--cron @yearly --tz UTC"] {
                a_success_is_not_repeated(first, second, place, period);
            }
            a_failure_is_repeated_on_request(first, second, place);
            one_of_many_runs(versions, place);
        }
    }
}

/// `--force` from another zone, and a record with two expressions for the same times.
pub(super) fn other_spellings_repeat_no_run(versions: &Versions) {
    let Versions { old: release, today, .. } = versions;
    let place = frozen_server(ServerKind::Redis70);
    let jobs = Jobs::at(&place.url());
    let once = |tool: &Tool, options: &str, label: &str| {
        Ran::of(&mut jobs.command(tool, &format!("once --ttl 1h {options}"), label))
    };
    let yearly = "--cron @yearly --tz UTC";
    once(release, yearly, "first").code(0);
    once(today, "--cron @yearly --tz Asia/Tokyo --force", "forced").code(0);
    once(release, yearly, "still its schedule").code(0);
    let two = "--cron @yearly --cron @annually --tz UTC";
    once(today, two, "the same schedule").code(0);
    once(today, &format!("{two} --force"), "two-lines").code(0);
    once(release, yearly, "after two lines").code(0);
    assert_eq!(jobs.labels(), ["first", "forced", "two-lines"]);
}

/// The places that both versions share.
fn places(opener: &Tool) -> [Deployment; 3] {
    [frozen_server(ServerKind::Redis70), quorum_opened_by(opener), Deployment::start(Setup::Store)]
}

fn a_success_is_not_repeated(first: &Tool, second: &Tool, place: &Deployment, period: &str) {
    let jobs = Jobs::at(&place.url());
    let options = format!("once --ttl 1h {period}");
    let job = jobs.start(first, &options, "first");
    jobs.wait_for_begin("first");
    Ran::of(&mut jobs.command(second, &options, "second")).code(75);
    end(job);
    Ran::of(&mut jobs.command(second, &options, "second")).code(0);
    assert_eq!(jobs.labels(), ["first"]);
}

fn a_failure_is_repeated_on_request(first: &Tool, second: &Tool, place: &Deployment) {
    let once = |tool: &Tool, options: &str, program: &str| {
        tool.run(&place.url(), &format!("once --period failure {options} {KEY} -- {program}"))
    };
    once(first, "", "false").code(1);
    once(second, "", "true").code(75);
    once(second, "--retry 1", "false").code(1);
    once(first, "--retry 1", "true").code(75);
    let run = &first.status(&place.url(), KEY)["last_run"];
    assert!(run["attempt"] == 2 && run["exit_code"] == 1, "{run}");
}

fn one_of_many_runs(versions: &Versions, place: &Deployment) {
    let jobs = Jobs::at(&place.url());
    let once = |tool: &Tool| Ran::of(&mut jobs.command(tool, "once --period race", "racer"));
    thread::scope(|scope| {
        for tool in versions.both_ways().concat() {
            scope.spawn(move || once(tool));
        }
    });
    assert_eq!(jobs.labels(), ["racer"]);
}
