//! Watches keys for changes by others.
//!
//! A holder's key is watched once the lease has been held for 250 ms, and `lost()` then resolves
//! within milliseconds of a change. The head of a queue watches the key that it waits for, since
//! nobody hands over a lock that was deleted by hand. At most 1 000 keys are watched.
//!
//! Correctness never depends on a watch. Where the server refuses it, renewals detect the change,
//! and the head of a queue polls once a second.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
    fmt,
    rc::{Rc, Weak},
};

use tenure_core::{LockKey, Token};

/// Requests one notification when a key changes in a certain way.
///
/// This is an optimisation. If a node watches nothing, or a message is lost, the lease's deadline
/// and the next request still detect the change.
pub(crate) struct Watch {
    key: LockKey,
    awaited: Awaited,
    callback: Cell<Option<Box<dyn FnOnce()>>>,
}

/// The change of a key that a watch waits for.
#[derive(Clone, Debug)]
pub(crate) enum Awaited {
    /// The key no longer contains the token.
    Loss(Token),
    /// The key no longer exists. Other changes are ignored, since the holder changes the key at
    /// each renewal.
    Release,
    /// A holder that uses another library has released the lock. Another client of that library may
    /// take it at once, so any change counts, and the key is not read first.
    ForeignRelease,
    /// Any change.
    Change,
}

impl Watch {
    /// Calls `callback` when the key changes in this way.
    pub(crate) fn new(
        key: LockKey,
        awaited: Awaited,
        callback: impl FnOnce() + 'static,
    ) -> Rc<Self> {
        Rc::new(Self { key, awaited, callback: Cell::new(Some(Box::new(callback))) })
    }

    fn notify(&self) {
        if let Some(callback) = self.callback.take() {
            callback();
        }
    }

    pub(super) fn key(&self) -> &LockKey {
        &self.key
    }

    /// Whether a waiter relies on this watch instead of polling. That is false for a holder's watch
    /// (`Awaited::Loss`), since the holder sends its renewals in any case.
    pub(super) fn replaces_polls(&self) -> bool {
        !matches!(self.awaited, Awaited::Loss(_))
    }

    /// Whether this value shows that the change has happened.
    fn is_settled_by(&self, value: Option<&[u8]>) -> bool {
        match &self.awaited {
            Awaited::Loss(token) => value != Some(token.as_bytes()),
            Awaited::Release | Awaited::ForeignRelease => value.is_none(),
            Awaited::Change => false,
        }
    }

    /// Whether any change of the key is the awaited one.
    fn is_settled_by_any(&self) -> bool {
        matches!(self.awaited, Awaited::ForeignRelease | Awaited::Change)
    }
}

impl fmt::Debug for Watch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { key, awaited, .. } = self;
        f.debug_struct("Watch").field("key", key).field("awaited", awaited).finish_non_exhaustive()
    }
}

/// Whether a node watches a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Watched {
    /// The node watches it.
    Yes,
    /// The node watches too many keys already.
    Full,
    /// The node cannot watch keys. If it gains that ability while the watch still exists, the watch
    /// starts to work.
    Never,
}

/// The watches of one node, by key. Ordered, so that a simulation notifies all of them in the same
/// order each time.
#[derive(Debug, Default)]
pub(super) struct Watches(RefCell<BTreeMap<Key, Vec<Weak<Watch>>>>);

type Key = Box<[u8]>;

impl Watches {
    /// Adds a watch. Returns false if there are too many.
    pub(super) fn add(&self, watch: &Rc<Watch>) -> bool {
        let mut by_key = self.0.borrow_mut();
        if by_key.len() >= MAX {
            by_key.retain(|_, watches| watches.iter().any(|watch| watch.strong_count() > 0));
        }
        if by_key.len() >= MAX {
            return false;
        }
        let watches = by_key.entry(watch.key.as_bytes().into()).or_default();
        watches.retain(|watch| watch.strong_count() > 0);
        watches.push(Rc::downgrade(watch));
        true
    }

    /// Whether this key is watched.
    pub(super) fn has(&self, key: &LockKey) -> bool {
        let by_key = self.0.borrow();
        let watches = by_key.get(key.as_bytes());
        watches.is_some_and(|watches| watches.iter().any(|watch| watch.strong_count() > 0))
    }

