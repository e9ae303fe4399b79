//! The optional features of a server, found out by trying them.

use std::cell::{Cell, RefCell};

use tokio::sync::Notify;

use crate::{
    event::{self, NodeWarning},
    report::Level,
};

/// The state of one feature.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Feature {
    #[default]
    Assumed,
    Verified,
    /// The server does not know it, a proxy drops it, or the user lacks the permission.
    Unavailable,
}

/// The features of a server, as found over the last connection.
#[derive(Debug, Default)]
pub(super) struct Features {
    /// Waiters are notified of their turn.
    notifications: Cell<Feature>,
    /// Changes of keys by other clients are reported.
    tracking: Cell<Feature>,
    /// The server refuses scripts that send messages. A new connection changes nothing.
    refuses_messages: Cell<bool>,
    eviction_policy: RefCell<Option<String>>,
    changed: Notify,
    /// The lowest level that was logged.
    logged: Cell<Option<Level>>,
}

impl Features {
    /// Resets all features for a new connection.
    pub(super) fn reset(&self) {
        self.notifications.set(Feature::Assumed);
        self.tracking.set(Feature::Assumed);
    }

    pub(super) fn notifications(&self) -> Feature {
        self.notifications.get()
    }

    pub(super) fn tracking(&self) -> Feature {
        self.tracking.get()
    }

    pub(super) fn refuses_messages(&self) -> bool {
        self.refuses_messages.get()
    }

    /// Records that the server refuses scripts that send messages. Returns whether that is new.
    pub(super) fn lose_messages(&self) -> bool {
        !self.refuses_messages.replace(true)
    }

    pub(super) fn eviction_policy(&self) -> Option<String> {
        self.eviction_policy.borrow().clone()
    }

    /// Records what a new connection has read, and logs a policy that is new.
    pub(super) fn set_eviction_policy(&self, node: &str, policy: Option<String>) {
        let before = self.eviction_policy.replace(policy.clone());
        if let Some(policy) = policy.filter(|policy| before.as_ref() != Some(policy)) {
            let words = format!("its maxmemory-policy is {policy}; set it to noeviction");
            event::node_warning(node, NodeWarning::Evicts, &words);
        }
    }

    pub(super) fn set_notifications(&self, node: &str, feature: Feature) {
        self.notifications.set(feature);
        self.settle(node);
    }

    pub(super) fn set_tracking(&self, node: &str, feature: Feature) {
        self.tracking.set(feature);
        self.settle(node);
    }

    /// Waits until every feature was tried, and returns the server's level.
    pub(super) async fn level(&self) -> Level {
        loop {
            let changed = self.changed.notified();
            if let Some(level) = self.known_level() {
                return level;
            }
            changed.await;
        }
    }

    /// The server's level, if every feature was tried.
    pub(super) fn known_level(&self) -> Option<Level> {
        self.are_known().then(|| self.assumed_level())
    }

    fn are_known(&self) -> bool {
        [&self.notifications, &self.tracking].iter().all(|known| known.get() != Feature::Assumed)
    }

    fn assumed_level(&self) -> Level {
        match (self.notifications.get(), self.tracking.get()) {
            (Feature::Unavailable, _) => Level::C,
            (_, Feature::Unavailable) => Level::B,
            _ => Level::A,
        }
    }

    /// Logs a level below A once, and again if it falls further.
    fn settle(&self, node: &str) {
        let level = self.assumed_level();
        if level != Level::A && self.logged.get() < Some(level) {
            self.logged.set(Some(level));
            event::level(node, level);
        }
        self.changed.notify_waiters();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_level_is_known_once_everything_was_tried() {
        let features = Features::default();
        features.set_tracking("n", Feature::Unavailable);
        assert!(!features.are_known());
        assert_eq!(features.assumed_level(), Level::B);
        features.set_notifications("n", Feature::Verified);
        assert_eq!(smol::block_on(features.level()), Level::B);
        features.set_notifications("n", Feature::Unavailable);
        assert_eq!(smol::block_on(features.level()), Level::C);
        features.reset();
        assert!(!features.are_known());
    }
}
