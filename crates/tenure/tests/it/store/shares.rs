//! Shares in the store: their table, as cb1315d may have left it, under damage and after a reboot.

use std::{fs, thread, time::Duration};

use rusqlite::{Connection, params};
use tenure::{blocking::Lock, error::NodeErrorKind};
use tenure_testkit::eventually;

use super::{Store, connect, power_loss::EARLIER_BOOT, seal, unfit::is_refused, waiters};
use crate::secs;

const HOUR: Duration = Duration::from_secs(3_600);

impl Store {
    fn permit(&self, key: &str) -> Lock {
        connect(&self.file()).semaphore(key, 2).permit().ttl(HOUR)
    }

    fn groups(&self) -> i64 {
        self.sql().query_row("SELECT count(*) FROM shares", [], |row| row.get(0)).unwrap()
    }

    /// Makes the groups those of an earlier boot, whose clock was this far ahead.
    fn age_groups(&self, ahead_ms: i64) {
        const ENDS: i64 = 20_000_000_000;
        let sql = self.sql();
        let mut select = sql.prepare("SELECT key, written_ms, members FROM shares").unwrap();
        let read = |row: &rusqlite::Row<'_>| <(Vec<u8>, i64, Vec<u8>)>::try_from(row);
        let groups: Vec<_> = select.query_map([], read).unwrap().map(Result::unwrap).collect();
        let moved = |line: &str| {
            let (score, member) = line.split_once(' ').unwrap();
            let score: i64 = score.parse().unwrap();
            format!("{} {member}\n", if score >= ENDS { score + ahead_ms } else { score })
        };
        for (key, written, members) in groups {
            let written = written + ahead_ms;
            let members: String = String::from_utf8(members).unwrap().lines().map(moved).collect();
            let fields =
                [&key, EARLIER_BOOT.as_bytes(), &written.to_le_bytes(), members.as_bytes()];
            let sum = seal::sum(&fields.map(|field| Some(field.to_vec())));
            let values = params![key, EARLIER_BOOT, written, members.as_bytes(), sum];
            sql.execute("REPLACE INTO shares VALUES (?1, ?2, ?3, ?4, ?5)", values).unwrap();
        }
    }
}

/// Changes the row of the lock `k` as a version does that knows no shares.
fn as_earlier_version(sql: &Connection, changes: &str) {
    sql.execute(&format!("UPDATE locks SET {changes} WHERE key = x'6b'"), []).unwrap();
    seal::row(sql, b"k");
}

#[test]
fn the_first_group_adds_its_table_to_the_same_layout_and_the_last_share_removes_its_row() {
    let store = Store::new();
    let ask = |sql| store.sql().query_row(sql, [], |row| row.get::<_, i64>(0)).unwrap();
    let other = store.lock("other").acquire().unwrap();
    assert_eq!(ask("SELECT count(*) FROM sqlite_master WHERE name = 'shares'"), 0);
    let first = store.permit("k").acquire().unwrap();
    let second = store.permit("k").acquire().unwrap();
    assert_eq!(ask("PRAGMA user_version"), 2);
    first.release().unwrap();
    assert_eq!(store.groups(), 1);
    second.release().unwrap();
    assert_eq!(store.groups(), 0);
    other.release().unwrap();
}

#[test]
fn shares_whose_lock_an_earlier_version_has_released_do_not_return() {
    let store = Store::new();
    let token = store.permit("k").acquire().unwrap().detach();
    as_earlier_version(&store.sql(), "token = NULL, token_ends_ms = 0");
    assert!(store.permit("k").resume(token.clone()).unwrap().is_none());
    let next = store.permit("k").acquire().unwrap();
    assert_eq!(next.lease().slots(), [0]);
    assert!(store.permit("k").resume(token).unwrap().is_none());
}

#[test]
fn the_row_of_an_ended_group_is_swept_with_that_of_its_lock() {
    for ended in ["token_ends_ms = 1", "token = NULL, token_ends_ms = 0"] {
        let store = Store::new();
        _ = store.permit("k").acquire().unwrap().detach();
        as_earlier_version(&store.sql(), &format!("{ended}, number_ends_ms = 1"));
        store.lock("other").acquire().unwrap().release().unwrap();
        assert_eq!(store.groups(), 0, "{ended}");
    }
}

#[test]
fn damaged_or_missing_shares_are_refused_and_give_away_no_permit() {
    for damage in [
        "UPDATE shares SET members = x''",
        "UPDATE shares SET written_ms = 1",
        "UPDATE shares SET boot = 'another'",
        "UPDATE shares SET key = x'6c'",
        "DROP TABLE shares",
    ] {
        let store = Store::new();
        _ = store.permit("k").acquire().unwrap().detach();
        store.sql().execute(damage, []).unwrap();
        is_refused(&store.permit("k"), NodeErrorKind::UnfitStore, &["the store is damaged"]);
    }
}

