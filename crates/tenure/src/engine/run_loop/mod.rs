//! The loop that hands commands to the client's protocol.
//!
//! One client's requests for a lock must reach the nodes in the order of its calls. So before each
//! command, the loop lets earlier calls send their first requests, and cancelled calls their undos.

mod closing;

use std::{future::pending, io, pin::pin, rc::Rc, sync::Arc, time::Duration};

use tenure_core::{Recorded, Timestamp};
use tokio::sync::{oneshot, watch};

use self::closing::Closing;
use super::{
    acquire,
    command::{Command, NodesReply},
    context::EngineContext,
    exit::{EXIT_FLUSH, FLUSH_POLL},
    inbox::{Commands, Permit, WeakInbox},
    lease::LeaseId,
    limits::{LAST_TRY, MAX_LIMIT},
    ops,
    protocol::{Answering, Protocol},
    recording::Recordings,
};
use crate::{
    address::Address,
    clock,
    error::{NodeError, NodeErrors},
    node::{self, NodeAccess, OpenedNode},
    report::NodeReport,
    runtime::{busy_poll, task},
};

/// Opens the nodes. The future executes commands until [`Command::Stop`] or [`Command::Close`].
pub(super) fn start<P: Protocol>(
    addresses: &[Address],
    inbox: WeakInbox<Command>,
    commands: Commands<Command>,
) -> io::Result<Answering<()>> {
    let context = EngineContext::new(inbox)?;
    let timers = Rc::clone(&context.timers);
    task::spawn(async move {
        if let Err(error) = timers.run().await {
            tracing::error!(%error, "the timers failed");
            task::give_up();
        }
    });
    let work = context.inbox.status.work.as_ref();
    let open = |address| node::open(address, &context.timers, work, P::NODES_VOTE);
    let nodes: Vec<_> = addresses.iter().map(open).collect();
    let addressed: Vec<_> = nodes.iter().map(|it| Rc::clone(&it.node)).zip(addresses).collect();
    let protocol = P::start(context, &addressed).ok_or(io::ErrorKind::AddrNotAvailable)?;
    let phase = watch::Sender::new(Phase::Open);
    let run_loop = RunLoop { protocol, nodes, recordings: Recordings::default(), phase };
    Ok(Box::pin(Rc::new(run_loop).run(commands)))
}

struct RunLoop<P> {
    protocol: Rc<P>,
    nodes: Vec<OpenedNode>,
    recordings: Recordings,
    phase: watch::Sender<Phase>,
}

/// How far the close of the client has come. The engine may outlast the close, so the calls in
/// progress cannot rely on ending with the engine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    Open,
    /// Pauses end, so that running work can finish. Requests may still get their answers.
    Closing,
    /// Only releases and the records of jobs go on.
    Closed,
}

impl<P: Protocol> RunLoop<P> {
    async fn run(self: Rc<Self>, mut commands: Commands<Command>) {
        while let Some((command, permit)) = commands.recv().await {
            busy_poll::command_received();
            match command {
                Command::Stop => return self.stop(&mut commands).await,
                Command::Close { request, reply } => {
                    return Closing::new(self, commands).run(request, reply).await;
                }
                command => self.handle(command, permit),
            }
        }
    }

    fn handle(self: &Rc<Self>, mut command: Command, permit: Permit) {
        self.context().calls.run_ready();
        let Some(key) = command.request_key() else {
            return self.execute_in_order(command, permit);
        };
        let permits = Arc::clone(&self.protocol.flow(key).permits);
        if let Ok(at_server) = Arc::clone(&permits).try_acquire_owned() {
            return self.execute_in_order(command, Some(at_server));
        }
        let this = Rc::clone(self);
        self.context().calls.spawn(async move {
            tokio::select! {
                biased;
                () = command.caller_left() => {}
                () = this.reaches(Phase::Closed) => {}
                at_server = permits.acquire_owned() => this.execute_in_order(command, at_server.ok()),
            }
        });
    }

    /// Executes a command now, or after the record of a job that it must follow.
    fn execute_in_order(self: &Rc<Self>, command: Command, permit: Permit) {
        if self.recordings.is_empty() {
            self.execute(command, permit);
        } else if let Some((command, permit)) = self.recordings.admit(command, permit) {
            self.execute(command, permit);
        }
    }

