//! The key of a lock, and the names derived from it.

use std::{fmt, sync::Arc};

use crate::{MARKER_KEY, RecordName, Shown, marker::RECEIPT_KEY};

/// The suffixes of derived keys. A lock key must not end in one of them.
///
/// Otherwise the lock `a:tenure:fence` would overwrite the fence key of the lock `a`.
pub const RESERVED_SUFFIXES: [&str; 6] = [
    ":tenure:fence",
    ":tenure:queue",
    ":tenure:shares",
    ":tenure.fence",
    ":tenure.queue",
    ":tenure.shares",
];

/// Substrings that mark the keys of job records and commit receipts. A lock key must not contain
/// any of them.
const RESERVED_PARTS: [&str; 4] =
    [":tenure:run.", ":tenure.run.", ":tenure:commit.", ":tenure.commit."];

/// The Redis key of a lock, exactly as the user wrote it.
///
/// It has 1 byte to 64 KiB and may contain any bytes: NUL, CRLF, spaces, emoji, invalid UTF-8. It
/// must not end in one of [`RESERVED_SUFFIXES`], must not contain `:tenure:run.`, `:tenure.run.`,
/// `:tenure:commit.` or `:tenure.commit.`, and must not be [`MARKER_KEY`] or
/// `tenure:{tenure:marker}:receipt`. Cheap to clone.
///
/// ```
/// # use tenure_core as tenure;
/// let key = tenure::LockKey::new("order:7")?;
/// assert_eq!(key.as_bytes(), b"order:7");
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LockKey(Arc<[u8]>);

impl LockKey {
    pub(crate) const FENCE: &str = "fence";
    pub(crate) const QUEUE: &str = "queue";
    pub(crate) const SHARES: &str = "shares";

    /// The maximum length, in bytes.
    ///
    /// Servers accept up to 512 MiB, but a key of that size is a mistake, and each request would
    /// carry it.
    pub const MAX_BYTES: usize = 64 * 1024;

    /// Creates a key from these bytes, unchanged.
    ///
    /// # Errors
    ///
    /// [`KeyError`] if the key is empty, is longer than [`LockKey::MAX_BYTES`], or is reserved for
    /// keys that tenure derives.
    pub fn new(key: impl AsRef<[u8]>) -> Result<Self, KeyError> {
        let key = key.as_ref();
        if key.is_empty() {
            return Err(KeyError::Empty);
        }
        if key.len() > Self::MAX_BYTES {
            return Err(KeyError::TooLong { bytes: key.len() });
        }
        if key == MARKER_KEY {
            return Err(KeyError::Marker);
        }
        let suffix = RESERVED_SUFFIXES.iter().find(|suffix| key.ends_with(suffix.as_bytes()));
        let receipt = (key == RECEIPT_KEY.as_bytes()).then_some(&RECEIPT_KEY);
        if let Some(part) = suffix.or(receipt).or_else(|| reserved_part(key)) {
            return Err(KeyError::Reserved { key: Shown::quoted(key).to_string(), part });
        }
        Ok(Self(key.into()))
    }

    /// Creates the key of a row in a store. Unlike `LockKey::new`, it also accepts the key of a
    /// job's record.
    pub(crate) fn of_row(key: &[u8]) -> Result<Self, KeyError> {
        reserved_part(key).map_or_else(|| Self::new(key), |_| Ok(Self(key.into())))
    }

    /// Returns the lock from which `key` is derived, if `key` is that of a fence, a queue, shares
    /// or the record of the last run.
    pub(crate) fn of_derived(key: &[u8]) -> Option<Self> {
        [Self::FENCE, Self::QUEUE, Self::SHARES, "run.last"].into_iter().find_map(|part| {
            let rest = key.strip_suffix(part.as_bytes())?;
            let wrapped = || rest.strip_suffix(b"}:tenure.")?.strip_prefix(b"{");
            let lock = Self::new(rest.strip_suffix(b":tenure:").or_else(wrapped)?).ok()?;
            (lock.derived(part).concat() == key).then_some(lock)
        })
    }

