//! The holder of a lock, as it is shown to people. This never includes the secret part of a tenure
//! lock token. Errors and logs get only the length of a foreign value, which may be a secret too.

use std::{borrow::Cow, fmt, sync::Arc, time::Duration};

use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, utf8_percent_encode};

use crate::{Share, Shown};

/// The label that a holder shows to other clients: `host/pid` unless the user sets one.
///
/// ```
/// # use tenure_core as tenure;
/// assert_eq!(tenure::HolderLabel::new("billing")?.decoded(), "billing");
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
// Stored percent-encoded.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct HolderLabel(Arc<str>);

/// The ASCII characters that a stored label encodes. It also encodes every byte beyond ASCII.
const ENCODED: &AsciiSet = &CONTROLS.add(b' ').add(b'%');

impl HolderLabel {
    /// The maximum length, in bytes of UTF-8.
    pub const MAX_BYTES: usize = 64;

    /// The maximum length after percent-encoding, which may turn one byte into three.
    pub(crate) const MAX_ENCODED: usize = 3 * Self::MAX_BYTES;

    /// Creates a label. It may be empty.
    ///
    /// # Errors
    ///
    /// [`LabelError`] if it is longer than [`HolderLabel::MAX_BYTES`].
    pub fn new(label: &str) -> Result<Self, LabelError> {
        if label.len() > Self::MAX_BYTES {
            return Err(LabelError { bytes: label.len() });
        }
        Ok(Self::of_any_length(label))
    }

    pub(crate) fn of_any_length(label: &str) -> Self {
        Self(Cow::from(utf8_percent_encode(label, ENCODED)).into())
    }

    /// The percent-encoded label, as stored in a token.
    // Public only for the other crates of this workspace.
    #[doc(hidden)]
    #[must_use]
    pub fn encoded(&self) -> &str {
        &self.0
    }

    pub(crate) fn from_encoded(encoded: &str) -> Self {
        Self(encoded.into())
    }

    /// The label as the holder wrote it, or percent-encoded if it is not UTF-8. It may contain any
    /// characters.
    #[must_use]
    pub fn decoded(&self) -> String {
        let decoded = percent_decode_str(&self.0).decode_utf8();
        decoded.map_or_else(|_| self.0.to_string(), Cow::into_owned)
    }
}

/// Shows the label as [`Shown`] does.
impl fmt::Display for HolderLabel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Shown::new(&self.decoded()).fmt(f)
    }
}

impl fmt::Debug for HolderLabel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "HolderLabel({self})")
    }
}

/// The empty label.
impl Default for HolderLabel {
    fn default() -> Self {
        Self("".into())
    }
}

/// The label is too long. Nothing was sent.
///
/// ```
/// # use tenure_core as tenure;
/// assert!(tenure::HolderLabel::new(&"x".repeat(65)).is_err());
/// ```
#[non_exhaustive]
#[derive(Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the label has {bytes} bytes; the maximum is {} bytes", HolderLabel::MAX_BYTES)]
pub struct LabelError {
    bytes: usize,
}

/// The holder of a lock, as read from the lock's key.
///
/// ```
/// # use tenure_core as tenure;
/// fn is_billing(holder: &tenure::Holder) -> bool {
///     matches!(holder, tenure::Holder::Tenure(label) if label.decoded() == "billing")
/// }
/// ```
#[non_exhaustive]
#[derive(Clone, PartialEq, Eq, Hash)]
pub enum Holder {
    /// A client of tenure, with the label from its token.
    Tenure(HolderLabel),
    /// A client of another library, with the first [`Holder::MAX_FOREIGN_BYTES`] bytes of its
    /// value, which are never interpreted. `Display` and `Debug` show only their number.
    Foreign(Arc<[u8]>),
    /// The key holds a value that is not a string; this is the name of its type.
    ForeignType(Arc<str>),
}

impl Held {
    /// Whether the key holds data rather than a lock, so that waiting for it is pointless. Data is
    /// any value that is not a string, or a string without a TTL that is long or looks like JSON or
    /// XML. An empty string is not data: it may be a lock whose TTL is set by a second command.
    #[must_use]
    pub fn is_data(&self) -> bool {
        match &self.holder {
            Holder::Tenure(_) => false,
            Holder::ForeignType(_) => true,
            Holder::Foreign(value) => {
                self.ttl_left == TtlLeft::Never && !value.is_empty() && !self.holder.may_be_lock()
            }
        }
    }
}

