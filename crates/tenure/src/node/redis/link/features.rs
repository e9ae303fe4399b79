//! The optional features of a server, found out by trying them.

use std::mem;

use crate::{
    event::{self, NodeWarning},
    report::Level,
};

/// The state of one feature.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::node::redis) enum Feature {
    #[default]
    Assumed,
    Verified,
    /// The server does not know it, a proxy drops it, or the user lacks the permission.
    Unavailable,
}

/// The features of a server, as found over the last connection.
#[derive(Debug, Default)]
pub(in crate::node::redis) struct Features {
    /// Waiters are notified of their turn.
    notifications: Feature,
    /// Changes of keys by other clients are reported.
    tracking: Feature,
    /// The server refuses scripts that send messages. A new connection changes nothing.
    refuses_messages: bool,
    eviction_policy: Option<String>,
    /// The lowest level that was logged.
    logged: Option<Level>,
}

impl Features {
    /// Resets all features for a new connection.
    pub(super) fn reset(&mut self) {
        self.notifications = Feature::Assumed;
        self.tracking = Feature::Assumed;
    }

    pub(in crate::node::redis) fn notifications(&self) -> Feature {
        self.notifications
    }

    pub(in crate::node::redis) fn tracking(&self) -> Feature {
        self.tracking
    }

    pub(super) fn refuses_messages(&self) -> bool {
        self.refuses_messages
    }

    /// Records that the server refuses scripts that send messages. Returns whether that is new.
    pub(super) fn lose_messages(&mut self) -> bool {
        !mem::replace(&mut self.refuses_messages, true)
    }

    pub(in crate::node::redis) fn eviction_policy(&self) -> Option<String> {
        self.eviction_policy.clone()
    }

    /// Records what a new connection has read, and logs a policy that is new.
    pub(super) fn set_eviction_policy(&mut self, node: &str, policy: Option<String>) {
        let before = mem::replace(&mut self.eviction_policy, policy.clone());
        if let Some(policy) = policy.filter(|policy| before.as_ref() != Some(policy)) {
            let words = format!("its maxmemory-policy is {policy}; set it to noeviction");
            event::node_warning(node, NodeWarning::Evicts, &words);
        }
    }

    pub(super) fn set_notifications(&mut self, node: &str, feature: Feature) {
        self.notifications = feature;
        self.settle(node);
    }

    pub(super) fn set_tracking(&mut self, node: &str, feature: Feature) {
        self.tracking = feature;
        self.settle(node);
    }

    /// The server's level, if every feature was tried.
    pub(in crate::node::redis) fn known_level(&self) -> Option<Level> {
        self.are_known().then(|| self.assumed_level())
    }

    fn are_known(&self) -> bool {
        self.notifications != Feature::Assumed && self.tracking != Feature::Assumed
    }

    fn assumed_level(&self) -> Level {
        match (self.notifications, self.tracking) {
            (Feature::Unavailable, _) => Level::C,
            (_, Feature::Unavailable) => Level::B,
            _ => Level::A,
        }
    }

    /// Logs a level below A once, and again if it falls further.
    fn settle(&mut self, node: &str) {
        let level = self.assumed_level();
        if level != Level::A && self.logged < Some(level) {
            self.logged = Some(level);
            event::level(node, level);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_level_is_known_once_everything_was_tried() {
        let mut features = Features::default();
        features.set_tracking("n", Feature::Unavailable);
        assert!(!features.are_known());
        assert_eq!(features.assumed_level(), Level::B);
        features.set_notifications("n", Feature::Verified);
        assert_eq!(features.known_level(), Some(Level::B));
        features.set_notifications("n", Feature::Unavailable);
        assert_eq!(features.known_level(), Some(Level::C));
        features.reset();
        assert!(!features.are_known());
    }
}
