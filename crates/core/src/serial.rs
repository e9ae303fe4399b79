//! Feature `serde`: serialises a fencing token as a number, and a token as its text.

use serde_core::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{Error as _, Unexpected},
};

use crate::{FencingToken, Token};

impl Serialize for FencingToken {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_u64(self.get())
    }
}

impl<'de> Deserialize<'de> for FencingToken {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let number = u64::deserialize(deserializer)?;
        let expected = &"a fencing number, at most 2^53 - 1";
        let error = || D::Error::invalid_value(Unexpected::Unsigned(number), expected);
        Self::new(number).ok_or_else(error)
    }
}

/// The text is a secret, like [`Token::as_str`].
impl Serialize for Token {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

/// Accepts what `FromStr` accepts. Errors never repeat the text, since it may be a secret.
impl<'de> Deserialize<'de> for Token {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_str, to_string};

    use super::*;

    const TEXT: &str = "\"0123456789abcdef0123456789abcdef@host/7\"";

    #[test]
    fn a_number_and_a_token_round_trip_through_json() {
        for fencing_token in [FencingToken::MIN, FencingToken::MAX] {
            let json = to_string(&fencing_token).unwrap();
            assert_eq!(json, fencing_token.to_string());
            assert_eq!(from_str::<FencingToken>(&json).unwrap(), fencing_token);
        }
        let token: Token = from_str(TEXT).unwrap();
        assert_eq!(Ok(&token), TEXT.trim_matches('"').parse().as_ref());
        assert_eq!(to_string(&token).unwrap(), TEXT);
    }

    #[test]
    fn what_is_no_fencing_number_is_refused() {
        let error = from_str::<FencingToken>("9007199254740992").unwrap_err().to_string();
        assert!(error.contains("9007199254740992") && error.contains("2^53 - 1"), "{error}");
        for json in ["-1", "1.5", "1e3", "\"7\"", "null", "18446744073709551616"] {
            assert!(from_str::<FencingToken>(json).is_err(), "{json}");
        }
    }

    #[test]
    fn a_refused_token_is_not_repeated() {
        let secret = "0123456789abcdef0123456789abcdef";
        for text in [secret, "", &format!("{secret}@a b"), &format!("{secret}0@h")] {
            let error = from_str::<Token>(&to_string(text).unwrap()).unwrap_err().to_string();
            assert!(error.starts_with("not a token"), "{error}");
            assert!(!error.contains("0123"), "{error}");
        }
        assert!(from_str::<Token>("7").is_err());
    }
}