impl Holder {
    /// How many bytes of a foreign value are kept, since a value may have 512 MiB. Our longest
    /// token has 241 bytes, so a truncated value never equals one.
    pub const MAX_FOREIGN_BYTES: usize = 256;

    /// Reads the holder from the value at a lock's key.
    ///
    /// A token of ours is 32 hex digits, `@`, and a label without spaces; anything else is foreign.
    // Public only for the other crates of this workspace.
    #[doc(hidden)]
    #[must_use]
    pub fn from_value(value: &[u8]) -> Self {
        let value = value.get(..Self::MAX_FOREIGN_BYTES).unwrap_or(value);
        let ours = std::str::from_utf8(value).ok().and_then(|text| text.split_once('@'));
        match ours.map(|(secret, label)| (secret, Share::split(label).0)) {
            Some((secret, label))
                if secret.len() == 32
                    && label.len() <= HolderLabel::MAX_ENCODED
                    && secret.bytes().all(|b| b.is_ascii_hexdigit())
                    && label.bytes().all(|b| b.is_ascii_graphic()) =>
            {
                Self::Tenure(HolderLabel::from_encoded(label))
            }
            _ => Self::Foreign(value.into()),
        }
    }

    /// Whether a lock library may have written the value at the key: a non-empty string of at most
    /// 255 bytes that does not begin like JSON or XML (`{`, `[`, `<`).
    ///
    /// Such a value may still be other data: a short string does not reveal its purpose.
    pub(crate) fn may_be_lock(&self) -> bool {
        match self {
            Self::Tenure(_) => true,
            Self::Foreign(value) => {
                let is_data = matches!(value.first(), None | Some(b'{' | b'[' | b'<'));
                !is_data && value.len() < Self::MAX_FOREIGN_BYTES
            }
            Self::ForeignType(_) => false,
        }
    }

    /// Whether another library holds the lock.
    #[must_use]
    pub const fn is_foreign(&self) -> bool {
        !matches!(self, Self::Tenure(_))
    }

    /// Describes the holder with the beginning of a foreign value, for somebody who has asked to
    /// see the lock. Errors and logs must use `Display` instead.
    // Public only for the other crates of this workspace.
    #[doc(hidden)]
    #[must_use]
    pub fn with_value(&self) -> String {
        let Self::Foreign(value) = self else { return self.to_string() };
        let whose = if self.may_be_lock() { "another library's" } else { "the" };
        format!("{whose} value {}", Shown::quoted(value).at_most(MAX_OF_VALUE))
    }
}

impl fmt::Debug for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tenure(label) => f.debug_tuple("Tenure").field(label).finish(),
            Self::Foreign(_) => write!(f, "Foreign({self})"),
            Self::ForeignType(name) => f.debug_tuple("ForeignType").field(name).finish(),
        }
    }
}

impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tenure(label) if label.encoded().is_empty() => f.write_str("(no label)"),
            Self::Tenure(label) => label.fmt(f),
            Self::Foreign(value) => {
                let whose = if self.may_be_lock() { "another library's" } else { "a" };
                match value.len() {
                    1 => write!(f, "{whose} value of 1 byte"),
                    bytes @ Self::MAX_FOREIGN_BYTES.. => {
                        write!(f, "{whose} value of at least {bytes} bytes")
                    }
                    bytes => write!(f, "{whose} value of {bytes} bytes"),
                }
            }
            Self::ForeignType(name) => {
                write!(f, "a value of type {}", Shown::new(name.as_bytes()).at_most(MAX_OF_TYPE))
            }
        }
    }
}

/// How many characters of a foreign value are displayed. That is enough to recognise it: the
/// longest known lock token of another library has 60 bytes.
const MAX_OF_VALUE: usize = 80;

/// How many characters of a type name are displayed. No name needs as many: the types of Redis
/// modules have names of nine letters.
const MAX_OF_TYPE: usize = 40;