    /// The key's bytes.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// The key of this lock's fencing counter, in the same Cluster slot if possible.
    // Public only for the other crates of this workspace.
    #[doc(hidden)]
    #[must_use]
    pub fn fence(&self) -> Vec<u8> {
        self.derived(Self::FENCE).concat()
    }

    /// The key of this lock's wait queue, in the same Cluster slot if possible.
    // Public only for the other crates of this workspace.
    #[doc(hidden)]
    #[must_use]
    pub fn queue(&self) -> Vec<u8> {
        self.derived(Self::QUEUE).concat()
    }

    /// Whether the derived keys are in this key's Cluster slot.
    // Public only for the other crates of this workspace.
    #[doc(hidden)]
    #[must_use]
    pub fn has_slot_mates(&self) -> bool {
        self.has_hash_tag() || !self.0.contains(&b'}')
    }

    /// The pattern of the keys of all records of this lock.
    pub(crate) fn records(&self) -> Vec<u8> {
        self.derived("run.*").concat()
    }

    /// The key of this lock's job record `name`, in the same Cluster slot if possible.
    pub(crate) fn record(&self, name: &RecordName) -> Self {
        Self(self.derived(&format!("run.{}", name.as_str())).concat().into())
    }

    /// Returns a derived key as slices to concatenate: `key:tenure:part` if the key has a hash tag,
    /// else `{key}:tenure.part`.
    ///
    /// The two forms have different separators, so `foo` and `{foo}` never share a derived key. A
    /// few keys, such as `a}b`, have no derived key in their slot: Cluster hashes the whole key,
    /// and no name that wraps it in braces has the same hash.
    pub(crate) fn derived<'a>(&'a self, part: &'a str) -> [&'a [u8]; 4] {
        let (before, after) =
            if self.has_hash_tag() { ("", ":tenure:") } else { ("{", "}:tenure.") };
        [before.as_bytes(), &self.0, after.as_bytes(), part.as_bytes()]
    }

    fn has_hash_tag(&self) -> bool {
        hash_tag(&self.0).is_some()
    }
}

/// Returns the key's hash tag: the non-empty text between the first `{` and the next `}`. Cluster
/// hashes only this tag, or the whole key if there is none.
pub(crate) fn hash_tag(key: &[u8]) -> Option<&[u8]> {
    let rest = key.get(key.iter().position(|&byte| byte == b'{')? + 1..)?;
    let tag = rest.get(..rest.iter().position(|&byte| byte == b'}')?)?;
    (!tag.is_empty()).then_some(tag)
}

/// Shows the key as [`Shown`] does; [`LockKey::as_bytes`] is the key itself.
impl fmt::Display for LockKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Shown::new(&self.0).fmt(f)
    }
}

impl fmt::Debug for LockKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "LockKey({self})")
    }
}

/// Why a key is not valid for a lock. Nothing was sent.
///
/// ```
/// # use tenure_core as tenure;
/// assert_eq!(tenure::LockKey::new(""), Err(tenure::KeyError::Empty));
/// ```
#[non_exhaustive]
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
pub enum KeyError {
    /// The key has no bytes.
    #[error("the lock key is empty; it needs at least 1 byte")]
    Empty,
    /// The key is longer than [`LockKey::MAX_BYTES`].
    #[error("the lock key has {bytes} bytes; the maximum is {} bytes", LockKey::MAX_BYTES)]
    TooLong {
        /// The length of the key.
        bytes: usize,
    },
    /// The key contains a suffix that tenure reserves for derived keys.
    #[error("the lock key {key} contains \"{part}\", which is reserved for tenure")]
    Reserved {
        /// The key, as [`Shown::quoted`] shows it.
        key: String,
        /// The reserved part.
        part: &'static str,
    },
    /// The key is [`MARKER_KEY`], which servers use to show that they have not lost any locks.
    #[error("the lock key is \"tenure:marker\", which is reserved for tenure")]
    Marker,
    /// The key's prefix has white space, a byte order mark or quotes around it.
    #[error(
        "the prefix {prefix} has white space, a byte order mark or quotes around it, so a host \
         that reads it without them would take other locks; remove them on all hosts while those \
         are idle"
    )]
    Prefix {
        /// The prefix, as [`Shown::quoted`] shows it.
        prefix: String,
    },
}