    fn execute(self: &Rc<Self>, command: Command, permit: Permit) {
        let protocol = &self.protocol;
        match command {
            Command::Acquire { request, reply } => acquire::begin(protocol, request, reply, permit),
            Command::Downgrade { writer, request, reply } => {
                protocol.downgrade(writer, request, reply);
            }
            Command::MoveHoldEnd { lease, end } => protocol.move_hold_end(lease, end),
            Command::Extend { lease, ttl, reply } => {
                self.answer(reply, permit, Rc::clone(protocol).extend(lease, ttl));
            }
            Command::Revalidate { lease, reply } => {
                self.answer(reply, permit, Rc::clone(protocol).revalidate(lease));
            }
            // `_open` marks the release as pending until the protocol has taken it over. Otherwise
            // the flush at exit could miss it.
            Command::Release { lease, reply, open: _open } => protocol.release(lease, reply),
            Command::Finish { lease, attempt, mut reply } => {
                let Some(finish) = protocol.finish(lease, *attempt) else { return };
                self.spawn_until_closed(async move {
                    tokio::select! {
                        biased;
                        () = reply.closed() => {}
                        answer = finish => drop(reply.send(answer)),
                    }
                });
            }
            Command::Detach { lease, open: _open } => protocol.detach(lease),
            Command::ReleaseByToken { release, reply } => {
                self.pass_on(reply, permit, protocol.release_by_token(*release));
            }
            Command::ForceRelease { force, reply } => {
                self.pass_on(reply, permit, protocol.force_release(*force));
            }
            Command::Inspect { inspect, max_ttl, reply } => {
                self.pass_on(reply, permit, protocol.inspect(inspect, max_ttl));
            }
            Command::ReadRecord { read, since, reply } => {
                self.pass_on(reply, permit, protocol.read_record(read, since));
            }
            Command::WriteRecord { lease, write, reply } => {
                self.recordings.begin(lease, write.key.clone(), false, &self.context().releases);
                self.pass_on(reply, permit, Rc::clone(self).record(lease, *write));
            }
            Command::WithdrawStart { lease, write } => {
                self.recordings.begin(lease, write.key.clone(), true, &self.context().releases);
                self.context().calls.spawn(Rc::clone(self).withdraw_start(lease, *write));
            }
            Command::Report { key, max_ttl, trial, awaits_all, reply } => {
                self.pass_on_reports(
                    reply,
                    permit,
                    protocol.report(key, max_ttl, trial, awaits_all),
                );
            }
            Command::OpenMarkers { max_ttl, marker_use, reply } => {
                self.pass_on_reports(reply, permit, protocol.open_markers(max_ttl, marker_use));
            }
            Command::Task(work) => {
                let timers = Rc::clone(&self.context().timers);
                self.spawn_until_closed(
                    work.begin(NodeAccess { nodes: self.nodes.clone(), timers }),
                );
            }
            Command::Sleep { until, reply } => {
                self.sleep(until, reply, self.reaches(Phase::Closing));
            }
            Command::SleepForRelease { until, reply } => self.sleep(until, reply, pending()),
            Command::Flush { reply } => {
                let this = Rc::clone(self);
                self.answer(reply, permit, async move { this.flush(|| this.is_written()).await });
            }
            #[cfg(feature = "testing")]
            Command::SetFault(fault) => node::set_fault(fault),
            #[cfg(feature = "testing")]
            Command::CheckLeases { reply } => {
                let protocol = Rc::clone(protocol);
                let leases = protocol.all_leases();
                self.answer(reply, permit, async move {
                    for lease in leases {
                        _ = Rc::clone(&protocol).revalidate(lease).await;
                    }
                });
            }
            Command::Close { .. } | Command::Stop => {}
        }
    }

    fn context(&self) -> &EngineContext {
        self.protocol.context()
    }

    /// Resolves once the close of the client has come this far.
    fn reaches(&self, wanted: Phase) -> impl Future<Output = ()> + use<P> {
        let mut phase = self.phase.subscribe();
        async move { drop(phase.wait_for(|phase| *phase >= wanted).await) }
    }

    /// Runs work in a task that ends with the close of the client.
    fn spawn_until_closed(&self, work: impl Future<Output = ()> + 'static) {
        let closed = self.reaches(Phase::Closed);
        task::spawn(async move {
            tokio::select! {
                biased;
                () = work => {}
                () = closed => {}
            }
        });
    }

