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

    /// Whether the message has one of these error codes as a separate word. A number after a colon
    /// or a dot is ignored, since it may be part of an address.
    fn has_code(&self, codes: &[&str]) -> bool {
        let is_separator = |letter: char| !letter.is_alphanumeric() && !":.-".contains(letter);
        self.0.split(is_separator).any(|word| codes.contains(&word.trim_end_matches([':', '.'])))
    }
}
