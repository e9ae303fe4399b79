//! The close of a client.
//!
//! A lease under which work is running is lost at the close, but keeps its key until that work has
//! ended. So no other client begins in the middle of a step. If the work outlasts the close, the
//! engine *lingers*: it renews nothing, and takes only the commands that end a hold.

use std::{pin::pin, rc::Rc, time::Duration};

use foldhash::HashSet;
use tenure_core::{LossReason, Timestamp};
use tokio::sync::oneshot;

use super::{Phase, RunLoop};
use crate::{
    clock,
    engine::{
        command::{CloseRequest, Command, HeldLeases},
        inbox::{Commands, Permit},
        lease::LeaseId,
        limits::{LAST_TRY, MAX_LIMIT},
        protocol::Protocol,
    },
};

/// A close in progress.
pub(super) struct Closing<P> {
    run_loop: Rc<RunLoop<P>>,
    commands: Commands<Command>,
    /// The leases whose work was running at the close, and has not ended yet.
    running: HashSet<LeaseId>,
    /// Those of `running` that can end before the close returns.
    awaited: HashSet<LeaseId>,
    /// The callers of further closes, which get their answer when the current wait is over.
    later_callers: Vec<oneshot::Sender<usize>>,
}

impl<P: Protocol> Closing<P> {
    pub(super) fn new(run_loop: Rc<RunLoop<P>>, commands: Commands<Command>) -> Self {
        Self {
            run_loop,
            commands,
            running: HashSet::default(),
            awaited: HashSet::default(),
            later_callers: Vec::new(),
        }
    }

    /// Ends all acquisitions and leases, and replies with the number of releases without an answer.
    /// Returns when the engine may stop.
    pub(super) async fn run(mut self, request: CloseRequest, reply: oneshot::Sender<usize>) {
        self.end_calls().await;
        // Release only after the acquisitions have ended, or a release would hand its lock to a
        // waiter of this very client.
        self.end_leases(request);
        let start = clock::now();
        self.serve_until(start + MAX_WORK, |closing| closing.awaited.is_empty()).await;
        // Work that has ended late may get too little time for its release.
        let is_late = clock::now() > start + LAST_TRY;
        let unanswered = self.await_answers(start + MAX_LIMIT).await;
        let latest_expiry = self.end_remaining_leases();
        let lingers = !self.running.is_empty() || is_late && unanswered > 0;
        self.run_loop.phase.send_replace(Phase::Closed);
        if !lingers {
            self.run_loop.context().inbox.status.end();
        }
        // Sending fails if the caller has stopped waiting.
        _ = reply.send(unanswered);
        self.later_callers.clear();
        if lingers {
            self.serve_until(latest_expiry, |closing| closing.running.is_empty()).await;
            self.await_answers(clock::now() + MAX_LIMIT).await;
        }
    }

    /// Ends all acquisitions and pauses, and executes the releases that are already queued.
    async fn end_calls(&mut self) {
        self.run_loop.context().inbox.status.close();
        self.run_loop.phase.send_replace(Phase::Closing);
        self.run_loop.recordings.drop_later_commands();
        self.run_loop.context().end_acquisitions().await;
        // A caller may have stopped waiting just when it got the lock, so its release was queued
        // after `Close`. The record of a job that has just ended may be queued there too.
        while let Some((command, permit)) = self.commands.try_recv() {
            self.handle(command, permit);
        }
    }

    /// Tells all running work that its lease is lost, and releases the other leases if `request`
    /// asks for that.
    fn end_leases(&mut self, request: CloseRequest) {
        for (lease, cell) in self.run_loop.protocol.all_leases() {
            let has_work = cell.work().close();
            if has_work && request.held != HeldLeases::ReleaseAll {
                // A job whose result is being recorded has ended, and has no loss to learn of.
                if !self.run_loop.recordings.has(lease) {
                    self.run_loop.protocol.interrupt(lease);
                }
                self.running.insert(lease);
                if !request.caller.is_some_and(|thread| cell.work().blocks(thread)) {
                    self.awaited.insert(lease);
                }
            } else if request.held != HeldLeases::Abandon {
                self.forget(lease);
                let open = cell.open_release();
                self.run_loop.handle(Command::Release { lease, reply: None, open }, None);
            }
        }
    }

    /// Stops renewing the leases that are left. Returns the time by which the keys of those with
    /// running work have expired.
    fn end_remaining_leases(&self) -> Timestamp {
        let mut latest_expiry = Timestamp::default();
        for (lease, cell) in self.run_loop.protocol.all_leases() {
            if self.running.contains(&lease) {
                let expiry = self.run_loop.protocol.interrupt(lease);
                latest_expiry = latest_expiry.max(expiry.unwrap_or_default());
            } else if !self.run_loop.recordings.has(lease) {
                cell.lose(LossReason::EngineStopped);
                self.run_loop.protocol.detach(lease);
            }
        }
        latest_expiry
    }

    /// Executes a command that ends a hold. Drops any other, so its caller gets `EngineStopped`.
    fn handle(&mut self, command: Command, permit: Permit) {
        match command {
            Command::Release { lease, .. } | Command::Detach { lease, .. } => {
                self.forget(lease);
                self.run_loop.handle(command, permit);
            }
            Command::WriteRecord { .. }
            | Command::WithdrawStart { .. }
            | Command::SleepForRelease { .. }
            | Command::Flush { .. } => {
                self.run_loop.handle(command, permit);
            }
            Command::Close { request, reply } if request.held == HeldLeases::ReleaseAll => {
                self.end_leases(request);
                self.later_callers.push(reply);
            }
            Command::Close { reply, .. } if *self.run_loop.phase.borrow() == Phase::Closing => {
                self.later_callers.push(reply);
            }
            _ => {}
        }
    }

    fn forget(&mut self, lease: LeaseId) {
        self.running.remove(&lease);
        self.awaited.remove(&lease);
    }

    /// Handles commands until `is_done` returns true, the time `end` has come, or the client has no
    /// handle left.
    async fn serve_until(&mut self, end: Timestamp, is_done: impl Fn(&Self) -> bool) {
        let timers = Rc::clone(&self.run_loop.context().timers);
        while !is_done(self)
            && clock::now() < end
            && let Some(Some((command, permit))) =
                timers.timeout_at(end, self.commands.recv()).await
        {
            self.handle(command, permit);
        }
    }

    /// Waits until `end` for the answers to all releases, and returns how many are missing. Work
    /// that ends meanwhile still gets its release.
    async fn await_answers(&mut self, end: Timestamp) -> usize {
        let run_loop = Rc::clone(&self.run_loop);
        let expects_more = || run_loop.protocol.expects_late_answers();
        let mut answers = pin!(run_loop.context().releases.await_answers(end, expects_more));
        loop {
            tokio::select! {
                biased;
                unanswered = &mut answers => return unanswered,
                Some((command, permit)) = self.commands.recv() => self.handle(command, permit),
            }
        }
    }
}

/// How long a close waits for running work. The rest of its time limit is for the last releases.
const MAX_WORK: Duration = MAX_LIMIT.saturating_sub(LAST_TRY);