fn reserved_part(key: &[u8]) -> Option<&'static &'static str> {
    let contains = |part: &&&str| key.windows(part.len()).any(|bytes| bytes == part.as_bytes());
    RESERVED_PARTS.iter().find(contains)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fence(key: &str) -> String {
        String::from_utf8(LockKey::new(key).unwrap().fence()).unwrap()
    }

    #[test]
    fn derived_names_are_in_the_same_slot_and_injective() {
        assert_eq!(fence("foo"), "{foo}:tenure.fence");
        assert_eq!(fence("{foo}"), "{foo}:tenure:fence");
        assert_eq!(fence("{foo}:lock"), "{foo}:lock:tenure:fence");
        assert_eq!(fence("x{a{b}c}y"), "x{a{b}c}y:tenure:fence");
        // No valid tag: the whole key hashes.
        assert_eq!(fence("{bar"), "{{bar}:tenure.fence");
        assert_eq!(fence("a}b"), "{a}b}:tenure.fence");
        assert_eq!(fence("foo{}{bar}"), "{foo{}{bar}}:tenure.fence");
    }

    #[test]
    fn a_derived_key_leads_back_to_its_lock() {
        for key in ["foo", "{foo}", "{bar", "a}b", "foo{}{bar}", "fence"] {
            let lock = LockKey::new(key).unwrap();
            let last_run = lock.record(&RecordName::last()).as_bytes().to_vec();
            for derived in [lock.fence(), lock.queue(), last_run] {
                assert_eq!(LockKey::of_derived(&derived).as_ref(), Some(&lock));
            }
        }
        for key in ["foo", "foo:tenure:fence", "{{a}}:tenure.fence", "{a}:tenure.run.every.5"] {
            assert_eq!(LockKey::of_derived(key.as_bytes()), None, "{key}");
        }
    }

    /// The part of a key that Cluster hashes, by its specification.
    fn hashed(key: &str) -> &str {
        let tag = key.split_once('{').and_then(|(_, rest)| rest.split_once('}'));
        tag.map(|(tag, _)| tag).filter(|tag| !tag.is_empty()).unwrap_or(key)
    }

    #[test]
    fn only_odd_keys_lack_slot_mates() {
        for (key, mates) in
            [("foo", true), ("{foo}", true), ("{bar", true), ("a}b", false), ("a{}b", false)]
        {
            assert_eq!(hashed(&fence(key)) == hashed(key), mates, "{key}");
        }
    }

    #[test]
    fn bad_keys_are_refused_and_odd_ones_are_not() {
        assert_eq!(LockKey::new(""), Err(KeyError::Empty));
        let long = vec![b'x'; LockKey::MAX_BYTES + 1];
        assert_eq!(LockKey::new(&long), Err(KeyError::TooLong { bytes: 65_537 }));
        assert!(LockKey::new(&long[1..]).is_ok());
        let record = LockKey::new("{a}").unwrap().record(&RecordName::last());
        let record = String::from_utf8(record.as_bytes().to_vec()).unwrap();
        for part in RESERVED_SUFFIXES.into_iter().chain(RESERVED_PARTS) {
            let error = LockKey::new(format!("a{part}")).unwrap_err();
            assert!(error.to_string().contains(part), "{error}");
        }
        assert!(LockKey::new(&record).is_err(), "{record}");
        assert_eq!(LockKey::new(MARKER_KEY), Err(KeyError::Marker));
        assert!(matches!(LockKey::new(RECEIPT_KEY), Err(KeyError::Reserved { .. })));
        for key in [&b"a\0b"[..], b"a\r\nb", b"a b", b"\xff\xfe", "\u{1f512}".as_bytes()] {
            assert_eq!(LockKey::new(key).unwrap().as_bytes(), key);
        }
    }

    #[test]
    fn keys_print_readably() {
        assert_eq!(LockKey::new("\u{8ba2}\u{5355}").unwrap().to_string(), "\u{8ba2}\u{5355}");
        assert_eq!(LockKey::new(b"a\r\n\xff").unwrap().to_string(), "a\\r\\n\\xff");
    }
}
