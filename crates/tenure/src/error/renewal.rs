//! Why renewals fail.

use std::{error::Error, fmt, time::Duration};

use super::{NodeError, NodeErrors};

/// For how long the renewals of a lease failed, and the servers' last errors.
///
/// ```
/// # let client = tenure::blocking::Client::connect("memory://")?;
/// let guard = client.lock("stock").acquire()?;
/// if let Some(failure) = guard.renewal_failure() {
///     eprintln!("the lease is at risk: {failure}");
/// }
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
#[non_exhaustive]
#[derive(Clone, Debug)]
pub struct RenewalFailure {
    /// The time from the first failed renewal until the latest one failed.
    pub failing_for: Duration,
    /// The errors of the last renewal.
    pub errors: NodeErrors,
}

impl RenewalFailure {
    /// Whether a server refuses renewals until somebody changes a setting. A longer TTL does not
    /// help then.
    #[must_use]
    pub fn is_refusal(&self) -> bool {
        self.errors.iter().any(NodeError::is_refusal)
    }
}

impl fmt::Display for RenewalFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { failing_for, errors } = self;
        write!(
            f,
            "renewals failed for {:.1} s: {}",
            failing_for.as_secs_f64(),
            errors.in_one_line()
        )
    }
}

impl Error for RenewalFailure {}
