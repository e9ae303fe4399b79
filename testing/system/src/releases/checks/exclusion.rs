//! Jobs of a release and of today's command exclude each other, and their fencing tokens grow.

use std::thread;

use tenure_testkit::{Deployment, PATIENCE, Ran, ServerKind, Setup, Tool, eventually};

use crate::releases::jobs::{Jobs, KEY, end};
use crate::releases::versions::{Versions, frozen_server};

pub(super) fn jobs_take_turns(versions: &Versions) {
    take_turns_at(versions, &frozen_server(ServerKind::Redis70).url());
    let (_quorum, url) = versions.quorum();
    take_turns_at(versions, &url);
    take_turns_at(versions, &Deployment::start(Setup::Store).url());
}

fn take_turns_at(versions: &Versions, url: &str) {
    let jobs = Jobs::at(url);
    for [holder, other] in versions.both_ways() {
        let label = holder.to_string();
        let job = jobs.hold(holder, &label);
        other.run(url, &format!("run -n {KEY} -- true")).code(75);
        assert_eq!(other.status(url, KEY)["holder"], label);
        end(job);
    }
    let contenders = versions.both_ways().concat();
    thread::scope(|scope| {
        for tool in &contenders {
            scope.spawn(|| contend(tool, &jobs, url));
        }
    });
    assert_eq!(jobs.holds().len(), 2 + contenders.len() * TURNS);
}

/// Shows that each version is refused while a job of the other one runs.
pub(super) fn assert_refusals(versions: &Versions, jobs: &Jobs) {
    for [holder, other] in versions.both_ways() {
        let job = jobs.hold(holder, &holder.to_string());
        Ran::of(&mut jobs.command(other, "run -n --ttl 1h", "intruder")).code(75);
        end(job);
    }
}

const TURNS: usize = 10;

/// Runs short jobs. It does not wait in the queue, so that the attempts of both versions race.
fn contend(tool: &Tool, jobs: &Jobs, url: &str) {
    let label = tool.to_string();
    for _ in 0..TURNS {
        eventually(PATIENCE, &format!("{tool} gets a turn"), || {
            let ran = Ran::of(&mut jobs.command(tool, "run -n --ttl 1h", &label));
            match ran.code {
                Some(0) => true,
                Some(75) => false,
                // The votes were split.
                Some(69) if url.contains(',') => false,
                _ => panic!("{ran}"),
            }
        });
    }
}
