//! Checks a lock's settings before anything is sent.

use std::time::Duration;

use tenure_core::{
    HolderLabel, LeaseSettings, LockKey, Policy, Retention, Ttl, Wait, eviction::RISE_LASTS,
    loss_margin,
};

use super::{LockOptions, Renewal};
use crate::{
    engine::{AcquireKind, AcquireRequest, Ranking},
    error::ConfigError,
    event::Class,
};

impl LockOptions {
    fn is_renewed(&self) -> bool {
        self.renewal == Renewal::Background
    }

    fn checked_ttl(&self) -> Result<Ttl, ConfigError> {
        let ttl = if self.is_renewed() { Ttl::renewed(self.ttl) } else { Ttl::new(self.ttl) };
        ttl.map_err(ConfigError::Ttl)
    }

    /// The longest TTL that any client uses for the lock.
    ///
    /// # Errors
    ///
    /// [`ConfigError`] if it is not a valid TTL, or below the lock's own.
    pub(crate) fn checked_max_ttl(&self) -> Result<Ttl, ConfigError> {
        let own = self.checked_ttl()?;
        let Some(longest) = self.max_ttl else {
            return Ok(Ttl::new(DEFAULT_MAX_TTL).map_or(own, |longest| longest.max(own)));
        };
        match Ttl::new(longest) {
            Ok(longest) if longest >= own => Ok(longest),
            Err(_) if longest > MAX_TTL => {
                setting("max_ttl", longest, "it must be at most 2^53 ms")
            }
            _ => setting("max_ttl", longest, "it must be at least the lock's own TTL"),
        }
    }

    /// Like `checked_max_ttl`, but falls back to the default, so that a bad lock setting does not
    /// fail a listing.
    pub(crate) fn max_ttl_or_default(&self) -> Ttl {
        self.checked_max_ttl().unwrap_or_else(|_| Ttl::new(DEFAULT_MAX_TTL).unwrap_or(Ttl::MIN_TTL))
    }

    /// Checks these settings, and builds the request for the engine. Boxed, since many callers may
    /// wait.
    ///
    /// # Errors
    ///
    /// [`ConfigError`] for the first invalid setting.
    pub(super) fn request(
        &self,
        key: LockKey,
        kind: AcquireKind,
        wait: Wait,
        default_label: &HolderLabel,
    ) -> Result<Box<AcquireRequest>, ConfigError> {
        let ttl = self.checked_ttl()?;
        let max_ttl = self.checked_max_ttl()?;
        if let Some(longest) = self.max_hold
            && longest.is_zero()
        {
            return setting("max_hold", longest, "it must be above zero");
        }
        if let Some(least) = self.min_hold {
            let lasts = ttl.validity().saturating_sub(loss_margin(ttl));
            let bound = if least.is_zero() || least > MAX_TTL {
                Some("it must be above zero and at most 2^53 ms")
            } else if self.max_hold.is_some_and(|longest| least > longest) {
                Some("it must be at most max_hold")
            } else if !self.is_renewed() && least > lasts {
                Some("a lease that is not renewed ends earlier: use a longer TTL")
            } else {
                None
            };
            if let Some(bound) = bound {
                return setting("min_hold", least, bound);
            }
        }
        if let Some(least) = self.min_validity
            && least >= ttl.validity()
        {
            return setting(
                "min_validity",
                least,
                "it must be below the TTL minus 1 % and 2 ms, which is the most that a lease can \
                 have left",
            );
        }
        if let Some(limit) = self.node_limit
            && limit.is_zero()
        {
            return setting("node_limit", limit, "it must be above zero");
        }
        let Some(retention) = Retention::new(self.fence_retention) else {
            let bound = "it must be from 1 s to 3 650 days";
            return setting("fence_retention", self.fence_retention, bound);
        };
        let label = self.label.as_deref().map(HolderLabel::new).transpose();
        Ok(Box::new(AcquireRequest {
            key,
            kind,
            share: None,
            settings: LeaseSettings { ttl, renewed: self.is_renewed(), max_hold: self.max_hold },
            policy: Policy {
                retention,
                other_libraries: self.other_libraries,
                has_long_ttl: retention.is_long_ttl(ttl.get()),
            },
            min_hold: self.min_hold,
            wait,
            deadline: None,
            must_be_collected: false,
            max_outage: None,
            ranking: Ranking::default(),
            min_validity: self.min_validity,
            node_limit: self.node_limit,
            max_ttl,
            repair: self.repair,
            label: label.map_err(ConfigError::Label)?.unwrap_or_else(|| default_label.clone()),
            class: Class::clone(&self.class),
            early_read: None,
        }))
    }
}

/// The default of [`LockOptions::max_ttl`]. The default TTLs of the `tenure` command do not exceed
/// it.
const DEFAULT_MAX_TTL: Duration = Duration::from_secs(30);
const _: () = assert!(DEFAULT_MAX_TTL.as_millis() < RISE_LASTS.as_millis());
const MAX_TTL: Duration = Duration::from_millis(Ttl::MAX_MS);

fn setting<T>(
    setting: &'static str,
    value: Duration,
    bound: &'static str,
) -> Result<T, ConfigError> {
    Err(ConfigError::setting(setting, format!("{value:?}"), bound))
}
