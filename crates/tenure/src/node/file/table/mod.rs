//! Stores the rows of the model in SQLite tables.

mod chain;
mod fault;
mod first_layout;
mod group;
mod record;
mod recovery;
mod schema;

use std::{cell::Cell, collections::BTreeSet};

use rusqlite::{OpenFlags, Transaction, params, types::FromSql};
use tenure_core::{Channel, LockKey, NodeTime, Retention, Row, Stored, StoredValue, wire};

use self::{
    chain::{Chain, Found, damaged},
    group::StoredGroup,
    record::StoredLock,
};
pub(super) use self::{fault::Fault, record::sum, recovery::recover, schema::begin};
use crate::node::KeyPage;

/// The tables, during one transaction.
pub(super) struct StoredTable<'a> {
    pub(super) transaction: &'a Transaction<'a>,
    /// The id of the current boot.
    pub(super) boot: &'a str,
    pub(super) at: NodeTime,
    /// Whether a channel has a subscriber.
    pub(super) present: &'a dyn Fn(&Channel) -> bool,
    pub(super) wrote: Cell<bool>,
    /// An upper bound on the fencing tokens of all earlier boots.
    pub(super) floor: u64,
    /// The largest fencing token that this transaction has granted.
    pub(super) granted: Cell<u64>,
}

