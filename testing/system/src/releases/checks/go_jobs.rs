//! The release's Go client shares a job with today's Go client and with today's command.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use tenure_testkit::{
    Deployment, PATIENCE, Process, Ran, ServerKind, Setup, TempDir, Tool, eventually,
};

use crate::releases::build::go_job_programs;
use crate::releases::jobs::end;
use crate::releases::versions::{Versions, frozen_server};

/// Each version sees that the other's run is under way, and then that it is done.
pub(super) fn a_job_runs_once(versions: &Versions) {
    let [old_go, todays_go] = go_job_programs().expect("build the Go programs");
    let place = frozen_server(ServerKind::Redis70);
    let url = place.url();
    let dir = TempDir::new();
    let command = |tool: &Tool, key: &str| {
        let mut command = tool.command(&url);
        command.args(["once", "--ttl", "1h", "--cron", "@yearly", "--tz", "UTC", key, "--"]);
        command.args(["sh", "-c", "echo run >>\"$0\"; read -r line || true"]);
        command.arg(dir.path().join(key));
        command
    };
    let callers: [&dyn Fn(&str) -> Command; 4] = [
        &|key| go_job(&old_go, "once", &url, key, dir.path()),
        &|key| go_job(&todays_go, "once", &url, key, dir.path()),
        &|key| command(&versions.old, key),
        &|key| command(&versions.today, key),
    ];
    for (number, first) in callers.iter().enumerate() {
        let key = format!("job-{number}");
        let runs = || lines(dir.path(), &key).len();
        let job = Process::start(first(&key).stdin(Stdio::piped()));
        eventually(PATIENCE, "the job begins", || runs() == 1);
        for other in callers {
            Ran::of(&mut other(&key)).code(75);
        }
        end(job);
        for other in callers {
            Ran::of(&mut other(&key)).code(0);
        }
        assert_eq!(runs(), 1);
    }
}

/// A rollout and its rollback: the loops run alone and side by side, and no time runs twice.
pub(super) fn loops_share_the_scheduled_times(_: &Versions) {
    const KEY: &str = "loop";
    let [old_go, todays_go] = go_job_programs().expect("build the Go programs");
    let place = Deployment::start(Setup::Server);
    let dir = TempDir::new();
    let start = |program: &Path| {
        Process::start(go_job(program, "loop", &place.url(), KEY, dir.path()).stdin(Stdio::piped()))
    };
    let wait_for_runs = |count| {
        let goal = lines(dir.path(), KEY).len() + count;
        eventually(PATIENCE, "the job runs", || lines(dir.path(), KEY).len() >= goal);
    };
    let mut running = start(&old_go);
    wait_for_runs(1);
    for program in [&todays_go, &old_go] {
        let next = start(program);
        wait_for_runs(2);
        end(running);
        wait_for_runs(1);
        running = next;
    }
    end(running);
    let times = lines(dir.path(), KEY);
    assert_eq!(times.iter().collect::<BTreeSet<_>>().len(), times.len(), "{times:?}");
}

/// The command line of `testing/drivers/go/job`, whose journal has the key's name.
fn go_job(program: &Path, mode: &str, url: &str, key: &str, dir: &Path) -> Command {
    let mut command = Command::new(program);
    command.args([mode, url, key]).arg(dir.join(key));
    command
}

/// The lines of a job's journal, one for each run.
fn lines(dir: &Path, key: &str) -> Vec<String> {
    let journal = fs::read_to_string(dir.join(key)).unwrap_or_default();
    journal.lines().map(str::to_owned).collect()
}
