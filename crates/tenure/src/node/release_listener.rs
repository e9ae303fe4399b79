//! Listeners for releases of locks on several nodes.

use std::{
    cell::{Cell, RefCell},
    collections::HashMap,
    rc::Rc,
};

use tenure_core::{Channel, LockKey};
use tokio::sync::Notify;

/// Listens for releases of one lock on all its nodes.
///
/// Notifications are an optimisation: if one is missing or lost, polling finds the release.
#[derive(Debug)]
pub(crate) struct ReleaseListener {
    channel: Channel,
    notify: Notify,
    /// Whether a node has reported that more than `MAX_CLIENTS` clients listen for this lock.
    is_crowded: Cell<bool>,
}

impl ReleaseListener {
    pub(crate) fn new(key: &LockKey) -> Rc<Self> {
        Rc::new(Self {
            channel: Channel::of_lock(key),
            notify: Notify::new(),
            is_crowded: Cell::new(false),
        })
    }

    /// Waits for a release, or for the report that too many clients listen. Several notifications
    /// since the last call count as one.
    pub(crate) async fn notified(&self) {
        self.notify.notified().await;
    }

    /// Whether a node has reported, since the last call, that more than `MAX_CLIENTS` clients
    /// listen for this lock.
    pub(crate) fn take_crowded(&self) -> bool {
        self.is_crowded.take()
    }

    pub(super) fn channel(&self) -> &Channel {
        &self.channel
    }
}

/// The listeners on one node, by the channels of their locks.
#[derive(Debug, Default)]
pub(super) struct ReleaseListeners(RefCell<HashMap<Channel, Vec<Rc<ReleaseListener>>>>);

impl ReleaseListeners {
    /// Adds a listener. Returns whether it is the first for its lock.
    pub(super) fn add(&self, listener: &Rc<ReleaseListener>) -> bool {
        let mut by_channel = self.0.borrow_mut();
        let listeners = by_channel.entry(listener.channel.clone()).or_default();
        listeners.push(Rc::clone(listener));
        listeners.len() == 1
    }

    /// Removes a listener. Returns whether it was the last for its lock.
    pub(super) fn remove(&self, listener: &Rc<ReleaseListener>) -> bool {
        let mut by_channel = self.0.borrow_mut();
        let Some(listeners) = by_channel.get_mut(&listener.channel) else { return false };
        listeners.retain(|other| !Rc::ptr_eq(other, listener));
        let was_last = listeners.is_empty();
        if was_last {
            by_channel.remove(&listener.channel);
        }
        was_last
    }

    /// Notifies all listeners of this channel.
    pub(super) fn notify(&self, channel: &[u8]) {
        for listener in self.0.borrow().get(channel).into_iter().flatten() {
            listener.notify.notify_one();
        }
    }

    /// Tells the channel's listeners if too many clients listen. `clients` is the number of the
    /// channel's subscribers just after this client subscribed.
    pub(super) fn record_count(&self, channel: &Channel, clients: u64) {
        if clients <= MAX_CLIENTS {
            return;
        }
        for listener in self.0.borrow().get(channel).into_iter().flatten() {
            listener.is_crowded.set(true);
            listener.notify.notify_one();
        }
    }
}

/// The most clients that should listen for one lock's releases. After a release they retry at
/// random delays, and this many are about a millisecond apart in the shortest range of delays. More
/// listeners would hardly take the lock sooner, and their attempts would collide and split the
/// quorum's votes.
const MAX_CLIENTS: u64 = 8;

#[cfg(test)]
mod tests {
    use std::{
        pin::pin,
        task::{Context, Waker},
    };

    use super::*;

    fn is_notified(listener: &ReleaseListener) -> bool {
        let mut cx = Context::from_waker(Waker::noop());
        pin!(listener.notified()).poll(&mut cx).is_ready()
    }

    #[test]
    fn notifications_go_to_subscribers_only() {
        let key = |key: &str| LockKey::new(key).unwrap();
        let one = ReleaseListener::new(&key("k"));
        let two = ReleaseListener::new(&key("k"));
        let other = ReleaseListener::new(&key("x"));
        let listeners = ReleaseListeners::default();
        assert_eq!(
            [&one, &two, &other].map(|listener| listeners.add(listener)),
            [true, false, true]
        );
        listeners.notify(b"tenure:free:k");
        listeners.notify(b"tenure:free:k");
        listeners.notify(b"tenure:free:");
        assert_eq!([&one, &two, &other].map(|listener| is_notified(listener)), [true, true, false]);
        assert!(!is_notified(&one), "several are one");
        assert!(!listeners.remove(&one));
        listeners.notify(b"tenure:free:k");
        assert!(!is_notified(&one) && is_notified(&two));
        assert!(listeners.remove(&two) && !listeners.remove(&two));
    }
}
