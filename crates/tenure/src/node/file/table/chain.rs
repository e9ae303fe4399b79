//! The rows, linked in the order of their keys.
//!
//! A checksum shows that a row is intact, but cannot reveal a lost row. If a byte of its key or of
//! the B-tree is damaged, SQLite does not find the row, and a second client would get the lock. So
//! each row stores the next key, and a key is taken as absent only if an intact row links past it.

use rusqlite::{OptionalExtension as _, Statement, Transaction, params};
use tenure_core::Shown;

use super::{
    Fault,
    record::{COLUMNS, StoredLock},
};

/// Where a key is, or would be.
#[derive(Debug)]
pub(super) enum Found {
    Here(StoredLock),
    /// The key has no row. The fields are the preceding key and its row, whose link skips the key
    /// that was sought.
    After(Vec<u8>, StoredLock),
}

/// All rows. The first has the empty key, which belongs to no lock.
#[derive(Clone, Copy, Debug)]
pub(super) struct Chain<'a>(pub(super) &'a Transaction<'a>);

impl Chain<'_> {
    /// Fills an empty table with these rows, which are in the order of their keys.
    pub(super) fn create(self, rows: Vec<(Vec<u8>, StoredLock)>) -> Result<(), Fault> {
        let mut put = self.0.prepare(PUT)?;
        let first = (FIRST.to_vec(), StoredLock::default());
        let mut rows = [first].into_iter().chain(rows).peekable();
        while let Some((key, mut record)) = rows.next() {
            record.next = rows.peek().map(|(next, _)| next.clone());
            write(&mut put, &key, &record)?;
        }
        Ok(())
    }

    /// Checks that every row is intact, and that none is missing.
    pub(super) fn check(self) -> Result<(), Fault> {
        let mut select = self.0.prepare(&format!("SELECT {COLUMNS} FROM locks ORDER BY key"))?;
        let mut expected = Some(FIRST.to_vec());
        for row in select.query_map([], StoredLock::read)? {
            match row? {
                Some((key, record)) if expected.as_ref() == Some(&key) => expected = record.next,
                _ => return Err(damaged(&expected.unwrap_or_default())),
            }
        }
        expected.map_or(Ok(()), |missing| Err(damaged(&missing)))
    }

    /// Returns at most `most` consecutive rows, from the key `first` on. Fails if one is missing.
    pub(super) fn rows_from(
        self,
        first: &[u8],
        most: usize,
    ) -> Result<Vec<(Vec<u8>, StoredLock)>, Fault> {
        let mut expected = match self.find(first)? {
            Found::Here(_) => Some(first.to_vec()),
            Found::After(_, before) => before.next,
        };
        let sql = format!("SELECT {COLUMNS} FROM locks WHERE key >= ?1 ORDER BY key");
        let mut select = self.0.prepare(&sql)?;
        let mut found = select.query_map([first], StoredLock::read)?;
        let mut rows = Vec::new();
        while let Some(next) = expected.take()
            && rows.len() < most
        {
            let row = found.next().transpose()?.flatten().filter(|(key, _)| *key == next);
            let (key, record) = row.ok_or_else(|| damaged(&next))?;
            expected.clone_from(&record.next);
            rows.push((key, record));
        }
        Ok(rows)
    }

    pub(super) fn find(self, key: &[u8]) -> Result<Found, Fault> {
        if let Some((of, record)) = self.read("key = ?1", key)? {
            return if of == key { Ok(Found::Here(record)) } else { Err(damaged(key)) };
        }
        let (before, record) = self.before(key)?;
        match &record.next {
            Some(next) if next.as_slice() <= key => Err(damaged(key)),
            _ => Ok(Found::After(before, record)),
        }
    }

    /// Writes a row whose neighbours do not change.
    pub(super) fn put(self, key: &[u8], record: &StoredLock) -> Result<(), Fault> {
        write(&mut self.0.prepare(PUT)?, key, record)
    }

    /// Inserts a row, and links it after the given preceding row.
    pub(super) fn insert(
        self,
        (before, mut record_before): (Vec<u8>, StoredLock),
        key: &[u8],
        mut record: StoredLock,
    ) -> Result<(), Fault> {
        record.next = record_before.next.replace(key.to_vec());
        self.put(&before, &record_before)?;
        self.put(key, &record)
    }

    /// Removes a row.
    pub(super) fn remove(self, key: &[u8], record: StoredLock) -> Result<(), Fault> {
        let (before, mut record_before) = self.before(key)?;
        if record_before.next.as_deref() != Some(key) {
            return Err(damaged(key));
        }
        record_before.next = record.next;
        self.put(&before, &record_before)?;
        self.0.execute("DELETE FROM locks WHERE key = ?1", [key])?;
        Ok(())
    }

    fn before(self, key: &[u8]) -> Result<(Vec<u8>, StoredLock), Fault> {
        let found = self.read("key < ?1 ORDER BY key DESC LIMIT 1", key)?;
        found.filter(|(before, _)| before.as_slice() < key).ok_or_else(|| damaged(key))
    }

    fn read(self, which: &str, key: &[u8]) -> Result<Option<(Vec<u8>, StoredLock)>, Fault> {
        let sql = format!("SELECT {COLUMNS} FROM locks WHERE {which}");
        let found = self.0.query_row(&sql, [key], StoredLock::read).optional()?;
        found.map(|sound| sound.ok_or_else(|| damaged(key))).transpose()
    }
}

fn write(put: &mut Statement<'_>, key: &[u8], record: &StoredLock) -> Result<(), Fault> {
    let StoredLock {
        next,
        boot,
        token,
        token_ends,
        life,
        fencing_token,
        fencing_token_ends,
        queue_ends,
    } = record;
    let sum = record.sum(key);
    let values = params![
        key,
        next,
        boot,
        token,
        token_ends,
        life,
        fencing_token,
        fencing_token_ends,
        queue_ends,
        sum
    ];
    put.execute(values)?;
    Ok(())
}

pub(super) fn damaged(key: &[u8]) -> Fault {
    Fault::Damaged(format!("the stored data of the lock {} is corrupt", Shown::quoted(key)))
}

/// The key of the first row.
const FIRST: &[u8] = b"";

const PUT: &str = "REPLACE INTO locks VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10)";
