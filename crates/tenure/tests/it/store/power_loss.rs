//! What a host finds after a power loss: another boot, and any pages of the table of locks old.
//!
//! No transaction of this process is open between requests, so these tests read the file directly.

use std::{
    fs::{self, File},
    path::PathBuf,
};

use rusqlite::{Connection, params};
use rustix::fs::{FlockOperation, flock};
use tenure::{
    FencingToken, LockOptions,
    error::NodeErrorKind,
    job::{Once, Period},
};

use super::{Store, connect, indeterminate, seal, stopped::is_held_up, unfit::is_refused};
use crate::{ms, secs};

/// As long as a real id, so that rows stay on their pages.
pub(super) const EARLIER_BOOT: &str = "00000000-0000-0000-0000-000000000000";

const PAGE: usize = 4_096;

impl Store {
    pub(super) fn synced_directory(&self) -> PathBuf {
        self.file().with_extension("db-synced")
    }

    fn synced_file(&self) -> PathBuf {
        self.synced_directory().join("synced.db")
    }

    /// Makes all rows those of an earlier boot, and returns the bytes of the file.
    pub(super) fn age_rows(&self) -> Vec<u8> {
        let sql = self.sql();
        sql.execute_batch("PRAGMA synchronous=OFF").unwrap();
        let mut age =
            sql.prepare("UPDATE locks SET boot = ?1 WHERE boot <> ?1 RETURNING key").unwrap();
        let keys = age.query_map([EARLIER_BOOT], |row| row.get(0)).unwrap();
        let keys: Vec<Vec<u8>> = keys.map(Result::unwrap).collect();
        keys.iter().for_each(|key| seal::row(&sql, key));
        fs::read(self.file()).unwrap()
    }

    /// Makes the synced database that of an earlier boot, and returns its bytes.
    pub(super) fn age_synced(&self) -> Vec<u8> {
        let sql = Connection::open(self.synced_file()).unwrap();
        let read = |row: &rusqlite::Row<'_>| <(i64, i64)>::try_from(row);
        let (floor, ceiling) =
            sql.query_row("SELECT floor, ceiling FROM numbers", [], read).unwrap();
        let fields = [EARLIER_BOOT.as_bytes(), &floor.to_le_bytes(), &ceiling.to_le_bytes()];
        let sum = seal::sum(&fields.map(|field| Some(field.to_vec())));
        sql.execute("UPDATE numbers SET boot = ?1, sum = ?2", params![EARLIER_BOOT, sum]).unwrap();
        fs::read(self.synced_file()).unwrap()
    }

    /// Moves the last fencing token of a lock a day ahead. The clock is then behind it, as it is on
    /// a host that starts without a battery for its clock.
    pub(super) fn put_fencing_token_ahead(&self, key: &str) {
        let sql = self.sql();
        let ahead = "UPDATE locks SET number = number + 86400000000 WHERE key = ?1";
        assert_eq!(sql.execute(ahead, [key.as_bytes()]).unwrap(), 1);
        seal::row(&sql, key.as_bytes());
    }

    fn next_fencing_token(&self, key: &str) -> FencingToken {
        let guard = self.lock(key).try_acquire().unwrap().expect("nobody holds it");
        let fencing_token = guard.fencing_token();
        guard.release().unwrap();
        fencing_token
    }

    /// Runs the job if it is due, and returns whether it was.
    fn run_job(&self) -> bool {
        match self.lock("job").once(&Period::named("today")).unwrap() {
            Once::Due(run) => {
                run.succeed().unwrap();
                true
            }
            Once::Done(_) => false,
            other => panic!("{other:?}"),
        }
    }
}

/// Each choice of old and new pages, and files whose blocks were never written.
fn states(old: &[u8], new: &[u8]) -> Vec<Vec<u8>> {
    let mut old = old.to_vec();
    old.resize(new.len(), 0);
    let mut states = vec![new.to_vec()];
    for start in (0..new.len()).step_by(PAGE) {
        let page = start..start + PAGE;
        if old[page.clone()] != new[page.clone()] {
            for mut state in states.clone() {
                state[page.clone()].copy_from_slice(&old[page.clone()]);
                states.push(state);
            }
        }
    }
    assert!(states.len() >= 8, "too few pages have changed: {}", states.len());
    states.extend([Vec::new(), vec![0; new.len()], new[..PAGE].to_vec()]);
    states
}

