//! Settings for acquiring a lock.

use std::time::Duration;

use clap::ArgMatches;
use tenure::{LockOptions, Share, Wait};

use super::{options, policy::PolicyArgs, share};
use crate::{exit, failure::Failure};

/// The settings that `run` and `acquire` share.
#[derive(Debug)]
pub(crate) struct AcquireSettings {
    /// The TTL of the key.
    pub(crate) ttl: Duration,
    /// The share of the lock that is wanted; `None` for all of it.
    pub(crate) share: Option<Share>,
    /// The longest TTL that any client uses, if given.
    max_ttl: Option<Duration>,
    /// The time limit for each server, if given.
    node_limit: Option<Duration>,
    policy: PolicyArgs,
    /// How long to wait.
    pub(super) wait: Wait,
    /// The label that others see; `host/pid` if not given.
    label: Option<String>,
    /// The exit code if another client holds the lock.
    pub(crate) busy: u8,
    /// Whether to report progress on standard error.
    pub(crate) verbose: bool,
    /// Whether to print why a wait takes long. It is off for a single try without `--verbose`, and
    /// for a limited wait with `--quiet`, which must be able to give up silently.
    pub(crate) explains_wait: bool,
}

impl AcquireSettings {
    /// Reads all settings except the TTL and the wait.
    pub(super) fn read(matches: &ArgMatches, ttl: Duration, wait: Wait) -> Result<Self, Failure> {
        Ok(Self {
            ttl,
            share: share::read(matches)?,
            max_ttl: matches.get_one("max-ttl").copied(),
            node_limit: matches.get_one("node-limit").copied(),
            policy: PolicyArgs::read(matches),
            wait,
            label: matches.get_one("label").cloned(),
            busy: matches.try_get_one("busy").ok().flatten().copied().unwrap_or(exit::BUSY),
            verbose: options::is_verbose(matches),
            explains_wait: match wait {
                Wait::Forever => true,
                Wait::Within(Duration::ZERO) => options::is_verbose(matches),
                Wait::Within(_) => !options::is_quiet(matches),
            },
        })
    }

    /// Converts these settings into the library's `LockOptions`.
    pub(crate) fn lock_options(&self) -> LockOptions {
        let mut options = self.policy.lock_options().ttl(self.ttl).wait(self.wait);
        if let Some(longest) = self.max_ttl {
            options = options.max_ttl(longest);
        }
        if let Some(longest) = self.node_limit {
            options = options.node_limit(longest);
        }
        if let Some(label) = &self.label {
            options = options.label(label);
        }
        options
    }
}
