//! A stored row, with a checksum that detects damage.

use rusqlite::Row;

/// The stored data of a key. Times are in milliseconds, on the clock of the boot.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct StoredLock {
    /// The next larger key with a row.
    pub(super) next: Option<Vec<u8>>,
    /// The boot whose clock the times refer to; `None` in the first row, which has no times.
    pub(super) boot: Option<String>,
    pub(super) token: Option<Vec<u8>>,
    pub(super) token_ends: i64,
    /// The remaining time of the lease when it was last written.
    pub(super) life: i64,
    pub(super) fencing_token: Option<i64>,
    pub(super) fencing_token_ends: i64,
    pub(super) queue_ends: i64,
}

impl StoredLock {
    /// Reads the columns in the order of [`COLUMNS`]. `None` if the checksum does not match.
    pub(super) fn read(row: &Row<'_>) -> rusqlite::Result<Option<(Vec<u8>, Self)>> {
        let key: Vec<u8> = row.get(0)?;
        let record = Self {
            next: row.get(1)?,
            boot: row.get(2)?,
            token: row.get(3)?,
            token_ends: row.get(4)?,
            life: row.get(5)?,
            fencing_token: row.get(6)?,
            fencing_token_ends: row.get(7)?,
            queue_ends: row.get(8)?,
        };
        let is_sound = row.get::<_, i64>(9)? == record.sum(&key);
        Ok(is_sound.then_some((key, record)))
    }

    /// The checksum of the key and all other fields.
    pub(super) fn sum(&self, key: &[u8]) -> i64 {
        let Self {
            next,
            boot,
            token,
            fencing_token,
            token_ends,
            life,
            fencing_token_ends,
            queue_ends,
        } = self;
        let fencing_token = fencing_token.map(i64::to_le_bytes);
        let times =
            [token_ends, life, fencing_token_ends, queue_ends].map(|time| time.to_le_bytes());
        sum([
            Some(key),
            next.as_deref(),
            boot.as_deref().map(str::as_bytes),
            token.as_deref(),
            fencing_token.as_ref().map(<[u8; 8]>::as_slice),
            Some(times.as_flattened()),
        ])
    }
}

/// A checksum over several fields, which changes with every byte. It includes the length of each
/// field, so that an absent field differs from an empty one, and bytes cannot move between fields.
pub(in crate::node::file) fn sum<'a>(fields: impl IntoIterator<Item = Option<&'a [u8]>>) -> i64 {
    let mut hasher = crc32fast::Hasher::new();
    for field in fields {
        // An absent field gets a length that no real field has.
        let length = field.map_or(u64::MAX, |field| field.len() as u64);
        hasher.update(&length.to_le_bytes());
        hasher.update(field.unwrap_or_default());
    }
    i64::from(hasher.finalize())
}

/// All columns, in order.
pub(super) const COLUMNS: &str = "key, next, boot, token, token_ends_ms, life_ms, number, \
                                  number_ends_ms, queue_ends_ms, sum";
