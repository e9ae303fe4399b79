//! Interprets the errors that a SQL driver returns while a transaction is being fenced.
//!
//! `go/internal/sqlfence/errors.go` has the same rules.
//!
//! Servers translate their messages, and some drivers omit the error codes. So an error is
//! recognised by either its code or its message.

use std::error::Error;

use super::sql_statements::FENCE_TABLE;

/// The message of an error, and those of its causes that it does not repeat.
pub(super) fn with_causes(error: &dyn Error) -> String {
    let mut message = error.to_string();
    let mut next = error.source();
    while let Some(cause) = next {
        let error_text = cause.to_string();
        if !message.contains(&error_text) {
            message = format!("{message}: {error_text}");
        }
        next = cause.source();
    }
    message
}

/// A driver's message, without the statement that an ORM may repeat in it.
pub(super) struct SqlError(String);

impl SqlError {
    pub(super) fn new(message: &str, statement: &str) -> Self {
        Self(message.replace(statement, "…"))
    }

    pub(super) fn message(&self) -> &str {
        &self.0
    }

    /// Whether the error says that the statement is not allowed inside a transaction, which shows
    /// that one is open.
    pub(super) fn proves_transaction(&self) -> bool {
        self.has_code(&["1568"])
            || self.says(&["characteristics can't be changed", "changed inside a transaction"])
    }

    pub(super) fn cannot_prepare(&self) -> bool {
        self.has_code(&["1295"]) || self.says(&["prepared statement protocol"])
    }

    /// Whether the error says that the savepoint is missing, so its transaction has ended or has
    /// never begun.
    pub(super) fn lacks_savepoint(&self) -> bool {
        self.has_code(&["1305"]) || self.says(&["does not exist", "no such savepoint"])
    }

    /// Returns advice on what the user must change, if the error is one that no retry can fix.
    pub(super) fn remedy(&self) -> Option<String> {
        let names_table = self.says(&["tenure_fences"]);
        let is_missing = self.says(&["does not exist", "doesn't exist", "no such table"]);
        if self.has_code(&["42P01", "1146"]) || names_table && is_missing {
            return Some(format!("create the table once: {FENCE_TABLE}"));
        }
        if self.has_code(&["42501", "1142", "1143"]) || names_table && self.says(&["denied"]) {
            return Some("grant SELECT, INSERT and UPDATE on tenure_fences to this user".into());
        }
        if self.has_code(&["42601", "1064"])
            || self.says(&["syntax error", "SQL syntax", "no such function"])
        {
            return Some("check that the dialect is that of the database".into());
        }
        if self.says(&["readonly database"]) {
            return Some("open the database for writing".into());
        }
        None
    }

    fn says(&self, phrases: &[&str]) -> bool {
        phrases.iter().any(|phrase| self.0.contains(phrase))
    }

    fn has_code(&self, wanted: &[&str]) -> bool {
        codes_in(&self.0).iter().any(|code| wanted.contains(code))
    }
}

/// Returns the driver's codes in a message, such as both of `Error 1146 (42S02)`. They are the first
/// ones that begin the message or follow a label. Any other number belongs to the server's sentence,
/// like that of a transaction.
fn codes_in(message: &str) -> Vec<&str> {
    // Keep colons, dots and hyphens inside the words, so that a part of an address, such as a port,
    // is no code.
    let is_separator = |letter: char| !letter.is_alphanumeric() && !":.-".contains(letter);
    let mut codes = Vec::new();
    let mut may_begin = true;
    for word in message.split(is_separator).filter(|word| !word.is_empty()) {
        let bare = word.trim_end_matches([':', '.']);
        let is_code = has_form_of_code(bare);
        if !codes.is_empty() && !is_code {
            break;
        }
        // A code that begins with a letter is only a label, since ORMs put one of their own before
        // the driver's.
        let begins = may_begin && bare.starts_with(|letter: char| letter.is_ascii_digit());
        if is_code && (begins || !codes.is_empty()) {
            codes.push(bare);
        }
        let is_label = word.eq_ignore_ascii_case("error") || word == "SQLSTATE";
        may_begin = is_code || is_label || word.ends_with(':');
    }
    codes
}

/// Whether a word could be MySQL's number for an error, or an SQLSTATE.
fn has_form_of_code(word: &str) -> bool {
    (4..=5).contains(&word.len())
        && word.bytes().all(|byte| byte.is_ascii_digit() || byte.is_ascii_uppercase())
        && word.ends_with(|letter: char| letter.is_ascii_digit())
}
