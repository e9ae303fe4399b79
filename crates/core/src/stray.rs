//! Finds characters that have strayed into a name from the file that it was read from.
//!
//! Windows ends lines with a carriage return, editors add a byte order mark, and `docker --env-file`
//! keeps quotes that a shell removes. Two hosts then use different names, and both run. Such a name
//! is refused and not trimmed, since trimming would move its locks while older clients hold them.

use crate::{KeyError, Shown};

/// The character with which some editors begin a file.
pub const BYTE_ORDER_MARK: &str = "\u{feff}";

/// Whether a prefix or the name of a period begins with a byte order mark, has white space at
/// either end, or is enclosed in quotes. A binary name has none of these, since any of its bytes
/// may look like one by chance.
#[must_use]
pub fn has_stray_characters(name: &[u8]) -> bool {
    let Ok(name) = str::from_utf8(name) else { return false };
    let is_binary = |letter: char| letter.is_control() && !letter.is_whitespace(); // tidy: allow
    if name.contains(is_binary) {
        return false;
    }
    let is_enclosed = |quote| name.strip_prefix(quote).is_some_and(|rest| rest.ends_with(quote));
    name.starts_with(BYTE_ORDER_MARK)
        || name.trim() != name
        || is_enclosed('"')
        || is_enclosed('\'')
}

/// Checks a prefix of keys.
///
/// # Errors
///
/// [`KeyError::Prefix`] if it [has stray characters](has_stray_characters).
pub fn check_prefix(prefix: &[u8]) -> Result<(), KeyError> {
    if has_stray_characters(prefix) {
        return Err(KeyError::Prefix { prefix: Shown::quoted(prefix).to_string() });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_remains_of_a_file_are_stray() {
        for name in ["a\r", "a\n", "a ", "\ta", "a\u{a0}", "\u{feff}a", "\"a\"", "'a'", "\"\"", " "]
        {
            assert!(has_stray_characters(name.as_bytes()), "{name:?}");
        }
    }

    #[test]
    fn inner_spaces_unpaired_quotes_and_binary_names_are_not_stray() {
        for name in ["", "a b", "rock 'n'", "\"", "\"a'", "\u{8ba2}\u{5355}:"] {
            assert!(!has_stray_characters(name.as_bytes()), "{name:?}");
        }
        for name in [&13_u32.to_be_bytes()[..], b" \xff "] {
            assert!(!has_stray_characters(name), "{name:?}");
        }
    }
}
