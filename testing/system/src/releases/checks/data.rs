//! What a release wrote opens whole in today's command.

use std::fs;
use std::process::Command;

use rustix::process::geteuid;
use serde_json::{Value, json};
use tenure_testkit::{
    Deployment, PATIENCE, Process, Ran, ServerKind, Setup, TempDir, Tool, eventually, with_mounts,
};

use crate::releases::jobs::{Jobs, KEY, waiters};
use crate::releases::versions::{Versions, frozen_server};

pub(super) fn a_server_opens_whole(versions: &Versions) {
    for kind in ServerKind::ALL {
        opens_whole(versions, &frozen_server(kind).url());
    }
}

pub(super) fn a_quorum_opens_whole(versions: &Versions) {
    let (_quorum, url) = versions.quorum();
    opens_whole(versions, &url);
}

pub(super) fn a_store_opens_whole(versions: &Versions) {
    opens_whole(versions, &Deployment::start(Setup::Store).url());
}

pub(super) fn the_local_store_is_the_same_file(versions: &Versions) {
    let home = TempDir::new();
    let run = |tool, arguments: &str| Ran::of(at_home(tool, &home, "").args(arguments.split(' ')));
    run(&versions.old, "acquire --local --ttl 1h --label old key").code(0);
    assert_eq!(run(&versions.today, "status --local --json key").json()["holder"], "old");
}

/// The command of a user whose account has this home, so that `--local` spares the real one.
pub(super) fn at_home(tool: &Tool, home: &TempDir, servers: &str) -> Command {
    let account = |user| format!("user{user}:x:{user}:0::{}:/bin/sh\n", home.path().display());
    let accounts = home.path().join("passwd");
    // In a namespace of its own, the user may be root.
    fs::write(&accounts, account(0) + &account(geteuid().as_raw())).expect("write a file");
    let mut command = with_mounts("mount --bind \"$0\" /etc/passwd && exec tenure \"$@\"");
    tool.prepare(command.arg(accounts), servers);
    command
}

fn opens_whole(versions: &Versions, address: &str) {
    let data = Written::by_the_release(versions, address);
    data.assert_whole();
    data.assert_usable();
}

