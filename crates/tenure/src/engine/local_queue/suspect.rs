//! Watches, on behalf of a whole local queue, whether a hand-over to another client goes unused.
//!
//! After a hand-over, the server tells another waiter to watch whether the grant expires unused
//! (the *successor watch*). If it does, that waiter names the connection that got the grant as the
//! *suspect*, so that the server can skip its waiters. Under overload, the watching waiter leaves
//! too early, so its local queue keeps the watch. Otherwise each queue entry of a frozen client
//! would waste a grant.

use std::{
    cell::{Cell, RefCell},
    rc::Rc,
    time::Duration,
};

use tenure_core::{Channel, Timestamp};

use super::observation::RECENT;
use crate::clock::{self, Timers};

#[derive(Debug, Default)]
pub(in crate::engine) struct Suspect {
    /// The connection that got the watched grant, and the time by which that grant has expired.
    watched: RefCell<Option<(Channel, Timestamp)>>,
    /// Whether a `stand_in` task is waiting for the watched grant to expire.
    has_stand_in: Cell<bool>,
}

impl Suspect {
    pub(in crate::engine) fn record(&self, granted: &Channel, grant_ttl: Duration) {
        if !granted.is_of_client() {
            return;
        }
        let due = clock::now() + grant_ttl + AFTER_GRANT;
        self.watched.replace(Some((granted.clone(), due)));
    }

    /// Ends the watch, since the lock has moved on to another holder.
    pub(in crate::engine) fn forget(&self) {
        self.watched.take();
    }

    /// Takes the connection whose watched grant has just expired, so that the next attempt can name
    /// it to the server. Returns `None` before the expiry, and also long after it, when the lock
    /// may be free for another reason.
    pub(in crate::engine) fn take(&self) -> Option<Channel> {
        let (suspect, due) = self.watched.borrow_mut().take_if(|(_, due)| *due <= clock::now())?;
        (clock::now().since(due) < RECENT).then_some(suspect)
    }

    /// Returns whether a caller that leaves must start [`Suspect::stand_in`]: a grant is being
    /// watched, and no such task runs yet. If so, marks the task as started.
    pub(in crate::engine) fn claim_stand_in(&self) -> bool {
        self.due().is_some() && !self.has_stand_in.replace(true)
    }

    /// Waits for the watched grant to expire, on behalf of a caller that has left. Returns `true`
    /// if the grant is still being watched. Another local caller should then ask at once and name
    /// the suspect, since another client's request would hand the lock to the suspect again.
    pub(in crate::engine) async fn stand_in(&self, timers: &Rc<Timers>) -> bool {
        while let Some(due) = self.due().filter(|due| *due > clock::now()) {
            timers.sleep_until(due).await;
        }
        self.has_stand_in.set(false);
        self.due().is_some()
    }

    fn due(&self) -> Option<Timestamp> {
        self.watched.borrow().as_ref().map(|(_, due)| *due)
    }
}

/// The margin added to a grant's TTL, since a server counts TTLs in whole milliseconds.
const AFTER_GRANT: Duration = Duration::from_millis(2);