impl StoredTable<'_> {
    /// Checks that the transaction uses the store's file and its journal.
    pub(super) fn check_mode(&self) -> Result<(), Fault> {
        let mode = self.transaction.query_row("PRAGMA journal_mode", [], |row| row.get(0));
        let mode: String = mode?;
        if mode != "persist" {
            // Somebody put a WAL next to the file, which SQLite would read instead.
            return Err(Fault::Unusable(format!("it uses SQLite's {mode} mode")));
        }
        Ok(())
    }

    /// Loads a row, applies `step` to it, and stores it if it has changed.
    pub(super) fn with<T>(
        &self,
        key: &LockKey,
        step: impl FnOnce(&mut Row) -> T,
    ) -> Result<T, Fault> {
        let found = Chain(self.transaction).find(key.as_bytes())?;
        let stored = self.stored(key, &found)?;
        let mut row = stored.clone();
        let is_foreign = self.adopt(&found, &mut row);
        let group = self.load_group(key, &mut row)?;
        let answer = step(&mut row);
        let shares = row.shares.take();
        if is_shared(&row) {
            self.save_group(key, group.as_ref(), members(shares.as_ref()))?;
        } else if is_shared(&stored) {
            StoredGroup::remove(self.transaction, key.as_bytes())?;
        }
        if is_foreign || row != stored {
            self.wrote.set(true);
            self.save_queue(key, members(stored.queue.as_ref()), members(row.queue.as_ref()))?;
            self.save(key, found, &stored, &row)?;
        }
        Ok(answer)
    }

    /// Loads a row that will not be stored again.
    pub(super) fn peek(&self, key: &LockKey) -> Result<Row, Fault> {
        let found = Chain(self.transaction).find(key.as_bytes())?;
        let mut row = self.stored(key, &found)?;
        self.adopt(&found, &mut row);
        self.load_group(key, &mut row)?;
        Ok(row)
    }

    /// See [`Rows::keys_from`](crate::node::Rows::keys_from).
    pub(super) fn keys_from(&self, first: &[u8]) -> Result<KeyPage, Fault> {
        let rows = Chain(self.transaction).rows_from(first, KeyPage::ROWS)?;
        let next = rows.last().and_then(|(_, record)| record.next.clone());
        let is_in_use = |record: &StoredLock| record.token.is_some() || record.queue_ends > 0;
        let in_use = rows.into_iter().filter(|(_, record)| is_in_use(record));
        Ok(KeyPage { keys: in_use.map(|(key, _)| key).collect(), next })
    }

    /// Like [`StoredTable::with`], for a step that may grant the lock. The grant's fencing token is
    /// above `floor`, even if a power loss has erased the lock's last fencing token and the clock
    /// is behind that token.
    pub(super) fn with_grant<T>(
        &self,
        key: &LockKey,
        step: impl FnOnce(&mut Row) -> T,
    ) -> Result<T, Fault> {
        self.with(key, |row| {
            row.expire(self.at);
            let own = row.fence.clone();
            if self.floor >= self.at.wall_us && last_fencing_token(row) < Some(signed(self.floor)) {
                let floor = StoredValue::Bytes(self.floor.to_string().into_bytes());
                row.fence = Some(Stored { value: floor, ends_ms: Some(self.at.ttl_ms) });
            }
            let before = last_fencing_token(row);
            let answer = step(row);
            match last_fencing_token(row) {
                Some(fencing_token) if Some(fencing_token) != before => {
                    self.granted.set(self.granted.get().max(fencing_token.unsigned_abs()));
                }
                // Nothing was granted, so put back the lock's own fencing token. The floor, which
                // replaced it above, is not the holder's token.
                _ if before != own.as_ref().and_then(fencing_token) => row.fence = own,
                _ => {}
            }
            answer
        })
    }

    /// Removes a few expired rows. It removes them faster than ops add rows, so a million lock
    /// names do not leave a million rows. Also converts a few rows from other boots to this boot's
    /// clock, so that they expire too.
    pub(super) fn sweep(&self) -> Result<(), Fault> {
        let now = signed(self.at.ttl_ms);
        let mut select = self.transaction.prepare(
            "SELECT * FROM (SELECT key FROM locks WHERE boot = ?1 \
               AND max(token_ends_ms, number_ends_ms, queue_ends_ms) < ?2 LIMIT 2) \
             UNION ALL SELECT * FROM (SELECT key FROM locks WHERE boot < ?1 LIMIT 1) \
             UNION ALL SELECT * FROM (SELECT key FROM locks WHERE boot > ?1 LIMIT 1)",
        )?;
        let keys = select.query_map(params![self.boot, now], |row| row.get(0))?;
        let keys = keys.collect::<rusqlite::Result<Vec<Vec<u8>>>>()?;
        for key in keys {
            let key = wire::row_key(&key).map_err(|_| damaged(&key))?;
            self.with(&key, |row| row.expire(self.at))?;
        }
        Ok(())
    }

    /// The row as stored, without its shares, and with times on the clock of its own boot.
    fn stored(&self, key: &LockKey, found: &Found) -> Result<Row, Fault> {
        let Found::Here(record) = found else { return Ok(Row::default()) };
        let fencing_token =
            record.fencing_token.map(|fencing_token| fencing_token.to_string().into_bytes());
        let members = if record.queue_ends > 0 { self.load_queue(key)? } else { BTreeSet::new() };
        let queue = (!members.is_empty()).then_some(StoredValue::Sorted(members));
        Ok(Row {
            lock: value(record.token.clone().map(StoredValue::Bytes), record.token_ends),
            fence: value(fencing_token.map(StoredValue::Bytes), record.fencing_token_ends),
            queue: value(queue, record.queue_ends),
            shares: None,
        })
    }

    /// Converts a row from another boot to the clock of this one, and returns whether it did. It is
    /// unknown how long ago that boot ended, so a lease gets the full time that it had left when it
    /// was last written.
    fn adopt(&self, found: &Found, row: &mut Row) -> bool {
        let Found::Here(record) = found else { return false };
        if record.boot.as_deref() == Some(self.boot) {
            return false;
        }
        let lease_ends = self.at.ttl_ms + record.life.unsigned_abs();
        let fencing_token_ends = lease_ends + Retention::DAY.as_millis();
        let parts = [
            (&mut row.lock, lease_ends),
            (&mut row.fence, fencing_token_ends),
            (&mut row.queue, fencing_token_ends),
        ];
        for (part, ends) in parts {
            if let Some(stored) = part {
                stored.ends_ms = Some(ends);
            }
        }
        row.forget_absent(self.present);
        true
    }

    /// If a group of shares holds the lock, loads the shares into `row`, and also returns them as
    /// stored. A share from another boot gets the time that it had left when its group was last
    /// written, as a lease does.
    fn load_group(&self, key: &LockKey, row: &mut Row) -> Result<Option<StoredGroup>, Fault> {
        let now = signed(self.at.ttl_ms);
        let ends = ends_ms(row.lock.as_ref());
        if !is_shared(row) || ends < now {
            return Ok(None);
        }
        let group = StoredGroup::load(self.transaction, key.as_bytes())?;
        if !group.members.is_empty() {
            // Give the sorted set of shares the same expiry as the lock.
            row.shares = value(Some(StoredValue::Sorted(group.members.clone())), ends);
        }
        if group.boot != self.boot {
            row.shift_shares(now - group.written_ms);
        }
        Ok(Some(group))
    }

    fn save_group(
        &self,
        key: &LockKey,
        was: Option<&StoredGroup>,
        members: &Members,
    ) -> Result<(), Fault> {
        match was {
            Some(was) if was.boot == self.boot && was.members == *members => return Ok(()),
            Some(_) => {}
            None => StoredGroup::prepare(self.transaction)?,
        }
        self.wrote.set(true);
        let group = StoredGroup {
            boot: self.boot.to_owned(),
            written_ms: signed(self.at.ttl_ms),
            members: members.clone(),
        };
        group.save(self.transaction, key.as_bytes())
    }

    fn load_queue(&self, key: &LockKey) -> Result<Members, Fault> {
        let sql = "SELECT score, member, sum FROM queue WHERE key = ?1";
        let mut select = self.transaction.prepare(sql)?;
        let entry = |row: &rusqlite::Row<'_>| {
            Ok((row.get::<_, i64>(0)?, row.get::<_, Vec<u8>>(1)?, row.get::<_, i64>(2)?))
        };
        let mut members = Members::new();
        for found in select.query_map([key.as_bytes()], entry)? {
            let (score, member, sum) = found?;
            if sum != entry_sum(key.as_bytes(), score, &member) {
                return Err(damaged(key.as_bytes()));
            }
            members.insert((score.unsigned_abs(), member));
        }
        Ok(members)
    }

    fn save(&self, key: &LockKey, found: Found, stored: &Row, row: &Row) -> Result<(), Fault> {
        let chain = Chain(self.transaction);
        let key = key.as_bytes();
        let (record, before) = match found {
            Found::Here(record) if row.is_empty() => return chain.remove(key, record),
            Found::After(..) if row.is_empty() => return Ok(()),
            Found::Here(record) => (record, None),
            Found::After(before, record) => (StoredLock::default(), Some((before, record))),
        };
        let token_ends = ends_ms(row.lock.as_ref());
        let is_same = row.lock == stored.lock;
        let life = if is_same { record.life } else { (token_ends - signed(self.at.ttl_ms)).max(0) };
        let record = StoredLock {
            next: record.next,
            boot: Some(self.boot.to_owned()),
            token: row.lock.as_ref().and_then(bytes).map(<[u8]>::to_vec),
            token_ends,
            life,
            fencing_token: last_fencing_token(row),
            fencing_token_ends: ends_ms(row.fence.as_ref()),
            queue_ends: ends_ms(row.queue.as_ref()),
        };
        match before {
            Some(before) => chain.insert(before, key, record),
            None => chain.put(key, &record),
        }
    }

    fn save_queue(&self, key: &LockKey, was: &Members, is: &Members) -> Result<(), Fault> {
        for (score, member) in was.difference(is) {
            let sql = "DELETE FROM queue WHERE key = ?1 AND score = ?2 AND member = ?3";
            let values = params![key.as_bytes(), signed(*score), member];
            self.transaction.execute(sql, values)?;
        }
        for (score, member) in is.difference(was) {
            let sql = "REPLACE INTO queue VALUES (?1, ?2, ?3, ?4)";
            let score = signed(*score);
            let sum = entry_sum(key.as_bytes(), score, member);
            self.transaction.execute(sql, params![key.as_bytes(), score, member, sum])?;
        }
        Ok(())
    }
}

