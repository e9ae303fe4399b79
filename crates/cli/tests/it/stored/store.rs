//! What only an embedded store has: layouts, reboots, sockets, and a synced database.

use std::{fs, os::unix::net::UnixDatagram};

use rusqlite::Connection;
use serde_json::json;
use tenure_testkit::{Fixture, Ran, Tool, cli::PATIENCE, killed_before_write};

use super::{
    jobs::{assert_no_job_is_repeated, assert_runs_are_whole},
    locks::{HELD, assert_locks_are_whole},
    queues::{WAITERS, waiters},
    scene::{Place, Scene, assert_members, in_each_scene},
    shares::assert_shares_are_whole,
    store_files::{create_private_directory, select},
};

fn database(scene: &Scene) -> Connection {
    Connection::open(scene.directory.path().join("locks.db")).unwrap()
}

fn layout(scene: &Scene) -> i64 {
    database(scene).query_row("PRAGMA user_version", [], |row| row.get(0)).unwrap()
}

/// The key, the score and the member of each row of all queues.
fn queue_rows(scene: &Scene) -> Vec<(String, i64, String)> {
    let sql = "SELECT CAST(key AS TEXT), score, CAST(member AS TEXT) FROM queue \
               ORDER BY key, score, member";
    select(&database(scene), sql, |row| row.try_into())
}

/// Kills the first command before its first write, then before its second, and so on. For layout 1,
/// those are the writes of the conversion.
#[test]
fn a_stored_store_is_whole_after_a_kill_before_any_write_of_its_first_use() {
    for fixture in Fixture::all_with("locks") {
        let kills = (1..).take_while(|&nth| is_killed_before_write(&fixture, nth)).count();
        // A transaction writes the journal's header and a page, then the page, and ends the journal.
        assert!(kills >= 4, "only {kills} writes were seen: kill_at_write.c misses a call");
    }
}

/// Checks the store after a command that may be killed. Returns false if it made fewer writes.
fn is_killed_before_write(fixture: &Fixture, nth: usize) -> bool {
    let scene = Scene::new(fixture, Place::Store);
    let queues = queue_rows(&scene);
    let mut command = Tool::built().command(&scene.address);
    command.args(["acquire", "--ttl", "1m", "another"]).envs(killed_before_write(nth));
    let ran = Ran::of(&mut command);
    assert!(matches!(ran.code, None | Some(0)), "{ran}");

    assert_locks_are_whole(&scene);
    assert_eq!(layout(&scene), 2);
    assert_eq!(queue_rows(&scene), queues, "{}, write {nth}", fixture.release());
    ran.code.is_none()
}

/// The waiters of layout 1 had no sockets, so only later releases take part.
#[test]
fn the_stored_waiters_of_a_store_are_found_by_their_sockets() {
    in_each_scene("format-2", &[Place::Store], |scene| {
        let directory = scene.directory.path().join("locks.db-waiters");
        create_private_directory(&directory);
        let mut revived = Vec::new();
        for (key, _, member) in queue_rows(scene) {
            if let ("order:7", &[token, channel, _]) = (&*key, &*Vec::from_iter(member.split(' ')))
            {
                let name = channel.strip_prefix("tenure:").unwrap();
                revived.push((token.to_owned(), UnixDatagram::bind(directory.join(name)).unwrap()));
            }
        }
        assert_eq!(waiters(&scene.status("order:7")), WAITERS);
        scene.release("order:7");

        let (token, socket) = &revived[0];
        let mut message = [0; 256];
        socket.set_read_timeout(Some(PATIENCE)).unwrap();
        let length = socket.recv(&mut message).unwrap();
        let grant = format!("g {token} {}", scene.fencing_token("order:7") + 1);
        assert_eq!(String::from_utf8_lossy(&message[..length]), grant);
    });
}

#[test]
fn a_stored_store_keeps_its_leases_and_fencing_tokens_over_a_reboot() {
    in_each_scene("locks", &[Place::StoreAfterReboot], |scene| {
        if layout(scene) == 1 {
            // In that layout, a lease ended with its boot.
            for (key, _) in HELD {
                let free = json!({"held": false, "last_fence": scene.fencing_token(key)});
                assert_members(&scene.status(key), &free);
            }
        } else {
            assert_locks_are_whole(scene);
            HELD.iter().for_each(|(key, _)| scene.release(key));
        }
        for key in HELD.map(|(key, _)| key).into_iter().chain(["released"]) {
            assert!(scene.acquire(key) > scene.fencing_token(key), "{key}");
        }
    });
}

#[test]
fn a_stored_store_keeps_its_runs_and_shares_over_a_reboot() {
    in_each_scene("jobs", &[Place::StoreAfterReboot], |scene| {
        assert_runs_are_whole(scene);
        assert_no_job_is_repeated(scene);
    });
    in_each_scene("shares", &[Place::StoreAfterReboot], assert_shares_are_whole);
}

/// The table of locks is never synced, so a power loss may leave nothing of it.
#[test]
fn a_stored_synced_database_keeps_runs_and_fencing_tokens_over_a_power_loss() {
    in_each_scene("synced", &[Place::StoreAfterReboot], |scene| {
        fs::write(scene.directory.path().join("locks.db"), "").unwrap();
        assert_no_job_is_repeated(scene);
        assert!(scene.acquire("order:7") > scene.fencing_token("order:7"));
    });
}
