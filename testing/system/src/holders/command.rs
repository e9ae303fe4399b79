//! The holder that uses `tenure run`: a hold is the life of a shell under the lock.

use std::io::{self, BufRead, BufReader};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::process::{Command, Output, Stdio};
use std::thread;
use std::time::Duration;

use serde_json::json;

use super::rust::{RETRY, SETTINGS, Turn, Worker, is_over, next_step, now, read_tasks};
use crate::installed;

/// Performs the tasks on the standard input, with a thread for each worker.
pub(super) fn main() {
    thread::scope(|scope| {
        let start = |worker: Worker, turns: Vec<Turn>| {
            if worker.0 < MAX_WORKERS {
                scope.spawn(move || {
                    for turn in turns.iter().cycle().take_while(|_| !is_over()) {
                        take_turn(worker, turn);
                        thread::sleep(Duration::from_micros(turn.rest));
                    }
                });
            }
        };
        read_tasks(|| {}, start);
    });
}

fn take_turn(worker: Worker, turn: &Turn) {
    worker.wait(turn);
    loop {
        let (has_held, output) = run(worker, turn).expect("run the command under setpriv");
        match output.status.code() {
            Some(0) => return,
            Some(BUSY) => return worker.record("Busy", json!({})),
            _ => worker.fail(&String::from_utf8_lossy(&output.stderr)),
        }
        if has_held {
            return;
        }
        thread::sleep(RETRY);
        if turn.wait.is_some() {
            return worker.record("Cancel", json!({}));
        }
    }
}

/// Returns whether the job ran, and how the command ended.
fn run(worker: Worker, turn: &Turn) -> io::Result<(bool, Output)> {
    let (ours, theirs) = UnixStream::pair()?;
    let theirs = OwnedFd::from(theirs);
    let child = command(turn).stdin(theirs.try_clone()?).stdout(theirs).spawn()?;
    let mut job = BufReader::new(ours);
    let mut line = String::new();
    job.read_line(&mut line)?;
    let numbers: Vec<u64> = line.trim().split([' ', ',']).flat_map(str::parse).collect();
    if let Some((&token, slots)) = numbers.split_first() {
        worker.record("Begin", json!({ "token": token, "slots": slots }));
        let done = now() + turn.hold;
        worker.count("read", turn, token);
        let mut is_lost = false;
        while !is_lost && let Some(step) = next_step(done) {
            job.get_ref().set_read_timeout(Some(step))?;
            is_lost = job.read_line(&mut line).is_ok();
        }
        worker.record("End", json!({ "loss": is_lost.then_some("the job was ended") }));
        if !is_lost {
            worker.count("write", turn, token);
        }
    }
    drop(job);
    Ok((!numbers.is_empty(), child.wait_with_output()?))
}

fn command(turn: &Turn) -> Command {
    // The command must die with this process, as a library does.
    let mut command = Command::new("setpriv");
    command.args(["--pdeathsig", "KILL"]);
    command.arg(installed::command().expect("the command").program());
    command.args(["run", &format!("--ttl={}ms", SETTINGS.ttl / 1000)]);
    command.args(turn.wait.map(|wait| match wait / 1000 {
        0 => "--no-wait".to_owned(),
        millis => format!("--wait={millis}ms"),
    }));
    if let Some((permits, limit)) = turn.permits() {
        command.args([format!("--permits={permits}"), format!("--limit={limit}")]);
    }
    command.args((turn.claim == "Read").then_some("--shared"));
    command
        .args(turn.set.iter().filter(|key| **key != turn.key).map(|key| format!("--also={key}")));
    command
        .args(["-c", JOB, &turn.key])
        .env("TENURE_SERVERS", &SETTINGS.url)
        .stderr(Stdio::piped());
    command
}

/// Reports its grant and a loss, and ends with its input.
const JOB: &str = "trap 'echo lost; exit' TERM; echo $TENURE_FENCE $TENURE_SLOT; read line; true";
const BUSY: i32 = 75;
/// Workloads have more workers to fill the batches and pools of a client, which commands do not
/// share.
const MAX_WORKERS: usize = 3;
