//! The secret value of one attempt.

use std::{
    borrow::Borrow,
    fmt,
    hash::{Hash, Hasher},
    str::FromStr,
    sync::Arc,
};

use crate::{Holder, HolderLabel, Share};

/// The value that an attempt writes to the lock's key. Its owner may extend and release the lock.
///
/// It consists of 128 random bits as 32 hex digits, `@`, and the holder's label, so `redis-cli GET
/// key` shows who holds the lock. Later attempts never reuse it. It is a secret, so `Debug` does
/// not show it; [`Token::as_str`] returns it.
///
/// ```
/// # use tenure_core as tenure;
/// // From another process, which printed `token.as_str()`.
/// let token: tenure::Token = "00112233445566778899aabbccddeeff@billing".parse()?;
/// assert!(!format!("{token:?}").contains("0011"));
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, PartialEq, Eq)]
pub struct Token {
    text: Arc<str>,
    /// Whether the text ends with a share's permits and limit. Cached, since each request checks it
    /// several times.
    has_terms: bool,
}

impl Token {
    /// Creates the token of a new attempt from 128 random bits.
    // Public only for the other crates of this workspace.
    #[doc(hidden)]
    #[must_use]
    pub fn new(random: u128, label: &HolderLabel) -> Self {
        // This is on the path of every attempt, where `format!` is too slow.
        let mut digits = [0; SECRET_DIGITS];
        // The buffer has the exact size, so this cannot fail.
        _ = hex::encode_to_slice(random.to_be_bytes(), &mut digits);
        let secret = str::from_utf8(&digits).unwrap_or_default();
        let text = [secret, "@", label.encoded()].concat();
        // The new token cannot look like a share's, whose suffix begins with `%p`: in an encoded
        // label, two hex digits follow each `%`.
        Self { text: text.into(), has_terms: false }
    }

    fn of_text(text: &str) -> Self {
        Self { text: text.into(), has_terms: Share::split(text).1.is_some() }
    }

    /// The holder that others see while this token holds a lock.
    pub(crate) fn holder(&self) -> Holder {
        let bare = if self.has_terms { Share::split(&self.text).0 } else { &self.text };
        Holder::Tenure(HolderLabel::from_encoded(bare.get(SECRET_DIGITS + 1..).unwrap_or_default()))
    }

    /// The token as stored at the key. A secret.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// The terms of the share, if this is the token of a reader or of a semaphore's permits.
    #[must_use]
    pub fn share(&self) -> Option<Share> {
        if self.has_terms { Share::split(&self.text).1 } else { None }
    }

    /// Returns this token with the permits and limit of `share` as its suffix.
    pub(crate) fn with_share(&self, share: Share) -> Self {
        Self::of_text(&format!("{}{}", Share::split(&self.text).0, share.suffix()))
    }

    /// The token's bytes. A secret.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        self.text.as_bytes()
    }
}

const SECRET_DIGITS: usize = 32;

/// The last eight hex digits of the secret in an election candidate's lock token. Only monitoring
/// reads them, so that it does not mistake a leader's long term for a stuck lock. Any other token
/// ends in them with a chance of one in 2^32.
const CANDIDATE: u128 = 0xe1ec_7ed0;

/// Marks the random bits of a token as those of a candidate in an election.
#[must_use]
pub const fn candidate_bits(random: u128) -> u128 {
    random & !0xffff_ffff | CANDIDATE
}

/// Whether the value at a lock's key is the token of a candidate.
pub(crate) fn is_of_candidate(value: &[u8]) -> bool {
    let secret = value.get(..SECRET_DIGITS).and_then(|secret| str::from_utf8(secret).ok());
    let bits = secret.and_then(|secret| u128::from_str_radix(secret, 16).ok());
    bits.is_some_and(|bits| bits == candidate_bits(bits)) && !Holder::from_value(value).is_foreign()
}

/// Hashes only the text, as [`Borrow`] requires.
impl Hash for Token {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.text.hash(state);
    }
}

/// Allows looking up a token in a map by the text in a message.
impl Borrow<str> for Token {
    fn borrow(&self) -> &str {
        &self.text
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let label = self.text.split_once('@').map_or("", |(_, label)| label);
        write!(f, "Token(\u{2026}@{label})")
    }
}

/// Parses a printed token, for `resume` and for shell scripts.
impl FromStr for Token {
    type Err = TokenError;

    fn from_str(text: &str) -> Result<Self, TokenError> {
        let (random, label) = text.split_once('@').ok_or(TokenError)?;
        let hex = random.len() == SECRET_DIGITS
            && random.bytes().all(|b| b.is_ascii_digit() || (b'a'..=b'f').contains(&b));
        // Reject spaces too, since they separate the fields of a queue entry.
        let printable = label.bytes().all(|b| b.is_ascii_graphic());
        let short = Share::split(label).0.len() <= HolderLabel::MAX_ENCODED;
        if hex && printable && short { Ok(Self::of_text(text)) } else { Err(TokenError) }
    }
}

/// The text is not a token. Nothing was sent. The error does not repeat the text, which may be a
/// secret.
///
/// ```
/// # use tenure_core as tenure;
/// assert!("billing".parse::<tenure::Token>().is_err());
/// ```
#[non_exhaustive]
#[derive(Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "not a token: a token has 32 hex digits, `@`, and a label of printable ASCII without spaces"
)]
pub struct TokenError;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_names_its_holder_and_hides_its_secret() {
        let token = Token::new(0xabc, &HolderLabel::new("h/1").unwrap());
        assert_eq!(token.as_str(), "00000000000000000000000000000abc@h/1");
        assert!(!format!("{token:?}").contains("abc"), "{token:?}");
        assert_eq!(token.as_str().parse(), Ok(token));
    }

    #[test]
    fn a_token_knows_what_others_read_in_its_text() {
        for label in ["", "h/1", "%p1/2", "a b@c", "订单"] {
            let bare = Token::new(u128::MAX / 7, &HolderLabel::new(label).unwrap());
            assert!(bare.as_str().starts_with(&format!("{:032x}@", u128::MAX / 7)));
            for token in [bare.with_share(Share::READER), bare] {
                assert_eq!(token.holder(), Holder::from_value(token.as_bytes()));
                assert_eq!(token.share(), Share::split(token.as_str()).1);
                assert_eq!(token.as_str().parse(), Ok(token));
            }
        }
    }

    #[test]
    fn only_tokens_parse() {
        for text in ["", "abc", "@", "0123456789abcdef0123456789abcdef"] {
            assert_eq!(text.parse::<Token>(), Err(TokenError), "{text}");
        }
        let random = "0".repeat(32);
        assert!(format!("{random}@").parse::<Token>().is_ok());
        assert!(format!("{random}@a b").parse::<Token>().is_err());
        assert!(format!("{random}@{}", "x".repeat(193)).parse::<Token>().is_err());
        assert!(format!("{}@", "A".repeat(32)).parse::<Token>().is_err());
    }
}
