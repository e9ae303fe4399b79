//! The failure of a server, as the reason and the advice of a finding.

use std::error::Error as _;

use crate::{
    error::{NodeError, NodeErrorKind},
    phrase::{Phrase, phrase, verbatim},
};

/// Words the error with all its causes.
impl From<&NodeError> for Phrase {
    fn from(error: &NodeError) -> Self {
        let node = verbatim(error.node());
        let what = Self::quoting(error.what());
        let failure = if error.is_store() {
            phrase!("store_fails", "the store {node} {what}", node, what)
        } else {
            phrase!("server_fails", "the server {node} {what}", node, what)
        };
        let whole = match cause(error) {
            Some(cause) => phrase!("failure_with_cause", "{failure}: {cause}", failure, cause),
            None => failure,
        };
        whole.in_english(error.with_causes())
    }
}

/// The cause of an error, as far as another language needs it.
fn cause(error: &NodeError) -> Option<Phrase> {
    let source = error.source()?;
    if let Some(phrase) = source.downcast_ref::<Phrase>() {
        return Some(phrase.clone());
    }
    // A silent server has no words to quote. The cause only says how long this client has waited,
    // or for how many replicas.
    let is_silence =
        matches!(error.kind(), NodeErrorKind::TimedOut | NodeErrorKind::NotAcknowledged);
    if is_silence && !error.is_store() {
        return None;
    }
    let whole = error.with_causes();
    Some(Phrase::quoting(whole.strip_prefix(&format!("{error}: "))?))
}

/// What to try after a trial lock has failed with this error.
pub(super) fn advice(error: &NodeError) -> Phrase {
    match error.hint() {
        Some(hint) => Phrase::quoting(hint),
        None => phrase!("check_address_and_log", "check the address, and the server's log"),
    }
}
