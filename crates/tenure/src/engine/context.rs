//! The engine's state that both protocols share.

use std::{io, rc::Rc};

use tokio::sync::Notify;

use super::{
    command::Command, contact::Contact, count::OpenCount, endless_holds::EndlessHolds,
    inbox::WeakInbox, local_queue::LocalQueues, release::Releases,
};
use crate::{clock::Timers, runtime::calls::Calls};

/// The state of an engine that does not depend on its protocol. Only the engine's thread uses it,
/// so `Rc` and `Cell` are enough.
#[derive(Debug)]
pub(super) struct EngineContext {
    pub(super) timers: Rc<Timers>,
    /// Runs acquisitions and releases.
    pub(super) calls: Calls,
    pub(super) releases: Releases,
    pub(super) local_queues: Rc<LocalQueues>,
    pub(super) contact: Contact,
    pub(super) endless_holds: EndlessHolds,
    /// Where a dropped guard sends its release.
    pub(super) inbox: WeakInbox<Command>,
    /// Acquisitions in progress.
    pub(super) acquiring: Rc<OpenCount>,
    /// Notified when the client is being closed, so that acquisitions undo themselves.
    pub(super) closing: Notify,
}

impl EngineContext {
    /// Creates the context. Must be called inside the engine's runtime.
    pub(super) fn new(inbox: WeakInbox<Command>) -> io::Result<Self> {
        let timers = Timers::new(&inbox.status.pulse)?;
        let releases = Releases::new(&timers, &inbox.status);
        Ok(Self {
            timers,
            calls: Calls::start(),
            releases,
            local_queues: Rc::default(),
            contact: Contact::default(),
            endless_holds: EndlessHolds::default(),
            inbox,
            acquiring: Rc::default(),
            closing: Notify::new(),
        })
    }

    /// Ends all acquisitions, which then undo themselves. Their callers get `EngineStopped`.
    pub(super) async fn end_acquisitions(&self) {
        while self.acquiring.get() > 0 {
            // Notify repeatedly, since a task that has not run yet is not listening.
            self.closing.notify_waiters();
            tokio::task::yield_now().await;
        }
    }
}
