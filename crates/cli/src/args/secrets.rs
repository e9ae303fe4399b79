//! Removes passwords and lock tokens from the process list, which every user of the host can read.

use std::ffi::OsString;

use crate::system::rewrite_arguments;

/// Overwrites the secrets among this process's arguments, of which `line` is a copy.
pub(crate) fn hide_secrets(line: &[OsString]) {
    let words = line.iter().map(|word| word.as_encoded_bytes());
    if words.clone().zip(words.skip(1)).any(|(before, word)| secret_at(before, word).is_some()) {
        // Without access to `/proc` the secrets stay, as they do on other systems.
        _ = rewrite_arguments(overwrite_secrets);
    }
}

/// Overwrites the secrets in arguments that each end with NUL. That includes the arguments of CMD,
/// which may be a nested `tenure` that hides only its own copy.
fn overwrite_secrets(arguments: &mut [u8]) {
    let mut before: &[u8] = &[];
    for word in arguments.split_mut(|byte| *byte == 0) {
        if let Some(secret) = secret_at(before, word).and_then(|start| word.get_mut(start..)) {
            secret.fill(b'x');
        }
        before = word;
    }
}

/// Returns where a secret begins in the argument `word`, which follows the argument `before`.
fn secret_at(before: &[u8], word: &[u8]) -> Option<usize> {
    let value_of = |option: &[u8]| match word.strip_prefix(option) {
        Some([b'=', value @ ..]) => Some(value),
        _ => (before == option).then_some(word),
    };
    let address = value_of(b"--server").filter(|address| may_have_password(address));
    let secret = address.or_else(|| value_of(b"--token"))?;
    Some(word.len() - secret.len())
}

/// Whether an address has a login, or the setting `password` or `pass` in any of its spellings. The
/// whole address is then hidden, since a password with a raw `?` or `@` has no certain end.
fn may_have_password(address: &[u8]) -> bool {
    let mut letters = address.to_ascii_lowercase();
    letters.retain(|byte| !b"_-".contains(byte));
    let contains = |part: &[u8]| letters.windows(part.len()).any(|window| window == part);
    contains(b"@") || contains(b"password=") || contains(b"pass=")
}

#[cfg(test)]
mod tests {
    use super::overwrite_secrets;

    fn overwritten(line: &str) -> String {
        let mut arguments = line.replace(' ', "\0").into_bytes();
        overwrite_secrets(&mut arguments);
        String::from_utf8(arguments).unwrap().replace('\0', " ")
    }

    #[test]
    fn tokens_and_addresses_with_a_password_are_overwritten() {
        for (line, secret) in [
            ("run --server SECRET k c", "redis://:p@h"),
            ("run --server redis://h --server=SECRET k c", "redis://i?Pass_Word=p"),
            ("run --server SECRET k c", "redis://h,redis://i?db=1&pass=p"),
            ("run a tenure run --server SECRET b c", "redis://u:p?@h"),
            ("release --token SECRET k", "0123"),
            ("extend k --token=SECRET", "0123"),
        ] {
            let expected = line.replace("SECRET", &"x".repeat(secret.len()));
            assert_eq!(overwritten(&line.replace("SECRET", secret)), expected);
        }
    }

    #[test]
    fn other_arguments_stay_visible() {
        let line = "run --server redis://h?password_file=/p --label me@h k c --tokens=7 --server";
        assert_eq!(overwritten(line), line);
    }
}
