//! A job ends just after its primary has died. The client must keep writing the result until the
//! sentinels have promoted a replica, or the finished job is retried there.

use std::time::{Duration, Instant};

use libtest_mimic::Failed;
use tenure::blocking::{Client, Lock};
use tenure::job::{Calendar, JobState, Once, Period};
use tenure_testkit::{Server, ServerKind};

use super::failovers::Failover;
use super::run::{secs, wait_until};
use super::selection::Selection;
use super::stage::{Detection, Stage, replicas_online};
use crate::program::Program;
use crate::{OwnClient, Trouble, build_go_program, installed};

/// The failover for one client and one version of the server.
#[derive(Clone, Copy, Debug)]
pub(super) struct Case {
    client: OwnClient,
    kind: ServerKind,
}

impl Case {
    /// Python stands for all clients with Rust's engine.
    pub(super) fn all(selection: Selection, seed: u64) -> Vec<Self> {
        let kinds = selection.kinds(None, seed).into_iter();
        let clients = [OwnClient::Go, OwnClient::Python];
        kinds.flat_map(|kind| clients.map(|client| Self { client, kind })).collect()
    }

    pub(super) fn name(&self) -> String {
        format!("job_failover::{}::{}", self.client.name(), self.kind.name())
    }

    /// Builds or finds the client's program, so that no build keeps the host busy during a run.
    pub(super) fn prepare(&self) -> Result<(), Trouble> {
        match self.client {
            OwnClient::Go => build_go_program(),
            _ => installed::ensure_python_package(),
        }
    }

    pub(super) fn check(&self) -> Result<(), Failed> {
        let site = Stage::Sentinel.start_with(self.kind, Detection::Default);
        let failover = Failover::of(&site.servers);
        wait_until("all replicas follow", || {
            replicas_online(failover.old) == failover.replicas.len()
        });
        let url = site.servers.url();
        let job = Client::connect(&url)?.lock(KEY);
        leave_due(&job)?;
        let mut instances = [self.start_instance(&url)?, self.start_instance(&url)?];
        wait_until("one instance runs the job", || runs_begun(&mut instances) == 1);
        wait_until("the replicas have the start", || {
            failover.replicas.iter().all(|replica| record_at(replica) == record_at(failover.old))
        });

        failover.old.kill();
        let died = Instant::now();
        for instance in &mut instances {
            instance.expect("end-runs", "set")?;
        }
        failover.promoted();
        let outage = died.elapsed();

        // No run can follow a recorded success, so the count is final then.
        wait_until("a success is recorded", || has_succeeded(&job));
        let runs = runs_begun(&mut instances);
        let figures = format!("runs: {runs}, outage: {outage:.0?}");
        println!("{}: {figures}", self.name());
        if outage < MIN_OUTAGE {
            return Err(format!("the failover was too quick to prove anything; {figures}").into());
        }
        if runs != 1 {
            return Err(format!("the finished job was repeated; {figures}").into());
        }
        Ok(())
    }

    fn start_instance(&self, url: &str) -> Result<Program, Trouble> {
        let command = self.client.command(&installed::python()?)?;
        let mut instance = Program::start_at(self.client.name(), command, url, TTL)?;
        instance.expect(&format!("job {KEY}"), "started")?;
        Ok(instance)
    }
}

/// Gives the job a record without an attempt, since a loop catches up only on a job with a record.
fn leave_due(job: &Lock) -> Result<(), Trouble> {
    let yearly = Period::cron(Calendar::new("@yearly", "UTC")?);
    let Once::Due(run) = job.once(&yearly)? else {
        return Err("a new job is not due".into());
    };
    Ok(run.withdraw()?)
}

fn runs_begun(instances: &mut [Program]) -> u32 {
    let count = |instance: &mut Program| -> u32 {
        let answer = instance.ask("runs").expect("an instance that answers");
        let count = answer.strip_prefix("runs ").and_then(|count| count.parse().ok());
        count.expect("a number of runs")
    };
    instances.iter_mut().map(count).sum()
}

fn record_at(server: &Server) -> Option<String> {
    let reply = server.cmd(&["GET", &format!("{{{KEY}}}:tenure.run.cron")]);
    reply.text().map(str::to_owned)
}

/// False also while the sentinels name no primary that answers.
fn has_succeeded(job: &Lock) -> bool {
    let last = job.last_run().ok().flatten();
    last.is_some_and(|run| matches!(run.state, JobState::Succeeded { .. }))
}

const KEY: &str = "report";

/// What the manual advises for the default detection of Sentinel.
const TTL: Duration = secs(70);

/// Twice the time for which a client writes a result at any TTL. The default detection takes 30 s.
const MIN_OUTAGE: Duration = secs(20);
