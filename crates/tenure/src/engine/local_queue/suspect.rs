//! The successor watch of a local queue. Under overload, the caller that is told to watch a
//! hand-over leaves before that ends. If nobody named the suspect, each entry of a stopped
//! client would cost a grant.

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
    /// The connection whose grant one of the callers watches, and when that has ended.
    watched: RefCell<Option<(Channel, Timestamp)>>,
    /// A task waits for that time.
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

    /// The lock has moved on.
    pub(in crate::engine) fn forget(&self) {
        self.watched.take();
    }

    /// The suspect for the first attempt after its grant has ended. Much later, the lock may be free
    /// for another reason.
    pub(in crate::engine) fn take(&self) -> Option<Channel> {
        let (suspect, due) = self.watched.borrow_mut().take_if(|(_, due)| *due <= clock::now())?;
        (clock::now().since(due) < RECENT).then_some(suspect)
    }

    /// Whether a caller that leaves must start [`Suspect::stand_in`].
    pub(in crate::engine) fn claim_stand_in(&self) -> bool {
        self.due().is_some() && !self.has_stand_in.replace(true)
    }

    /// Waits in place of a caller that has left. Returns whether the grant has ended, so that another
    /// caller should ask now. A request of any other client would hand the lock to the suspect again.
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

/// A server counts TTLs in whole milliseconds.
const AFTER_GRANT: Duration = Duration::from_millis(2);
