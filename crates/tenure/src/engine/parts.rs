//! The parts of an engine.

use std::{io, rc::Rc};

use tokio::sync::Notify;

use super::{
    command::Command,
    count::OpenCount,
    inbox::WeakInbox,
    lease::Leases,
    tasks::{Reaper, Renewals},
    voters::Nodes,
    wait::QueuePoller,
};
use crate::{address::Address, clock::Timers};

/// The parts that commands use. They share one thread, so `Rc` and `Cell` are enough.
#[derive(Debug)]
pub(super) struct Parts {
    pub(super) nodes: Rc<Nodes>,
    pub(super) timers: Rc<Timers>,
    pub(super) leases: Rc<Leases>,
    pub(super) reaper: Rc<Reaper>,
    pub(super) renewals: Rc<Renewals>,
    pub(super) poller: Rc<QueuePoller>,
    /// Where a dropped guard sends its release.
    pub(super) inbox: WeakInbox<Command>,
    /// Acquisitions in progress.
    pub(super) acquiring: Rc<OpenCount>,
    /// Notified when the client is being closed, so that acquisitions undo themselves.
    pub(super) closing: Notify,
}

impl Parts {
    /// Must be called inside the engine's runtime.
    pub(super) fn new(addresses: &[Address], inbox: WeakInbox<Command>) -> io::Result<Rc<Self>> {
        let status = &inbox.status;
        let timers = Timers::new(&status.pulse)?;
        let nodes = Nodes::open(addresses, &timers, status.work.as_ref())
            .ok_or(io::ErrorKind::AddrNotAvailable)?;
        let nodes = Rc::new(nodes);
        let leases = Rc::new(Leases::new(status, nodes.first()));
        let moved = Rc::downgrade(&leases);
        nodes.first().on_move(Box::new(move |has_moved| {
            if let Some(leases) = moved.upgrade() {
                leases.follow(has_moved);
            }
        }));
        let reaper = Rc::new(Reaper::new(&nodes, &timers, status));
        let renewals = Rc::new(Renewals::new(&nodes, &timers, &leases));
        let acquiring = Rc::default();
        let closing = Notify::new();
        let poller = Rc::new(QueuePoller::new(&nodes, &timers, &acquiring));
        let parts =
            Self { nodes, timers, leases, reaper, renewals, poller, inbox, acquiring, closing };
        Ok(Rc::new(parts))
    }
}
