//! Passwords, which are never shown, and files that contain them.

use std::fmt;

use super::file::NamedFile;
use crate::phrase::{Phrase, phrase};

/// A password: never shown.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Secret(String);

impl Secret {
    pub(super) fn new(password: String) -> Self {
        Self(password)
    }

    pub(crate) fn expose(&self) -> &str {
        &self.0
    }

    /// Replaces the password in a text with `***`, ignoring ASCII case. Also replaces the escaped
    /// forms in which servers and programs may quote it.
    pub(super) fn blot_out(&self, text: &str) -> String {
        let forms = [
            self.0.clone(),
            self.0.replace(['\r', '\n'], " "),
            self.0.escape_default().to_string(), // tidy: allow
            self.0.escape_debug().to_string(),   // tidy: allow
        ];
        forms.iter().fold(text.to_owned(), |text, form| without(&text, form))
    }
}

/// Replaces each occurrence of `secret` with `***`, ignoring the case of ASCII letters. Occurrences
/// within a server's standard message (`USUAL`) stay, since a gap in a known text would reveal the
/// password.
fn without(text: &str, secret: &str) -> String {
    if secret.is_empty() {
        return text.to_owned();
    }
    // The lower-case copies have the same length, so positions match.
    let lower = text.to_ascii_lowercase();
    let secret = secret.to_ascii_lowercase();
    let usual: Vec<_> = USUAL.iter().flat_map(|words| lower.match_indices(words)).collect();
    let is_usual = |at: usize| {
        let is_around = |(start, words): &(usize, &str)| {
            *start <= at && at + secret.len() <= start + words.len()
        };
        usual.iter().any(is_around)
    };
    let mut kept = String::new();
    let mut from = 0;
    for (at, found) in lower.match_indices(&secret).filter(|(at, _)| !is_usual(*at)) {
        kept.push_str(text.get(from..at).unwrap_or_default());
        kept.push_str("***");
        from = at + found.len();
    }
    kept + text.get(from..).unwrap_or_default()
}

/// The standard messages of Redis and Valkey about logins, permissions and other common errors, in
/// lower case. `without` redacts nothing within them.
const USUAL: [&str; 19] = [
    "wrongpass invalid username-password pair or user is disabled.",
    "noauth authentication required.",
    "noauth hello must be called with the client already authenticated, otherwise the hello auth \
     <user> <pass> option can be used to authenticate the client and select the resp protocol \
     version at the same time",
    "err auth <password> called without any password configured for the default user. are you sure \
     your configuration is correct?",
    "err client sent auth, but no password is set",
    "err invalid password",
    "noperm this user has no permissions to run the '",
    "noperm this user has no permissions to access",
    "noperm no permissions to access a key",
    "' command, which a lock needs later",
    "err acl failure in script: user ",
    " has no permissions to ",
    "err unknown command ",
    "err unknown redis command called from script",
    "readonly you can't write against a read only replica.",
    "loading redis is loading the dataset in memory",
    "oom command not allowed when used memory > 'maxmemory'.",
    "noreplicas not enough good replicas to write.",
    "err max number of clients reached",
];

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("***")
    }
}

/// Reads a password from the first line of a file. Strips the newline and the byte order mark that
/// editors may add.
pub(super) fn of_file(file: &NamedFile) -> Result<Secret, String> {
    let name = file.name();
    let bytes = file.read()?;
    let text = str::from_utf8(&bytes)
        .map_err(|error| format!("{name} cannot be read: {error}; save it as UTF-8"))?;
    match text.trim_start_matches('\u{feff}').lines().next() {
        None | Some("") => Err(format!("the first line of {name} is empty")),
        Some(password) => Ok(Secret(password.to_owned())),
    }
}

/// Returns a warning if white space surrounds the password in a file. The space may be intended, so
/// it is not trimmed.
pub(super) fn warning_of_space(file: &NamedFile) -> Option<Phrase> {
    let Secret(password) = of_file(file).ok()?;
    let name = file.name();
    (password.trim() != password).then(|| {
        phrase!(
            "space_in_password",
            "the first line of {name} begins or ends with white space, which counts as a part of \
             the password; remove it if the server rejects the password",
            name
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_removed_in_every_encoding() {
        let secret = Secret::new("S3cr\"et\n\u{e9}".into());
        for repeated in
            ["S3cr\"et\n\u{e9}", "s3CR\"ET\n\u{e9}", "S3cr\"et \u{e9}", "S3cr\\\"et\\n\\u{e9}"]
        {
            let text = secret.blot_out(&format!("ERR <{repeated}> and '{repeated}'"));
            assert_eq!(text, "ERR <***> and '***'", "{repeated}");
        }
        assert_eq!(Secret::new(String::new()).blot_out("as it is"), "as it is");
    }

    /// Otherwise the gap would show that the password is a common word, and which one.
    #[test]
    fn the_usual_words_of_a_server_do_not_depend_on_the_password() {
        let refused = "WRONGPASS invalid username-password pair or user is disabled.";
        for password in ["password", "user", "Pass", "e", "WRONGPASS", "is disabled."] {
            assert_eq!(Secret::new(password.into()).blot_out(refused), refused);
        }
        let secret = Secret::new("password".into());
        assert_eq!(secret.blot_out("ERR 'password' is bad"), "ERR '***' is bad");
        let both = secret.blot_out(&format!("{refused} password"));
        assert_eq!(both, format!("{refused} ***"));
        let longer = Secret::new("disabled. x".into()).blot_out(&format!("{refused} x"));
        assert!(longer.ends_with("user is ***"), "{longer}");
    }
}