/// How a database is opened. Opening reads nothing, so it does not wait for other processes.
pub(super) const OPEN: OpenFlags = OpenFlags::SQLITE_OPEN_READ_WRITE
    .union(OpenFlags::SQLITE_OPEN_NO_MUTEX)
    .union(OpenFlags::SQLITE_OPEN_NOFOLLOW);

/// The members of a sorted set, as pairs of score and member.
type Members = BTreeSet<(u64, Vec<u8>)>;

fn members(set: Option<&Stored>) -> &Members {
    const NONE: &Members = &Members::new();
    match set.map(|stored| &stored.value) {
        Some(StoredValue::Sorted(members)) => members,
        _ => NONE,
    }
}

/// Whether readers or permits hold the lock.
fn is_shared(row: &Row) -> bool {
    row.lock.as_ref().and_then(bytes) == Some(wire::SHARED.as_bytes())
}

/// The single value that a statement returns.
fn ask<T: FromSql>(transaction: &Transaction<'_>, sql: &str) -> rusqlite::Result<T> {
    transaction.query_row(sql, [], |row| row.get(0))
}

fn entry_sum(key: &[u8], score: i64, member: &[u8]) -> i64 {
    sum([Some(key), Some(&score.to_le_bytes()), Some(member)])
}

fn value(value: Option<StoredValue>, ends_ms: i64) -> Option<Stored> {
    value.map(|value| Stored { value, ends_ms: Some(ends_ms.unsigned_abs()) })
}

fn bytes(stored: &Stored) -> Option<&[u8]> {
    match &stored.value {
        StoredValue::Bytes(bytes) => Some(bytes),
        StoredValue::Sorted(_) | StoredValue::OtherType(_) => None,
    }
}

fn last_fencing_token(row: &Row) -> Option<i64> {
    row.fence.as_ref().and_then(fencing_token)
}

fn fencing_token(fence: &Stored) -> Option<i64> {
    std::str::from_utf8(bytes(fence)?).ok()?.parse().ok()
}

fn ends_ms(stored: Option<&Stored>) -> i64 {
    signed(stored.and_then(|stored| stored.ends_ms).unwrap_or(0))
}

pub(super) fn signed(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}
