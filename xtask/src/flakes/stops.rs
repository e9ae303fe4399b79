//! Stops test programs and their servers at random moments, as a paused virtual machine does.

use std::hash::{BuildHasher as _, RandomState};
use std::process::Command;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::Duration;

use crate::command::{CommandFailure, run_quietly};

/// Stops descendants of the process `cargo` for a second at a time, until the sender of `end` is
/// dropped. Returns how often it did.
pub(super) fn until(end: &Receiver<()>, cargo: u32) -> Result<u32, CommandFailure> {
    let mut stops = 0;
    while end.recv_timeout(Duration::from_millis(random(MAX_GAP_MS)))
        == Err(RecvTimeoutError::Timeout)
    {
        let whom = match random(3) {
            0 => Whom::Programs,
            1 => Whom::Servers,
            _ => Whom::Both,
        };
        let table = run_quietly(Command::new("ps").args(["-A", "-o", "pid=,ppid=,stat=,comm="]))?;
        let pids = choose(&table, cargo, whom);
        if !pids.is_empty() {
            stop_for_a_second(&pids)?;
            stops += 1;
        }
    }
    Ok(stops)
}

/// The tests then run for half of the time.
const MAX_GAP_MS: u64 = 2_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Whom {
    Programs,
    Servers,
    Both,
}

/// The descendants of `root` in the output of `ps`, parents first. Leaves out those that a test has
/// stopped itself, since it would not expect them to continue.
fn choose(table: &str, root: u32, whom: Whom) -> Vec<u32> {
    let processes: Vec<_> = table.lines().filter_map(Process::parse).collect();
    let mut chosen = Vec::new();
    let mut parents = vec![root];
    while let Some(parent) = parents.pop() {
        for process in processes.iter().filter(|process| process.parent == parent) {
            parents.push(process.pid);
            let group = if process.is_server { Whom::Servers } else { Whom::Programs };
            if !process.is_stopped && (whom == group || whom == Whom::Both) {
                chosen.push(process.pid);
            }
        }
    }
    chosen
}

struct Process {
    pid: u32,
    parent: u32,
    is_stopped: bool,
    is_server: bool,
}

impl Process {
    fn parse(line: &str) -> Option<Self> {
        let mut words = line.split_whitespace();
        Some(Self {
            pid: words.next()?.parse().ok()?,
            parent: words.next()?.parse().ok()?,
            is_stopped: words.next()?.starts_with('T'),
            is_server: words.any(|word| word.ends_with("-server")),
        })
    }
}

/// Parents stop first and continue last. Otherwise `tenure run` would see its command stopped, take
/// that for Ctrl-Z, and stop itself for good.
fn stop_for_a_second(pids: &[u32]) -> Result<(), CommandFailure> {
    // The shell ignores Ctrl-C, so that nothing stays stopped. A process may have ended meanwhile.
    const SCRIPT: &str = "trap '' HUP INT; kill -s STOP $1; sleep 1; kill -s CONT $2; true";
    let mut pids: Vec<_> = pids.iter().map(u32::to_string).collect();
    let mut shell = Command::new("sh");
    shell.args(["-c", SCRIPT, "sh", &pids.join(" ")]);
    pids.reverse();
    run_quietly(shell.arg(pids.join(" "))).map(drop)
}

/// A number below `limit`. Each `RandomState` has other keys.
fn random(limit: u64) -> u64 {
    RandomState::new().hash_one(()) % limit
}

#[cfg(test)]
mod tests {
    use super::{Whom, choose};

    #[test]
    fn only_running_descendants_are_stopped_and_parents_first() {
        let table = "5 30 S tenure\n10 1 S cargo\n11 1 Ssl redis-server\n30 10 Sl contract-1f\n\
            31 30 Sl valkey-server\n32 30 Tl redis-server\n";
        assert_eq!(choose(table, 10, Whom::Both), [30, 5, 31]);
        assert_eq!(choose(table, 10, Whom::Programs), [30, 5]);
        assert_eq!(choose(table, 10, Whom::Servers), [31]);
    }
}