#[test]
fn a_damaged_group_costs_no_other_share_of_its_batch_of_renewals() {
    let store = Store::new();
    let client = connect(&store.file());
    let permit = |key| client.semaphore(key, 2).permit().ttl(secs(9)).acquire().unwrap();
    let [first, damaged, last] = ["j", "k", "l"].map(permit);

    store.sql().execute("UPDATE shares SET members = x'' WHERE key = x'6b'", []).unwrap();

    eventually(secs(60), "its lease ends", || damaged.ensure_held().is_err());
    first.release().unwrap();
    last.release().unwrap();
}

/// An earlier version may take over the lock's row first, without the shares.
#[test]
fn after_a_reboot_each_share_has_its_slot_and_the_rest_of_its_own_ttl() {
    for is_lock_taken_over in [false, true] {
        let store = Store::new();
        _ = store.permit("k").ttl(2 * HOUR).acquire().unwrap().detach();
        let short = store.permit("k").acquire().unwrap();
        let fencing_token = short.fencing_token();
        let token = short.detach();
        store.age_groups(5 * 3_600_000);
        if !is_lock_taken_over {
            store.age_rows();
        }
        store.age_synced();

        assert!(store.permit("k").try_acquire().unwrap().is_none());
        assert!(store.lock("k").try_acquire().unwrap().is_none());
        let holders = store.lock("k").inspect().unwrap().shares.expect("a group").holders;
        let hours = holders.iter().map(|holder| holder.ttl_left.as_secs().div_ceil(3_600));
        assert_eq!(hours.collect::<Vec<_>>(), [1, 2]);
        let resumed = store.permit("k").resume(token).unwrap().expect("it has not ended");
        assert_eq!(resumed.lease().slots(), [1]);
        assert!(resumed.fencing_token() > fencing_token);
    }
}

#[test]
fn a_repair_keeps_the_groups_that_can_be_read_and_frees_the_others() {
    let store = Store::new();
    let token = store.permit("intact").acquire().unwrap().detach();
    _ = store.permit("damaged").acquire().unwrap().detach();
    store.age_groups(0);
    store.age_rows();
    store.age_synced();
    store.sql().execute("DELETE FROM shares WHERE key = CAST('damaged' AS BLOB)", []).unwrap();

    assert!(store.lock("intact").try_acquire().unwrap().is_none());
    assert!(store.permit("intact").resume(token).unwrap().is_some());
    assert!(store.lock("damaged").try_acquire().unwrap().is_some());
}

/// A resumed share gets a new fencing token, unlike a resumed exclusive lease.
#[test]
fn the_numbers_of_shares_are_not_repeated_after_a_power_loss() {
    for resumes in [false, true] {
        let store = Store::new();
        let token = store.permit("k").acquire().unwrap().detach();
        store.put_fencing_token_ahead("k");
        let guard = match resumes {
            true => store.permit("k").resume(token).unwrap().expect("it has not ended"),
            false => store.permit("k").acquire().unwrap(),
        };
        let last = guard.fencing_token();
        _ = guard.detach();
        store.age_synced();
        fs::write(store.file(), b"").unwrap();
        assert!(store.permit("k").acquire().unwrap().fencing_token() > last, "{resumes}");
    }
}

/// The second reader's own timer is half a minute away, which is longer than it waits.
#[test]
fn a_renewal_admits_and_notifies_the_reader_behind_a_killed_writer() {
    let store = Store::new();
    let reader = || connect(&store.file()).rw_lock("k").read().ttl(HOUR);
    let first = reader().acquire().unwrap();
    let mut writer = store.start("wait in the store", &[]);
    assert_eq!(writer.receive(), "waits");
    waiters::until_waiting(&store, 1);
    thread::scope(|scope| {
        let second = scope.spawn(|| reader().acquire_within(secs(25)));
        waiters::until_waiting(&store, 2);
        drop(writer);
        first.extend(2 * HOUR).unwrap();
        let shares = store.lock("k").inspect().unwrap().shares.expect("a group");
        assert_eq!(shares.count, 2);
        // Its provisional share would have ended without a confirmation.
        let is_confirmed = || {
            let holders = store.lock("k").inspect().unwrap().shares.expect("a group").holders;
            holders.len() == 2 && holders.iter().all(|holder| holder.ttl_left > HOUR / 2)
        };
        eventually(secs(20), "it confirms", is_confirmed);
        drop(second.join().unwrap().unwrap());
    });
}