#[test]
fn after_a_power_loss_the_store_opens_keeps_its_runs_and_its_numbers_grow() {
    let store = Store::new();
    let client = connect(&store.file());
    for number in 0..60 {
        client.lock(format!("k{number}")).acquire().unwrap().release().unwrap();
    }
    drop(client);
    let old = store.age_rows();
    assert!(store.run_job());
    store.next_fencing_token("k");
    store.put_fencing_token_ahead("k");
    let last = store.next_fencing_token("k");
    let new = store.age_rows();
    let synced = store.age_synced();

    for (index, state) in states(&old, &new).iter().enumerate() {
        fs::write(store.file(), state).unwrap();
        fs::write(store.synced_file(), &synced).unwrap();
        let fencing_token = store.next_fencing_token("k");
        assert!(fencing_token > last, "state {index}: {fencing_token} after {last}");
        assert!(!store.run_job(), "state {index}: the job ran again");
        assert!(store.is_sound(), "state {index}");
    }
}

#[test]
fn a_repair_keeps_the_leases_that_can_be_read() {
    let store = Store::new();
    let lock = |key| store.lock(key).with_options(LockOptions::new().ttl(secs(3_600)));
    let guard = lock("intact").acquire().unwrap();
    let fencing_token = guard.fencing_token();
    let token = guard.detach();
    _ = lock("damaged").acquire().unwrap().detach();
    store.age_rows();
    store.age_synced();
    let damage = "UPDATE locks SET sum = sum + 1 WHERE key = CAST('damaged' AS BLOB)";
    store.sql().execute(damage, []).unwrap();

    assert!(lock("intact").try_acquire().unwrap().is_none());
    assert_eq!(lock("intact").resume(token).unwrap().unwrap().fencing_token(), fencing_token);
    store.next_fencing_token("damaged");
}

/// A version that does not check the file after a reboot has taken a lock in it.
#[test]
fn a_store_that_was_used_since_the_reboot_is_not_repaired() {
    let store = Store::new();
    let _intact = store.lock("intact").acquire().unwrap();
    let _damaged = store.lock("damaged").acquire().unwrap();
    store.age_synced();
    let damage = "UPDATE locks SET sum = sum + 1 WHERE key = CAST('damaged' AS BLOB)";
    store.sql().execute(damage, []).unwrap();
    is_refused(&store.lock("damaged"), NodeErrorKind::UnfitStore, &["the store is damaged"]);
}

#[test]
fn a_store_of_a_later_layout_is_not_repaired() {
    let store = Store::new();
    store.next_fencing_token("k");
    store.age_rows();
    store.age_synced();
    store.sql().execute_batch("DROP TABLE locks; PRAGMA user_version = 3").unwrap();
    let before = fs::read(store.file()).unwrap();
    is_refused(&store.lock("k"), NodeErrorKind::UnfitStore, &["upgrade this program"]);
    assert_eq!(fs::read(store.file()).unwrap(), before);
}

/// The test has the turn of a process whose sync does not end.
#[test]
fn a_slow_sync_delays_only_a_number_that_is_not_reserved() {
    let store = Store::new();
    let client = connect(&store.file());
    store.next_fencing_token("far");
    store.put_fencing_token_ahead("far");
    // This reserves the fencing tokens of the next day.
    client.lock("far").acquire().unwrap().release().unwrap();
    store.put_fencing_token_ahead("far");
    let turn = File::open(store.synced_directory()).unwrap();
    flock(&turn, FlockOperation::LockExclusive).unwrap();

    let guard = client.lock("k").acquire().unwrap();
    guard.extend(secs(60)).unwrap();
    guard.release().unwrap();
    let far = client.lock("far");
    let hurried = client.lock("far").ttl(ms(400));
    let kind = indeterminate(hurried.try_acquire()).kind();
    assert!(is_held_up(kind), "{kind:?}");
    assert!(far.inspect().unwrap().held.is_none());
    flock(&turn, FlockOperation::Unlock).unwrap();
    far.acquire().unwrap().release().unwrap();
}

#[test]
fn the_cure_for_a_damaged_synced_database_keeps_locks_and_runs() {
    for damage in ["UPDATE numbers SET ceiling = 1", "DROP TABLE numbers"] {
        let store = Store::new();
        assert!(store.run_job());
        let _guard = store.lock("k").acquire().unwrap();
        Connection::open(store.synced_file()).unwrap().execute(damage, []).unwrap();
        let cure = format!("{} is damaged; remove this file", store.synced_file().display());
        is_refused(&store.lock("k"), NodeErrorKind::UnfitStore, &[&cure]);
        fs::remove_file(store.synced_file()).unwrap();
        assert!(store.lock("k").try_acquire().unwrap().is_none());
        assert!(!store.run_job());
    }
}
