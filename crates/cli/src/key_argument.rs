//! Quotes a key so that it can be pasted into a shell.

use tenure_core::{BYTE_ORDER_MARK, Shown};

/// Returns the shell text that passes this key to a `tenure` command. It belongs after the options.
///
/// Only the shell's own quoting is used, so tenure needs no escape syntax for keys.
pub(crate) fn of(key: &[u8]) -> String {
    // No argument can contain NUL, and KEY refuses the remains of a file.
    if key.contains(&0) || has_remains_of_file(key) {
        return format!("--key-hex {}", hex::encode(key));
    }
    let word = match std::str::from_utf8(key) {
        Ok(text) if text.chars().all(needs_no_quotes) => text.to_owned(),
        // Text with a backslash gets no plain single quotes: in fish, the backslash could end the
        // quotes, and the rest would run as a command.
        Ok(text) if text.chars().all(Shown::is_plain) && !text.contains('\\') => {
            format!("'{}'", text.replace('\'', r"'\''"))
        }
        _ => with_escapes(key),
    };
    if key.starts_with(b"-") { format!("-- {word}") } else { word }
}

/// Whether the key seems to come from a file that was saved on Windows. Spaces and quotes do not
/// count, since a key may be made from data.
pub(crate) fn has_remains_of_file(key: &[u8]) -> bool {
    key.ends_with(b"\r") || key.starts_with(BYTE_ORDER_MARK.as_bytes())
}

fn needs_no_quotes(letter: char) -> bool {
    Shown::is_plain(letter) && (letter.is_alphanumeric() || "_-.,:/@+".contains(letter))
}

/// Quotes the key in the form `$'a\nb'` of bash, zsh and POSIX.1-2024, which `ls` prints too.
fn with_escapes(key: &[u8]) -> String {
    let escaped = |bytes: &[u8]| bytes.iter().map(|byte| format!(r"\x{byte:02x}")).collect();
    let mut words: Vec<String> = Vec::new();
    for chunk in key.utf8_chunks() {
        words.extend(chunk.valid().chars().map(|letter| match letter {
            '\n' | '\r' | '\t' => Shown::new(&letter.to_string()).to_string(),
            '\\' => r"\\".to_owned(),
            // Let a single quote fall through to the hex escape. After `\'`, an interactive shell
            // may take a later `!` for history expansion.
            letter if letter != '\'' && Shown::is_plain(letter) => letter.to_string(),
            letter => escaped(letter.to_string().as_bytes()),
        }));
        words.push(escaped(chunk.invalid()));
    }
    format!("$'{}'", words.concat())
}

#[cfg(test)]
mod tests {
    use super::of;

    #[test]
    fn a_key_is_as_readable_as_a_shell_allows() {
        for (key, words) in [
            (&b"order:7"[..], "order:7"),
            ("\u{8ba2}\u{5355}".as_bytes(), "\u{8ba2}\u{5355}"),
            (b"{a} *", "'{a} *'"),
            (b"it's", r"'it'\''s'"),
            (br"a\'; b", r"$'a\\\x27; b'"),
            (b"-n", "-- -n"),
            (b"a\n'\\\xff", r"$'a\n\x27\\\xff'"),
            ("-\u{202e}".as_bytes(), r"-- $'-\xe2\x80\xae'"),
            (b"-\0", "--key-hex 2d00"),
        ] {
            assert_eq!(of(key), words);
        }
    }
}