/// Held locks, shares, waiters, fencing tokens and records of runs, which a release wrote.
pub(super) struct Written<'a> {
    versions: &'a Versions,
    address: &'a str,
    /// What `acquire --json` printed for each held lock.
    held: Vec<(&'static str, Value)>,
    /// The same for each of [`SHARES`]; none at a quorum.
    shares: Vec<Value>,
    /// The fencing token of the lock [`RELEASED`].
    last_fencing_token: Value,
    /// The waiters for [`KEY`]. They are stopped, so that they change nothing.
    waiters: Vec<(&'static str, Process)>,
}

const RELEASED: &str = "released";

/// The key and the options of each share.
const SHARES: [(&str, &str); 2] = [("permits", "--limit 3 --permits 2"), ("readers", "--shared")];

/// A job with a calendar, which has the record `run.cron`.
const SCHEDULED: &str = "--cron @yearly --tz UTC scheduled";

impl<'a> Written<'a> {
    pub(super) fn by_the_release(versions: &'a Versions, address: &'a str) -> Self {
        let old = &versions.old;
        let acquire = |key| old.run(address, &format!("acquire --ttl 1h --label ann --json {key}"));
        // The keys beside a lock have other names if it has a hash tag.
        let held = [KEY, "{tag}:1", "größe"].map(|key| (key, acquire(key).code(0).json()));
        let released = acquire(RELEASED).code(0).json();
        old.run(address, &format!("release --token {} {RELEASED}", token(&released))).code(0);
        old.run(address, "once --every 366d --label bob succeeded -- true").code(0);
        old.run(address, "once --period v1 --label bob failed -- false").code(1);
        old.run(address, &format!("once --label bob {SCHEDULED} -- true")).code(0);
        // A quorum has neither shares nor a queue.
        let is_quorum = address.contains(',');
        let mut shares = Vec::new();
        if !is_quorum {
            for (key, options) in SHARES {
                let arguments = format!("acquire {options} --ttl 1h --label ann --json {key}");
                shares.push(old.run(address, &arguments).code(0).json());
            }
        }
        let mut waiters = Vec::new();
        if !is_quorum {
            let jobs = Jobs::at(address);
            waiters.extend(["first", "second"].map(|label| (label, jobs.queue(old, label))));
            waiters.iter().for_each(|(_, waiter)| stop_outside_of_a_transaction(waiter));
        }
        let last_fencing_token = released["fence"].clone();
        Self { versions, address, held: held.into(), shares, last_fencing_token, waiters }
    }

    /// Reads everything with today's command, and changes nothing.
    pub(super) fn assert_whole(&self) {
        let status = |key| self.versions.today.status(self.address, key);
        for (key, acquired) in &self.held {
            let status = status(key);
            assert_eq!(status["holder"], "ann", "{status}");
            assert_eq!(status["last_fence"], acquired["fence"], "{status}");
            // An hour, less the time of the check.
            let left = status["ttl_ms"].as_u64().unwrap_or_default();
            assert!((1_800_000..=3_600_000).contains(&left), "{status}");
            if *key == KEY {
                let labels: Vec<_> = self.waiters.iter().map(|(label, _)| *label).collect();
                assert_eq!(waiters(&status), labels, "{status}");
            }
        }
        let released = status(RELEASED);
        assert_eq!(released["held"], false, "{released}");
        assert_eq!(released["last_fence"], self.last_fencing_token, "{released}");
        for state in ["succeeded", "failed"] {
            let run = &status(state)["last_run"];
            assert!(run["state"] == state && run["holder"] == "bob", "{run}");
        }
        let job = status("scheduled");
        assert_eq!(job["last_run"]["state"], "succeeded", "{job}");
        assert_eq!(job["schedule"]["cron"], "@yearly", "{job}");
        assert_eq!(job["schedule"]["tz"], "UTC", "{job}");
        if !self.shares.is_empty() {
            assert_one_share(&status("permits"), 2, Some(3));
            assert_one_share(&status("readers"), 1, None);
        }
    }

    /// Goes on with today's command where the release has left off.
    pub(super) fn assert_usable(mut self) {
        self.waiters.clear();
        let run = |arguments: &str| self.versions.today.run(self.address, arguments);
        for (key, acquired) in &self.held {
            let token = token(acquired);
            run(&format!("run -n {key} -- true")).code(75);
            run(&format!("extend --ttl 1h --token {token} {key}")).code(0);
            run(&format!("release --token {token} {key}")).code(0);
            let next = run(&format!("acquire --ttl 1m --json {key}")).code(0).json();
            assert!(next["fence"].as_u64() > acquired["fence"].as_u64(), "{next} after {acquired}");
        }
        run("once --every 366d succeeded -- false").code(0);
        run("once --period v1 failed -- true").code(75);
        run(&format!("once {SCHEDULED} -- false")).code(0);
        run("once --cron @monthly --tz UTC scheduled -- true").code(78);
        for ((key, options), acquired) in SHARES.iter().zip(&self.shares) {
            let token = token(acquired);
            run(&format!("run -n {key} -- true")).code(75);
            run(&format!("extend --ttl 1h --token {token} {key}")).code(0);
            run(&format!("release --token {token} {key}")).code(0);
            let next = run(&format!("acquire -n {options} --ttl 1m --json {key}")).code(0).json();
            assert_eq!(next["slots"], acquired["slots"], "{next} after {acquired}");
            assert!(next["fence"].as_u64() > acquired["fence"].as_u64(), "{next} after {acquired}");
        }
    }
}

#[track_caller]
fn assert_one_share(status: &Value, permits: u32, limit: Option<u32>) {
    assert_eq!(status["share_count"], 1, "{status}");
    let share = &status["shares"][0];
    assert_eq!(share["holder"], "ann", "{status}");
    assert_eq!(share["permits"], permits, "{status}");
    assert_eq!(share["limit"], json!(limit), "{status}");
}

fn token(acquired: &Value) -> &str {
    acquired["token"].as_str().expect("a token")
}

/// Stops a process at a moment at which it has locked no file, since it would block a store.
pub(super) fn stop_outside_of_a_transaction(process: &Process) {
    eventually(PATIENCE, "a waiter is outside of a transaction", || {
        process.pause();
        let is_inside = has_locked_a_file(process.id());
        if is_inside {
            process.resume();
        }
        !is_inside
    });
}

/// Asks the descriptors of a stopped process. A read of `/proc/locks` can miss a line while other
/// checks lock files.
fn has_locked_a_file(pid: u32) -> bool {
    let descriptors = fs::read_dir(format!("/proc/{pid}/fdinfo")).expect("list the descriptors");
    let number = pid.to_string();
    descriptors.flatten().any(|descriptor| {
        let info = fs::read_to_string(descriptor.path()).expect("read about a descriptor");
        let locks = info.lines().filter(|line| line.starts_with("lock:"));
        locks.flat_map(str::split_whitespace).any(|word| word == number)
    })
}
