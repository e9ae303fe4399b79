//! The loop that hands commands to the parts of the engine.

use std::rc::Rc;

use tenure_core::{Op, Timestamp};
use tokio::sync::oneshot;

use super::{
    command::{Command, ReleaseReply},
    exit::{EXIT_FLUSH, FLUSH_POLL},
    inbox::Commands,
    lease::LeaseId,
    parts::Parts,
    status::OpenRelease,
    survey::Survey,
};
use crate::{
    clock,
    runtime::{busy_poll, task},
};

impl Parts {
    /// Executes commands until [`Command::Stop`] or [`Command::Close`].
    pub(super) async fn run(self: Rc<Self>, mut commands: Commands<Command>) {
        let timers = Rc::clone(&self.timers);
        task::spawn(async move {
            if let Err(error) = timers.run().await {
                tracing::error!(%error, "the timers failed");
                task::give_up();
            }
        });
        task::spawn(Rc::clone(&self.renewals).run());
        task::spawn(Rc::clone(&self.renewals).watch_keys());
        task::spawn(Rc::clone(&self.poller).run());
        while let Some(command) = commands.recv().await {
            busy_poll::command_received();
            match command {
                // All callers are gone, so acquisitions undo themselves, and only the releases
                // remain to be written.
                Command::Stop => {
                    let is_done = || {
                        while let Some(command) = commands.try_recv() {
                            self.handle(command);
                        }
                        self.acquiring.get() == 0 && self.is_written()
                    };
                    return self.flush(is_done).await;
                }
                Command::Close { reply } => {
                    self.end_acquisitions().await;
                    // A caller may have stopped waiting just when it got the lock. Its release was
                    // queued after `Close`.
                    while let Some(command) = commands.try_recv() {
                        if let Command::Release { .. } | Command::Detach { .. } = command {
                            self.handle(command);
                        }
                    }
                    let unanswered = self.reaper.answers().await;
                    self.leases.clear();
                    // Sending fails if the caller has stopped waiting.
                    _ = reply.send(unanswered);
                    return;
                }
                command => self.handle(command),
            }
        }
    }

    fn handle(self: &Rc<Self>, command: Command) {
        match command {
            Command::Acquire { request, reply } => self.begin_acquisition(request, reply),
            Command::Extend { lease, ttl, reply } => {
                answer(reply, Rc::clone(&self.renewals).extended(lease, ttl));
            }
            Command::Revalidate { lease, reply } => {
                answer(reply, Rc::clone(&self.renewals).proved(lease));
            }
            Command::Release { lease, reply, open } => self.release(lease, reply, &open),
            Command::Flush { reply } => {
                let this = Rc::clone(self);
                answer(reply, async move { this.flush(|| this.is_written()).await });
            }
            Command::Sleep { until, reply } => self.sleep(until, reply),
            Command::Detach { lease, open } => self.detach(lease, &open),
            Command::Ask { op: op @ Op::WriteRecord { .. }, reply, .. } => {
                answer(reply, Rc::clone(self).write_record(op));
            }
            Command::Ask { op, max_ttl, reply } => answer(reply, self.ask_all(op, max_ttl)),
            Command::ReadRecord { key, name, since, reply } => {
                answer(reply, self.read_record(key, name, since));
            }
            Command::Nodes { key, max_ttl, mode, trial, reply } => {
                answer(reply, self.report(key, max_ttl, mode, trial.as_ref()));
            }
            Command::Survey(work) => {
                let nodes = self.nodes.iter().map(|(_, node)| Rc::clone(node)).collect();
                task::spawn(work.begin(Survey { nodes, timers: Rc::clone(&self.timers) }));
            }
            #[cfg(feature = "testing")]
            Command::SetFault(fault) => crate::node::set_fault(fault),
            #[cfg(feature = "testing")]
            Command::CheckLeases { reply } => {
                let renewals = Rc::clone(&self.renewals);
                let leases = self.leases.all();
                answer(reply, async move {
                    for lease in leases {
                        _ = Rc::clone(&renewals).proved(lease).await;
                    }
                });
            }
            Command::Close { .. } | Command::Stop => {}
        }
    }

    fn release(self: &Rc<Self>, lease: LeaseId, reply: Option<ReleaseReply>, _open: &OpenRelease) {
        // If the lease is not in the table, an earlier command has ended it.
        if let Some(entry) = self.leases.remove(lease) {
            self.reaper.release_lease(entry, reply);
        }
    }

    fn detach(&self, lease: LeaseId, _open: &OpenRelease) {
        if let Some(entry) = self.leases.remove(lease) {
            self.reaper.detach_lease(entry);
        }
    }

    fn sleep(&self, until: Timestamp, mut reply: oneshot::Sender<()>) {
        let sleep = self.timers.sleep_until(until);
        task::spawn(async move {
            tokio::select! {
                () = sleep => {}
                // A caller that has stopped waiting leaves no timer behind.
                () = reply.closed() => {}
            }
            _ = reply.send(());
        });
    }

    /// Waits until everything is written, at most as long as the exit flush.
    async fn flush(&self, mut is_done: impl FnMut() -> bool) {
        let end = clock::now() + EXIT_FLUSH;
        loop {
            // Lets all ready tasks run before the check.
            tokio::task::yield_now().await;
            if is_done() || clock::now() >= end {
                return;
            }
            self.timers.sleep_until(clock::now() + FLUSH_POLL).await;
        }
    }

    fn is_written(&self) -> bool {
        !self.reaper.is_retrying() && self.nodes.is_drained()
    }
}

/// Sends the result of a task to a caller.
fn answer<T: 'static>(reply: oneshot::Sender<T>, result: impl Future<Output = T> + 'static) {
    // Sending fails if the caller has stopped waiting; the servers' changes remain.
    task::spawn(async move { _ = reply.send(result.await) });
}
