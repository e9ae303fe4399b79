//! Errors in one line: what failed, on which server, why, and what to try.

use std::{error::Error, io, process::ExitCode};

use tenure::{
    Holder,
    error::{
        AcquireError, ConfigError, InspectError, ListError, NodeError, NodeErrorKind, ReleaseError,
    },
};
use tenure_core::Shown;

use crate::{exit, messages::print_message};

/// The reason why tenure ends with an exit code of its own, and the message to print.
#[derive(Debug)]
pub(crate) struct Failure {
    /// The exit code; see [`crate::exit`].
    pub(crate) code: u8,
    /// The message; `None` if the code says enough.
    pub(crate) message: Option<String>,
    /// The holder of the lock, if that is the reason.
    pub(crate) holder: Option<Holder>,
    /// Why the command was skipped; `None` if it was not.
    pub(crate) skipped: Option<Skipped>,
}

/// Why a command was skipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Skipped {
    /// Another client holds the lock.
    Busy,
    /// The job has failed in this period.
    Failed,
    /// The job has succeeded in this period, or in a later one.
    Done,
}

impl Failure {
    /// A failure with a message.
    pub(crate) fn new(code: u8, message: impl Into<String>) -> Self {
        Self { code, message: Some(message.into()), holder: None, skipped: None }
    }

    /// A failure without a message, for an outcome that needs no explanation, such as a signal from
    /// the user or a job that is already done.
    pub(crate) fn silent(code: u8) -> Self {
        Self { code, message: None, holder: None, skipped: None }
    }

    /// A failure for a command that is skipped because another host runs it, or because `holder`
    /// has the lock.
    pub(crate) fn skip(code: u8, message: impl Into<String>, holder: Option<Holder>) -> Self {
        Self { holder, skipped: Some(Skipped::Busy), ..Self::new(code, message) }
    }

    /// Appends a hint.
    pub(crate) fn hint(mut self, hint: &str) -> Self {
        if let Some(message) = &mut self.message {
            message.push_str("; ");
            message.push_str(hint);
        }
        self
    }

    /// Prints the message on standard error, and returns the exit code.
    pub(crate) fn report(&self) -> ExitCode {
        self.print();
        ExitCode::from(self.code)
    }

    /// Prints the message on standard error.
    pub(crate) fn print(&self) {
        if let Some(message) = &self.message {
            print_message(message);
        }
    }
}

/// The failure if signal handlers cannot be set up.
pub(crate) fn cannot_watch(error: io::Error) -> Failure {
    let code = exit::of_system(&error, exit::NO_RESOURCES);
    Failure::new(code, format!("cannot watch for signals: {error}"))
}

/// The failure for an invalid address or setting.
pub(crate) fn of_config(error: &ConfigError) -> Failure {
    let code = match error {
        ConfigError::Engine { .. } => exit::NO_RESOURCES,
        _ => exit::USAGE,
    };
    Failure::new(code, chain(error))
}

/// The failure if the value at the key cannot be a lock.
pub(crate) fn not_a_lock(key: &str, found: &Holder) -> Failure {
    Failure::new(exit::NOT_A_LOCK, format!("the key {key} cannot be a lock: it holds {found}"))
}

/// An error with its causes.
pub(crate) fn chain(error: &dyn Error) -> String {
    let mut text = error.to_string();
    let mut before = text.clone();
    let mut source = error.source();
    while let Some(error) = source {
        let error_text = error.to_string();
        // Skip a cause if the text so far already ends with it, or if it ends with the previous
        // error's text.
        if !text.ends_with(&error_text) && !error_text.ends_with(&before) {
            text.push_str(": ");
            text.push_str(&error_text);
        }
        before = error_text;
        source = error.source();
    }
    text
}