    /// Sends the result of a call to a caller.
    fn answer<T: 'static>(
        &self,
        reply: oneshot::Sender<T>,
        permit: Permit,
        result: impl Future<Output = T> + 'static,
    ) {
        self.context().calls.spawn(async move {
            // Sending fails if the caller has stopped waiting; the servers' changes remain.
            _ = reply.send(result.await);
            drop(permit);
        });
    }

    /// Sends the nodes' answer to a caller, and records whether they were reached.
    fn pass_on<T: 'static>(
        &self,
        reply: NodesReply<T>,
        permit: Permit,
        result: impl Future<Output = Result<T, NodeErrors>> + 'static,
    ) {
        let protocol = Rc::clone(&self.protocol);
        self.answer(reply, permit, async move {
            let result = result.await;
            let contact = &protocol.context().contact;
            match &result {
                Ok(_) => contact.record_answer(),
                Err(errors) => contact.record_errors(protocol.quorum(), errors.iter()),
            }
            result
        });
    }

    /// Like `pass_on`, for a result that has one report for each node.
    fn pass_on_reports(
        &self,
        reply: oneshot::Sender<Vec<NodeReport>>,
        permit: Permit,
        reports: Answering<Vec<NodeReport>>,
    ) {
        let protocol = Rc::clone(&self.protocol);
        self.answer(reply, permit, async move {
            let reports = reports.await;
            let errors = reports.iter().filter_map(|report| report.trouble.as_ref());
            protocol.context().contact.record_errors(protocol.quorum(), errors);
            reports
        });
    }

    /// Stops the engine after its last handle was dropped. All callers are gone, so acquisitions
    /// undo themselves, and only the releases remain to be written.
    async fn stop(self: &Rc<Self>, commands: &mut Commands<Command>) {
        let is_done = || {
            while let Some((command, permit)) = commands.try_recv() {
                self.handle(command, permit);
            }
            self.context().acquiring.get() == 0 && self.is_written()
        };
        self.flush(is_done).await;
    }

    /// Writes a job's record, and then executes the commands that have waited for it, unless a
    /// withdrawal has taken over.
    async fn record(
        self: Rc<Self>,
        lease: LeaseId,
        write: ops::WriteRecord,
    ) -> Result<Recorded, NodeErrors> {
        let is_withdrawn = || self.recordings.is_withdrawn(lease);
        let answer = self.while_recording(lease, self.write_record(write, is_withdrawn)).await;
        if !is_withdrawn() {
            self.end_recording(lease);
        }
        answer
    }

    /// Writes the withdrawal of a start, and then executes the commands that have waited for it.
    async fn withdraw_start(self: Rc<Self>, lease: LeaseId, write: ops::WriteRecord) {
        let end = clock::now() + WITHDRAWAL_LIMIT;
        let writing = self.context().timers.timeout_at(end, self.write_record(write, || false));
        // After a failure, the start counts as a failed attempt.
        _ = self.while_recording(lease, writing).await;
        self.end_recording(lease);
    }

    /// Awaits the writing of a record. If that takes longer than `LAST_TRY`, only the release keeps
    /// waiting. The other commands go ahead, since they have time limits.
    async fn while_recording<T>(
        self: &Rc<Self>,
        lease: LeaseId,
        writing: impl Future<Output = T>,
    ) -> T {
        let mut writing = pin!(writing);
        let prompt = self.context().timers.timeout_at(clock::now() + LAST_TRY, &mut writing).await;
        if let Some(answer) = prompt {
            return answer;
        }
        self.execute_all(self.recordings.take_later(lease));
        writing.await
    }

    fn end_recording(self: &Rc<Self>, lease: LeaseId) {
        let later = self.recordings.take_later(lease);
        if let Some(release) = self.recordings.end(lease) {
            self.execute(release, None);
        }
        self.execute_all(later);
    }

    fn execute_all(self: &Rc<Self>, commands: Vec<(Command, Permit)>) {
        for (command, permit) in commands {
            self.execute(command, permit);
        }
    }

    /// Writes a record. Repeats the request while a server restarts: without the record, a job that
    /// succeeded would run again. It is not repeated once it `is_withdrawn`.
    async fn write_record(
        &self,
        write: ops::WriteRecord,
        is_withdrawn: impl Fn() -> bool,
    ) -> Result<Recorded, NodeErrors> {
        let end = clock::now() + MAX_LIMIT;
        loop {
            let answer = self.protocol.write_record(write.clone()).await;
            let may_change = |errors: &NodeErrors| errors.iter().any(NodeError::is_retryable);
            if !answer.as_ref().is_err_and(may_change) || clock::now() >= end {
                return answer;
            }
            self.context().timers.sleep_until(clock::now() + RECORD_PAUSE).await;
            if is_withdrawn() {
                return answer;
            }
        }
    }

    /// Replies at the time `until`, unless `interruption` comes first.
    fn sleep(
        &self,
        until: Timestamp,
        mut reply: oneshot::Sender<()>,
        interruption: impl Future<Output = ()> + 'static,
    ) {
        let sleep = self.context().timers.sleep_until(until);
        task::spawn(async move {
            tokio::select! {
                biased;
                // A caller that has stopped waiting leaves no timer behind.
                () = reply.closed() => {}
                () = interruption => return,
                () = sleep => {}
            }
            _ = reply.send(());
        });
    }

    /// Waits until `is_done` returns true, for at most `EXIT_FLUSH`.
    async fn flush(&self, mut is_done: impl FnMut() -> bool) {
        let end = clock::now() + EXIT_FLUSH;
        loop {
            // Lets all ready tasks run before the check.
            tokio::task::yield_now().await;
            if is_done() || clock::now() >= end {
                return;
            }
            self.context().timers.sleep_until(clock::now() + FLUSH_POLL).await;
        }
    }

    fn is_written(&self) -> bool {
        !self.context().releases.is_retrying() && self.nodes.iter().all(|it| it.node.is_drained())
    }
}

/// The pause between two requests to write a job's record.
const RECORD_PAUSE: Duration = Duration::from_millis(50);

/// How long a release waits for the withdrawal of a start. It is half of the time for which closing
/// the client waits, so that the release is still sent if the server's replies are delayed.
const WITHDRAWAL_LIMIT: Duration = Duration::from_secs(1);
const _: () = assert!(2 * WITHDRAWAL_LIMIT.as_millis() <= MAX_LIMIT.as_millis());