/// A lock that another client holds.
///
/// ```
/// # use tenure_core as tenure;
/// fn show(held: &tenure::Held) {
///     println!("held by {}, TTL {:?}", held.holder, held.ttl_left.get());
/// }
/// ```
#[non_exhaustive]
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Held {
    /// The current holder.
    pub holder: Holder,
    /// The remaining TTL of the key.
    pub ttl_left: TtlLeft,
}

/// The remaining TTL of a key, by the node's clock.
///
/// ```
/// # use tenure_core as tenure;
/// assert_eq!(tenure::TtlLeft::Never.get(), None);
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_enums, reason = "a key has a TTL or it has none")]
pub enum TtlLeft {
    /// The key expires after this time.
    Ends(Duration),
    /// The key has no TTL: another library set it so, or somebody ran `PERSIST`.
    Never,
}

impl TtlLeft {
    /// The time left; `None` if the key never expires.
    #[must_use]
    pub const fn get(self) -> Option<Duration> {
        match self {
            Self::Ends(left) => Some(left),
            Self::Never => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_round_trip() {
        for label in ["host/7", "", "a b%c", "\u{5907}\u{4efd}", "tab\tend", "100%"] {
            let encoded = HolderLabel::new(label).unwrap();
            assert!(encoded.encoded().bytes().all(|b| b.is_ascii_graphic()), "{encoded:?}");
            assert_eq!(encoded.decoded(), label);
        }
        assert_eq!(HolderLabel::new(&"x".repeat(65)), Err(LabelError { bytes: 65 }));
        assert_eq!(HolderLabel::new("tab\tend").unwrap().to_string(), "tab\\tend");
    }

    #[test]
    fn a_label_keeps_only_printable_ascii_other_than_the_percent_sign() {
        for byte in 0..=0x7f_u8 {
            let text = char::from(byte).to_string();
            let is_kept = byte.is_ascii_graphic() && byte != b'%';
            let stored = if is_kept { text.clone() } else { format!("%{byte:02X}") };
            assert_eq!(HolderLabel::new(&text).unwrap().encoded(), stored);
        }
        assert_eq!(HolderLabel::new("é库").unwrap().encoded(), "%C3%A9%E5%BA%93");
    }

    #[test]
    fn a_percent_sign_without_two_hex_digits_stays() {
        for stored in ["%+A", "%-1", "%4", "%", "%FF"] {
            assert_eq!(HolderLabel::from_encoded(stored).decoded(), stored);
        }
    }

    #[test]
    fn values_of_other_libraries_are_foreign() {
        let ours = b"0123456789abcdef0123456789abcdef@host/7";
        assert_eq!(Holder::from_value(ours).to_string(), "host/7");
        // redis-py and node-redlock write 32 hex digits too: no `@`, not ours.
        assert!(Holder::from_value(&ours[..32]).is_foreign());
        for value in [&b"user@host"[..], b"", b"\xff\x00", b"0123456789abcdef0123456789abcdef@a b"]
        {
            assert!(Holder::from_value(value).is_foreign(), "{value:?}");
        }
        assert!(Holder::from_value(&[b'x'; 200]).with_value().len() < 120);
    }

    #[test]
    fn only_the_length_of_a_foreign_value_is_displayed() {
        for (value, expected) in [
            (&b"1"[..], "another library's value of 1 byte"),
            (b"session-key", "another library's value of 11 bytes"),
            (b"{}", "a value of 2 bytes"),
            (&[b'x'; 1_000], "a value of at least 256 bytes"),
        ] {
            let holder = Holder::from_value(value);
            assert_eq!(holder.to_string(), expected);
            assert_eq!(format!("{holder:?}"), format!("Foreign({expected})"));
        }
    }

    #[test]
    fn a_foreign_value_cannot_control_a_terminal_or_forge_a_line() {
        let odd = "a\u{1b}[2J\u{202e}\r\nfree\u{200b}";
        let label = HolderLabel::new(odd).unwrap();
        let token = format!("{}@{}", "0".repeat(32), label.encoded());
        for holder in [
            Holder::from_value(token.as_bytes()),
            Holder::from_value(odd.as_bytes()),
            Holder::ForeignType(odd.into()),
        ] {
            let shown = format!("{holder} {holder:?} {}", holder.with_value());
            assert!(shown.chars().all(Shown::is_plain), "{shown:?}");
        }
    }
}
