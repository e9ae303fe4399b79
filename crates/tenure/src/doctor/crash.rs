//! What a setup does when a server crashes.

use std::fmt;

/// What happens when the host of one primary, or of one server of a quorum, crashes. For a
/// cluster, this is the worst case among its shards. `Display` gives one sentence for people.
///
/// ```
/// # let client = tenure::blocking::Client::connect("memory://")?;
/// if let Some(crash) = client.doctor()?.crash {
///     println!("if a server crashes, {crash}");
/// }
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Crash {
    /// Whether the crash can give a lock a second holder; `None` if that is not known.
    pub second_holder: Option<bool>,
    /// How long no lock is granted or renewed.
    pub outage: Outage,
}

/// How long locks are unavailable after a [`Crash`]. A worse outage compares as greater.
///
/// ```
/// use tenure::doctor::{Outage, Report};
///
/// fn depends_on_one_host(report: &Report) -> bool {
///     report.crash.is_some_and(|crash| crash.outage == Outage::UntilRestart)
/// }
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Outage {
    /// Locks keep working.
    None,
    /// Locks stop until a replica is promoted, which happens automatically.
    UntilFailover,
    /// The servers do not show whether anything would replace the crashed one.
    Unknown,
    /// Locks stop until the server is restarted or replaced, even if a replica is promoted.
    UntilRestart,
}

impl Outage {
    /// Its name for programs: `none`, `until_failover`, `unknown` or `until_restart`.
    #[must_use]
    pub const fn id(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::UntilFailover => "until_failover",
            Self::Unknown => "unknown",
            Self::UntilRestart => "until_restart",
        }
    }
}

impl fmt::Display for Crash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let holders = match self.second_holder {
            Some(true) => "a lock may get a second holder",
            Some(false) => "no lock gets a second holder",
            None => "it is not known whether a lock may get a second holder",
        };
        let outage = match self.outage {
            Outage::None => "locks keep working",
            Outage::UntilFailover => "locks stop until a replica is promoted",
            Outage::Unknown => "it is not known how long locks stop",
            Outage::UntilRestart => "locks stop until the crashed server is back",
        };
        write!(f, "{holders}; {outage}")
    }
}
