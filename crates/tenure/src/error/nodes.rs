//! The errors of several servers.

use std::{error::Error, fmt, time::Duration};

use tenure_core::LockKey;

use super::NodeError;

/// The failures of servers: one error for each that failed, and at least one.
///
/// With a single failure, the text and the source are those of that error. With several, the text
/// lists all of them with their causes, so [`source`](Error::source) returns nothing.
///
/// ```
/// fn is_worth_a_retry(errors: &tenure::error::NodeErrors) -> bool {
///     errors.iter().all(tenure::error::NodeError::is_retryable)
/// }
/// ```
#[derive(Clone, Debug)]
pub struct NodeErrors {
    /// The lock's key; set when the errors leave the engine.
    key: Option<LockKey>,
    /// The first error. It is boxed, so that the many `Result`s with this error type stay small.
    first: Box<NodeError>,
    others: Vec<NodeError>,
}

impl NodeErrors {
    /// Collects these errors; `None` if there are none.
    pub(crate) fn of(errors: impl IntoIterator<Item = NodeError>) -> Option<Self> {
        let mut errors = errors.into_iter();
        Some(Self { key: None, first: Box::new(errors.next()?), others: errors.collect() })
    }

    /// Adds the lock's key.
    pub(crate) fn of_lock(self, key: &LockKey) -> Self {
        Self { key: Some(key.clone()), ..self }
    }

    /// The lock's key.
    #[must_use]
    pub const fn key(&self) -> Option<&LockKey> {
        self.key.as_ref()
    }

    /// All errors with their causes, in one line.
    pub(super) fn in_one_line(&self) -> String {
        in_one_line(self.iter())
    }

    /// The first failure that was reported.
    #[must_use]
    pub const fn first(&self) -> &NodeError {
        &self.first
    }

    /// All failures, in the order in which they were reported.
    pub fn iter(&self) -> impl Iterator<Item = &NodeError> {
        std::iter::once(self.first()).chain(&self.others)
    }
}

/// Formats the errors with their causes as one line. If consecutive servers are closed for the same
/// reason, as at the first use of a quorum, only the first gets the long explanation.
pub(super) fn in_one_line<'a>(errors: impl IntoIterator<Item = &'a NodeError>) -> String {
    let mut parts = Vec::new();
    let mut explained = None;
    for error in errors {
        if explained.is_some_and(|explained| are_closed_alike(explained, error)) {
            parts.push(format!("likewise {}", error.node()));
        } else {
            parts.push(error.with_causes());
            explained = Some(error);
        }
    }
    parts.join("; ")
}

/// Whether two servers have no vote for the same reason, and for about the same time.
fn are_closed_alike(one: &NodeError, other: &NodeError) -> bool {
    let reason =
        |error: &NodeError| Some(error.source()?.to_string().replace(char::is_numeric, ""));
    let times = one.votes_in().zip(other.votes_in());
    times.is_some_and(|(one, other)| one.abs_diff(other) < Duration::from_secs(1))
        && reason(one) == reason(other)
}

impl From<NodeError> for NodeErrors {
    fn from(first: NodeError) -> Self {
        Self { key: None, first: Box::new(first), others: Vec::new() }
    }
}

impl fmt::Display for NodeErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.others.is_empty() {
            true => self.first.fmt(f),
            false => f.write_str(&self.in_one_line()),
        }
    }
}

impl Error for NodeErrors {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.others.is_empty().then(|| self.first.source()).flatten()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::NodeErrorKind;

    fn error(node: &str) -> NodeError {
        let error = NodeError::new(&node.into(), NodeErrorKind::Unreachable);
        error.with_source(format!("no way to {node}"))
    }

    #[test]
    fn a_single_error_is_returned_unchanged() {
        let errors = NodeErrors::of([error("a")]).unwrap();
        assert_eq!(errors.to_string(), "the server a cannot be reached");
        assert_eq!(errors.source().unwrap().to_string(), "no way to a");
    }

    #[test]
    fn the_advice_is_to_wait_only_if_that_is_enough() {
        let error = |kind| NodeError::new(&"a".into(), kind);
        let [new, denied] = [NodeErrorKind::Restarted, NodeErrorKind::Denied].map(error);
        let advice = |errors: &[&NodeError]| crate::error::hint(errors.iter().copied());
        assert!(advice(&[&new]).contains("wait longer"));
        assert!(advice(&[&error(NodeErrorKind::TimedOut), &new]).contains("wait longer"));
        assert!(advice(&[&new, &denied]).contains("check the user name and password"));
    }

    #[test]
    fn several_errors_are_each_shown_with_their_causes() {
        let errors = NodeErrors::of(["a", "b"].map(error)).unwrap();
        let text = "the server a cannot be reached: no way to a; \
                    the server b cannot be reached: no way to b";
        assert_eq!(errors.to_string(), text);
        assert!(errors.source().is_none());
        assert_eq!(errors.iter().map(NodeError::node).collect::<Vec<_>>(), ["a", "b"]);
        assert!(NodeErrors::of([]).is_none());
    }
}
