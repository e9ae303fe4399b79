//! The channel for commands to the engine.

use std::{sync::Arc, thread};

use tokio::sync::{
    OwnedSemaphorePermit,
    mpsc::{self, error::TryRecvError},
};

use super::status::EngineStatus;

/// The permit that admits a command to the engine. Dropping it lets the next call in. `None` for a
/// command that is never delayed.
pub(super) type Permit = Option<OwnedSemaphorePermit>;

/// The sending side, for handles. The engine stops when the last one is dropped.
#[derive(Debug)]
pub(crate) struct Inbox<C> {
    commands: mpsc::UnboundedSender<(C, Permit)>,
    pub(super) status: Arc<EngineStatus>,
}

/// A sending side that does not keep the engine running.
#[derive(Debug)]
pub(super) struct WeakInbox<C> {
    commands: mpsc::WeakUnboundedSender<(C, Permit)>,
    pub(super) status: Arc<EngineStatus>,
}

/// The receiving side, for the engine.
#[derive(Debug)]
pub(super) struct Commands<C> {
    commands: mpsc::UnboundedReceiver<(C, Permit)>,
    status: Arc<EngineStatus>,
}

/// Creates the channel to the engine with this status.
pub(super) fn channel<C>(status: Arc<EngineStatus>) -> (Inbox<C>, Commands<C>) {
    let (sender, receiver) = mpsc::unbounded_channel();
    let inbox = Inbox { commands: sender, status: Arc::clone(&status) };
    (inbox, Commands { commands: receiver, status })
}

impl<C> Inbox<C> {
    /// Sends a command. Returns false if the engine has stopped. If all nodes are in memory, also
    /// waits until the engine is idle.
    pub(crate) fn send(&self, command: C) -> bool {
        self.send_with(command, None)
    }

    /// Like `send`, for a command that comes with its admission permit.
    pub(super) fn send_with(&self, command: C, permit: Permit) -> bool {
        let command = (command, permit);
        let Some(work) = &self.status.work else { return self.commands.send(command).is_ok() };
        let moments = work.expect();
        let is_sent = self.commands.send(command).is_ok();
        if is_sent {
            work.until_quiet(moments);
        } else {
            work.arrived();
        }
        is_sent
    }

    pub(super) fn downgrade(&self) -> WeakInbox<C> {
        WeakInbox { commands: self.commands.downgrade(), status: Arc::clone(&self.status) }
    }
}

impl<C> WeakInbox<C> {
    pub(super) fn upgrade(&self) -> Option<Inbox<C>> {
        Some(Inbox { commands: self.commands.upgrade()?, status: Arc::clone(&self.status) })
    }
}

impl<C> Commands<C> {
    pub(super) async fn recv(&mut self) -> Option<(C, Permit)> {
        self.commands.recv().await.inspect(|_| self.arrived())
    }

    pub(super) fn try_recv(&mut self) -> Option<(C, Permit)> {
        self.commands.try_recv().ok().inspect(|_| self.arrived())
    }

    fn arrived(&self) {
        if let Some(work) = &self.status.work {
            work.arrived();
        }
    }
}

impl<C> Drop for Commands<C> {
    /// Drops every command, which tells its caller that the engine has stopped. tokio's own drop
    /// misses one that another thread is just sending, and keeps it as long as any sender lives.
    fn drop(&mut self) {
        self.commands.close();
        loop {
            match self.commands.try_recv() {
                Ok(command) => drop(command),
                Err(TryRecvError::Empty) => thread::yield_now(),
                Err(TryRecvError::Disconnected) => return,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A command that stayed in the channel would keep its caller waiting for ever.
    #[test]
    fn no_command_outlives_an_engine_that_stops_during_the_send() {
        for _ in 0..500 {
            let (inbox, mut commands) = channel(EngineStatus::begin(None));
            let reply = Arc::new(());
            thread::scope(|scope| {
                scope.spawn(|| while inbox.send(Arc::clone(&reply)) {});
                while commands.try_recv().is_none() {
                    thread::yield_now();
                }
                drop(commands);
            });
            assert_eq!(Arc::strong_count(&reply), 1);
        }
    }
}