/// The failure if servers did not answer as needed. `what` says what could not be done.
pub(crate) fn indeterminate(what: &str, error: &(dyn Error + 'static)) -> Failure {
    if let (Some(InspectError::Config { error, .. }), _)
    | (_, Some(ReleaseError::Config { error, .. })) =
        (error.downcast_ref(), error.downcast_ref())
    {
        return of_config(error);
    }
    let nodes = nodes_errors(error);
    let why = match error.downcast_ref() {
        Some(AcquireError::NoQuorum(none)) if none.needed > 1 => none.to_string(),
        Some(AcquireError::NoQuorum(none)) => match none.aftermath() {
            Some(aftermath) => format!("{}; {aftermath}", reasons(error)),
            None => reasons(error),
        },
        _ => reasons(error),
    };
    // If a request failed for lack of local resources, such as file descriptors, the problem is
    // this host.
    let is_short = nodes.iter().any(|node| node.kind() == NodeErrorKind::NoResources);
    let code = if is_short { exit::NO_RESOURCES } else { exit::UNKNOWN };
    let failure = Failure::new(code, format!("{what}: {why}"));
    let nodes = nodes.iter().filter(|node| !is_short || node.kind() == NodeErrorKind::NoResources);
    match remedy(nodes.copied()) {
        Some(hint) => failure.hint(hint),
        None => failure,
    }
}

/// Joins the errors of the individual servers, or describes `error` itself if it contains none. The
/// servers' errors say enough: the enclosing error would only repeat what could not be done.
pub(crate) fn reasons(error: &(dyn Error + 'static)) -> String {
    let reasons: Vec<_> = nodes_errors(error).into_iter().map(|node| chain(node)).collect();
    if reasons.is_empty() { chain(error) } else { reasons.join("; ") }
}

/// The errors of the servers.
fn nodes_errors<'a>(error: &'a (dyn Error + 'static)) -> Vec<&'a NodeError> {
    if let Some(AcquireError::NoQuorum(none)) = error.downcast_ref() {
        return none.failed.iter().collect();
    }
    if let Some(ListError::Incomplete { errors, .. }) = error.downcast_ref() {
        return errors.iter().collect();
    }
    let errors = match (error.downcast_ref(), error.downcast_ref()) {
        (Some(InspectError::Unanswered(errors)), _) => Some(errors),
        (_, Some(ReleaseError::Unconfirmed(errors))) => Some(errors),
        _ => None,
    };
    errors.map(|errors| errors.iter().collect()).unwrap_or_default()
}

/// Returns a hint on what to try, in terms of the command's options. It picks one of the errors.
/// One that is not retryable is preferred, since it needs a change on a server. A timeout is the
/// last choice, since the other failures may have ended the request early.
fn remedy<'a>(errors: impl Iterator<Item = &'a NodeError>) -> Option<&'static str> {
    use NodeErrorKind as Kind;
    let error =
        errors.min_by_key(|error| (error.is_retryable(), error.kind() == Kind::TimedOut))?;
    match error.kind() {
        Kind::TimedOut if error.is_store() => Some("try again"),
        Kind::TooFar => Some("use a longer --ttl"),
        // Not every command has a wait.
        Kind::Loading | Kind::Busy | Kind::Down => {
            error.hint().map(|hint| hint.trim_end_matches(", or wait longer"))
        }
        Kind::DiskFull => {
            Some("free space on that disk, or use another file with --server file:///path")
        }
        Kind::Restarted | Kind::ClockStepped => {
            Some("it will grant locks by itself, so try again later")
        }
        Kind::UnfitStore => Some("to use another file: --server file:///path"),
        _ => error.hint(),
    }
}

/// A key or another argument, in quotes.
pub(crate) fn quoted(text: &[u8]) -> String {
    Shown::quoted(text).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_of_others_are_shown_in_full() {
        assert_eq!(quoted("sku \"1\"".as_bytes()), "\"sku \\\"1\\\"\"");
        assert_eq!(quoted(b"a\xff"), "\"a\\xff\"");
    }

    #[test]
    fn every_cause_is_printed() {
        let error = tenure::Client::connect("nowhere").map(drop).unwrap_err();
        assert!(chain(&error).starts_with("bad server address: "));
    }
}
