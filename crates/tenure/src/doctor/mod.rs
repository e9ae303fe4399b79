//! What a setup guarantees, and what threatens that.
//!
//! [`Client::doctor`](crate::Client::doctor) tries a lock at each primary, questions all primaries,
//! replicas and sentinels, and returns a [`Report`]. A service can refuse to start if the report is
//! bad:
//!
//! ```
//! use tenure::doctor::Severity;
//!
//! let client = tenure::blocking::Client::connect("memory://")?;
//! let report = client.doctor()?;
//! if report.findings.iter().any(|finding| finding.severity == Severity::Critical) {
//!     return Err(format!("the servers are not fit for locks:\n{report}").into());
//! }
//! # Ok::<_, Box<dyn std::error::Error>>(())
//! ```
//!
//! If a hosted service hides a fact, or this user may not read it, the check is listed in
//! [`Report::unknowns`] and not among the findings. Such a setup is never [`Verdict::Sound`].

mod crash;
mod facts;
mod failure;
mod finding;
mod gather;
mod guarantee;
mod members;
mod questions;
mod replies;
mod report;
mod rules;
mod text;
mod trial_key;

pub use self::{
    crash::{Crash, Outage},
    finding::{Figure, Finding, Severity},
    guarantee::{Guarantee, Setup},
    report::{Member, Report, Server, Verdict},
    trial_key::KEY,
};
pub(crate) use self::{
    facts::{Facts, Trials},
    gather::gather,
    rules::judge,
    trial_key::trial_keys,
};
pub use crate::phrase::{Part, Phrase};
