//! The first use of a release's store by today's command, which may migrate it.

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use tenure_testkit::{Deployment, PATIENCE, Ran, Setup, eventually, killed_before_write};

use super::data::Written;
use crate::releases::jobs::{Jobs, KEY, end};
use crate::releases::versions::Versions;

/// Kills today's command before its first write, then before its second, and so on.
pub(super) fn survives_a_kill_at_any_point(versions: &Versions) {
    let place = Deployment::start(Setup::Store);
    let url = place.url();
    let store_dir = place.store_dir().expect("a store");
    let data = Written::by_the_release(versions, &url);
    let original = files_in(store_dir);
    let mut kills = 0;
    loop {
        // In place, since the waiters' sockets belong to this directory.
        for path in files_in(store_dir).keys().filter(|path| !original.contains_key(*path)) {
            fs::remove_file(path).expect("remove a file of today's command");
        }
        for (path, content) in &original {
            fs::write(path, content).expect("restore a file of the release");
            fs::set_permissions(path, Permissions::from_mode(0o600)).expect("make it private");
        }
        let mut command = versions.today.command(&url);
        command.args(["acquire", "--ttl", "1m", "another"]);
        command.envs(killed_before_write(kills + 1));
        let ran = Ran::of(&mut command);
        data.assert_whole();
        if ran.code.is_some() {
            ran.code(0);
            break;
        }
        kills += 1;
    }
    // A transaction writes the journal's header and a page, then the page, and ends the journal.
    assert!(kills >= 4, "only {kills} writes were seen: kill_at_write.c misses a call");
    println!("the store was whole after each of {kills} kills");
    data.assert_usable();
}

/// The release's holder goes on renewing in a store that today's command has opened.
pub(super) fn keeps_a_running_holder(versions: &Versions) {
    const TTL_MS: u64 = 3_000;
    let place = Deployment::start(Setup::Store);
    let jobs = Jobs::at(&place.url());
    let mut old = jobs.start(&versions.old, &format!("run --ttl {TTL_MS}ms"), "old");
    jobs.wait_for_begin("old");
    let held_ms = || versions.today.status(&place.url(), KEY)["held_ms"].as_u64();
    let renewed_after = held_ms().expect("the lock is held") + TTL_MS;
    let next = jobs.start(&versions.today, "run", "next");
    let is_decided = || old.has_ended() || held_ms() > Some(renewed_after);
    eventually(PATIENCE, "the old holder renews its lease, or ends", is_decided);
    end(old);
    jobs.wait_for_begin("next");
    end(next);
}

/// The regular files below a directory, with their contents.
fn files_in(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    for path in fs::read_dir(dir).expect("list a directory").flatten().map(|entry| entry.path()) {
        if path.is_dir() {
            files.extend(files_in(&path));
        } else if path.is_file() {
            let content = fs::read(&path).expect("read a file");
            files.insert(path, content);
        }
    }
    files
}