    /// Whether any key is watched. Removes the dropped watches that it finds on the way, so that
    /// later calls stay cheap.
    pub(super) fn are_there_any(&self) -> bool {
        let mut by_key = self.0.borrow_mut();
        while let Some(first) = by_key.first_entry() {
            if first.get().iter().any(|watch| watch.strong_count() > 0) {
                return true;
            }
            first.remove();
        }
        false
    }

    /// All watched keys.
    pub(super) fn keys(&self) -> Vec<LockKey> {
        self.all_alive().iter().map(|watch| watch.key.clone()).collect()
    }

    /// Handles the report that a key has changed. Returns the key if its value must be read.
    pub(super) fn changed(&self, key: &[u8]) -> Option<LockKey> {
        let (settled, open): (Vec<_>, Vec<_>) =
            self.alive(key).into_iter().partition(|watch| watch.is_settled_by_any());
        settled.iter().for_each(|watch| watch.notify());
        open.first().map(|watch| watch.key.clone())
    }

    /// Notifies all watches, since no further changes will be reported.
    pub(super) fn give_up(&self) {
        self.all_alive().iter().for_each(|watch| watch.notify());
    }

    /// Handles the value that was read from a key.
    pub(super) fn seen(&self, key: &LockKey, value: Option<&[u8]>) {
        let alive = self.alive(key.as_bytes());
        alive.iter().filter(|watch| watch.is_settled_by(value)).for_each(|watch| watch.notify());
    }

    /// Returns the live watches of a key. They are collected before any is notified, since a
    /// callback may add a watch.
    fn alive(&self, key: &[u8]) -> Vec<Rc<Watch>> {
        self.0.borrow().get(key).into_iter().flatten().filter_map(Weak::upgrade).collect()
    }

    fn all_alive(&self) -> Vec<Rc<Watch>> {
        self.0.borrow().values().flatten().filter_map(Weak::upgrade).collect()
    }
}

/// The most keys that are watched at once. The server remembers each watched key, and looks it up
/// again after each renewal, which would be too much with 100 000 leases.
const MAX: usize = 1_000;

#[cfg(test)]
mod tests {
    use super::*;
    use tenure_core::wire;

    #[test]
    fn a_dropped_watcher_gets_nothing_and_makes_room() {
        let watches = Watches::default();
        let notified = Rc::new(Cell::new(0));
        let watch = |n: usize| {
            let notified = Rc::clone(&notified);
            let key = LockKey::new(format!("k{n}")).unwrap();
            Watch::new(key, Awaited::Release, move || notified.set(notified.get() + 1))
        };
        let all: Vec<_> = (0..MAX).map(watch).collect();
        assert!(all.iter().all(|watch| watches.add(watch)));
        let more = watch(MAX);
        assert!(!watches.add(&more));
        assert_eq!(watches.changed(b"k7").as_ref(), Some(&all[7].key));
        assert_eq!(watches.changed(b"another"), None);
        watches.seen(&all[7].key, Some(b"anything"));
        assert_eq!(notified.get(), 0);
        for _ in 0..2 {
            watches.seen(&all[7].key, None);
            assert_eq!(notified.get(), 1, "once");
        }
        watches.give_up();
        assert_eq!(notified.get(), MAX);
        drop(all);
        assert!(watches.add(&more) && watches.has(&more.key));
        assert_eq!(watches.keys(), std::slice::from_ref(&more.key));
        watches.seen(&more.key, Some(b"anything"));
        watches.seen(&more.key, None);
        assert_eq!(notified.get(), 1 + MAX);
    }

    #[test]
    fn each_watch_waits_for_its_own_change() {
        let token = wire::token(7, &tenure_core::HolderLabel::new("h").unwrap());
        let values = [Some(token.as_bytes()), Some(&b"other"[..]), None];
        for (awaited, by_value, by_report) in [
            (Awaited::Loss(token.clone()), [false, true, true], false),
            (Awaited::Release, [false, false, true], false),
            (Awaited::ForeignRelease, [false, false, true], true),
            (Awaited::Change, [false, false, false], true),
        ] {
            let watches = Watches::default();
            let notified = Rc::new(Cell::new(false));
            let callback = Rc::clone(&notified);
            let watch = Watch::new(LockKey::new("k").unwrap(), awaited, move || callback.set(true));
            assert!(watches.add(&watch));
            assert_eq!(values.map(|value| watch.is_settled_by(value)), by_value, "{watch:?}");
            assert_eq!(watches.changed(b"k").is_none(), by_report, "{watch:?}");
            assert_eq!(notified.get(), by_report, "{watch:?}");
        }
    }
}
