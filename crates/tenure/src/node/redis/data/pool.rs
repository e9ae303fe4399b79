//! The connections for data to one server. Each has a task that takes batches from one queue.

use std::{
    cell::{Cell, RefCell},
    collections::VecDeque,
    rc::Rc,
    time::Duration,
};

use tenure_core::{FencingToken, Token};
use tokio::sync::{Notify, oneshot};

use super::{
    attempt::{DataAttempt, QueuedAttempt},
    connection::{DataConnection, Exchanged},
    early_read,
    reply::DataReply,
    standbys::{Bell, Standby, Standbys},
};
use crate::{
    address::GUARDED_CALLS,
    clock,
    error::{NodeError, NodeErrorKind},
    node::{
        EarlyRead, PendingEarlyReply,
        redis::{
            context::NodeContext, directory::Directory, fault, link::Form, primary::KnownPrimary,
            server::Server,
        },
    },
    runtime::task,
};

/// A pool of connections for guarded calls to one server. It connects at its first request, and
/// whenever requests wait while all connections are busy.
pub(in crate::node::redis) struct DataPool {
    server: Server,
    context: Rc<NodeContext>,
    directory: Rc<Directory>,
    primary: Rc<KnownPrimary>,
    queue: RefCell<VecDeque<QueuedAttempt>>,
    standbys: Standbys,
    /// Whether the server probably has the script of an early read, which is never resent as text.
    has_early_script: Cell<bool>,
    /// A sender that wakes each idle connection, with the most recently used last. Dropping a
    /// sender closes its connection.
    idle: RefCell<Vec<oneshot::Sender<()>>>,
    /// Whether a connection was woken, and has yet to look at the queue.
    is_waking: Cell<bool>,
    is_opening: Cell<bool>,
    open_count: Cell<usize>,
    /// The requests of all batches that are under way, even if their callers have left.
    in_flight: Cell<usize>,
    /// The limit of `in_flight`. Further requests wait in the queue.
    max_in_flight: Cell<usize>,
    /// Incremented to replace all connections. One from an earlier generation closes after its
    /// batch.
    generation: Cell<u64>,
    aborted: Notify,
}

/// Where an attempt enters the queue.
#[derive(Clone, Copy, Debug)]
pub(in crate::node::redis) enum Place {
    First,
    Last,
}

impl DataPool {
    pub(in crate::node::redis) fn new(
        server: &Server,
        context: &Rc<NodeContext>,
        directory: &Rc<Directory>,
        primary: &Rc<KnownPrimary>,
    ) -> Rc<Self> {
        Rc::new(Self {
            server: server.clone(),
            context: Rc::clone(context),
            directory: Rc::clone(directory),
            primary: Rc::clone(primary),
            queue: RefCell::default(),
            standbys: Standbys::default(),
            has_early_script: Cell::new(false),
            idle: RefCell::default(),
            is_waking: Cell::new(false),
            is_opening: Cell::new(false),
            open_count: Cell::new(0),
            in_flight: Cell::new(0),
            max_in_flight: Cell::new(server.address.max_guarded_calls.unwrap_or(CALLS_NEARBY)),
            generation: Cell::new(0),
            aborted: Notify::new(),
        })
    }

    /// Adapts the limit on calls to the server's distance, unless the user has set it. `shortest`
    /// must not include a backlog, or a busy server would get even more calls.
    ///
    /// The distance can be misjudged. A client that connects to a busy server takes the backlog for
    /// distance until its first quick reply, and so does one whose server has been behind for a
    /// minute or two. A longer round trip takes up to two minutes to raise the limit.
    pub(in crate::node::redis) fn set_round_trip(&self, shortest: Duration) {
        if self.server.address.max_guarded_calls.is_some() {
            return;
        }
        let millis = usize::try_from(shortest.as_millis()).unwrap_or(usize::MAX);
        self.max_in_flight.set(millis.saturating_mul(CALLS_PER_MS).max(CALLS_NEARBY));
    }

    /// Queues an attempt, and waits for its reply. After `Err`, the request may have run. If the
    /// future is dropped while the attempt is still queued, nothing is sent.
    pub(in crate::node::redis) async fn send(
        self: &Rc<Self>,
        mut attempt: DataAttempt,
        form: Form,
        place: Place,
    ) -> Result<DataReply, NodeError> {
        // If a replica stalls, `WAIT` must not occupy the room that reads need.
        if self.is_half_full() {
            attempt.wants_wait = false;
        }
        let deadline = attempt.deadline;
        let (queued, answer) = QueuedAttempt::new(attempt, form);
        let is_sent = Rc::clone(&queued.is_sent);
        self.enqueue(queued, place);
        self.dispatch();
        let answer = match self.context.timers.within_limit(deadline, answer).await {
            Some(Ok(answer)) => answer,
            Some(Err(_)) => Err(self.server.error(NodeErrorKind::Disconnected)),
            None => Err(self.server.error(NodeErrorKind::TimedOut)),
        };
        match answer {
            Err(error) if !is_sent.get() => Ok(DataReply::NotSent(self.naming_the_limit(error))),
            answer => answer.map_err(NodeError::maybe_applied),
        }
    }

    /// Queues an early read, which stands by if it comes `after` a holder. Returns `None` if the pool
    /// is so busy that a read which may be wasted would delay other calls.
    pub(in crate::node::redis) fn send_early(
        self: &Rc<Self>,
        read: &EarlyRead,
        token: &Token,
        after: Option<FencingToken>,
        refuses_sha1: bool,
    ) -> Option<PendingEarlyReply> {
        let may_stand_by = || {
            !self.standbys.are_paused()
                && self.busy_count() + self.standbys.queued() < MAX_CONNECTIONS / 4
        };
        if self.is_half_full() || after.is_some() && !may_stand_by() {
            return None;
        }
        let has_script = self.has_early_script.replace(true);
        let form = if has_script && !refuses_sha1 { Form::Sha1 } else { Form::Text };
        let (queued, answer) = QueuedAttempt::new(early_read::attempt(read, token), form);
        match after {
            Some(after) => {
                self.standbys.push(Standby {
                    bell: Bell::new(&read.lock, after),
                    read: queued,
                    is_refused: false,
                });
            }
            None => self.enqueue(queued, Place::Last),
        }
        self.dispatch();
        Some(early_read::reply(answer))
    }

    /// Whether calls wait behind the limit, and a higher limit would let them out.
    pub(in crate::node::redis) fn has_calls_at_limit(&self) -> bool {
        self.is_at_limit() && !self.queue.borrow().is_empty()
    }

    /// Whether the limit on calls is reached, and can be raised. Large requests never reach the
    /// default limit: they run out of connections first.
    fn is_at_limit(&self) -> bool {
        let limit = self.max_in_flight.get();
        self.in_flight.get() >= limit && limit < *GUARDED_CALLS.end()
    }

    /// Rewords the error of an attempt that was not sent, if it has timed out at the limit on calls.
    fn naming_the_limit(&self, error: NodeError) -> NodeError {
        let limit = self.max_in_flight.get();
        if error.kind() != NodeErrorKind::TimedOut || !self.is_at_limit() {
            return error;
        }
        error.described_as("has not got the call in time").with_source(format!(
            "it waited behind this client's limit of {limit} guarded calls; if the server has \
             capacity to spare, raise max_guarded_calls"
        ))
    }

    /// Closes the idle connections now, and the others after their batches.
    pub(in crate::node::redis) fn replace_connections(&self) {
        self.generation.update(|generation| generation + 1);
        self.idle.borrow_mut().clear();
    }

    /// Closes all connections now, and fails all requests, whose callers then look for the primary.
    pub(in crate::node::redis) fn abort(&self) {
        self.replace_connections();
        self.queue.take();
        self.standbys.clear_queue();
        self.aborted.notify_waiters();
    }

    /// Whether half of the connections are busy, or half of the permitted calls are sent or queued.
    fn is_half_full(&self) -> bool {
        self.busy_count() >= MAX_CONNECTIONS / 2
            || self.in_flight.get() + self.queue.borrow().len() >= self.max_in_flight.get() / 2
    }

    /// The number of connections that are not idle.
    fn busy_count(&self) -> usize {
        self.open_count.get().saturating_sub(self.idle.borrow().len())
    }

    /// Whether requests are queued, and the server may get another, or a standby may begin.
    fn has_work(&self) -> bool {
        self.in_flight.get() < self.max_in_flight.get() && !self.queue.borrow().is_empty()
            || self.standbys.may_begin(self.open_count.get())
    }

    fn enqueue(&self, queued: QueuedAttempt, place: Place) {
        let mut queue = self.queue.borrow_mut();
        // Before the queue grows, drop the attempts whose callers gave up. Otherwise they would
        // fill the memory while the server is silent.
        if queue.len() == queue.capacity() {
            queue.retain(|queued| !queued.caller.is_closed());
            let live = queue.len();
            queue.reserve(live);
        }
        match place {
            Place::First => queue.push_front(queued),
            Place::Last => queue.push_back(queued),
        }
    }

    /// Finds a connection for the queue's next batch.
    fn dispatch(self: &Rc<Self>) {
        let has_work = self.has_work();
        if self.is_waking.get() || !has_work && self.standbys.queued() == 0 {
            return;
        }
        while has_work && let Some(idle) = self.idle.borrow_mut().pop() {
            if idle.send(()).is_ok() {
                self.is_waking.set(true);
                return;
            }
        }
        if self.open_count.get() < MAX_CONNECTIONS && !self.is_opening.replace(true) {
            task::spawn(Rc::clone(self).run_connection());
        }
    }

    /// Opens a connection, and serves batches on it until it ends. This runs as its own task, so
    /// that connecting continues when a caller gives up. Otherwise callers with short timeouts
    /// would never get a connection.
    async fn run_connection(self: Rc<Self>) {
        let generation = self.generation.get();
        let opened = self.unless_aborted(Box::pin(self.open())).await.flatten();
        self.is_opening.set(false);
        if let Some(mut connection) = opened {
            self.open_count.update(|count| count + 1);
            self.serve(&mut connection, generation).await;
            self.open_count.update(|count| count - 1);
            connection.abort();
        }
        self.dispatch();
    }

    async fn open(&self) -> Option<DataConnection> {
        // Verify the server as a link does, since its address may have been reused by another
        // deployment.
        let verified = self.directory.verify(&self.server.address);
        let opened = DataConnection::open(&self.server, &self.context, &self.primary);
        let error = match tokio::try_join!(verified, opened) {
            Ok(((), connection)) => return Some(connection),
            Err(error) => error,
        };
        self.standbys.clear_queue();
        if self.open_count.get() == 0 {
            self.queue.take().into_iter().for_each(|queued| queued.fail(&error));
        } else {
            // The server may be at its client limit. Leave the queue to the open connections, and
            // pause before another one is tried.
            self.context.timers.sleep_until(clock::now() + REOPEN_PAUSE).await;
        }
        None
    }

    /// Serves batches until the connection fails, is idle for too long, or is replaced. A new
    /// connection always takes one batch, so replacements cannot starve the queue.
    async fn serve(self: &Rc<Self>, connection: &mut DataConnection, generation: u64) {
        let is_replaced = || generation != self.generation.get();
        loop {
            if !self.serve_batch(connection).await || is_replaced() {
                return;
            }
            if !self.await_work(connection).await || is_replaced() || connection.has_login_ended() {
                return;
            }
        }
    }

    /// Sends the queue's next batch, or else a standby, and delivers the replies. Returns whether
    /// the connection can still be used.
    async fn serve_batch(self: &Rc<Self>, connection: &mut DataConnection) -> bool {
        let batch = self.take_batch();
        if batch.is_empty() {
            return self.serve_standby(connection).await;
        }
        self.in_flight.update(|count| count + batch.len());
        self.dispatch();
        let exchanged = self.unless_aborted(connection.exchange(&batch, &self.primary)).await;
        self.in_flight.update(|count| count - batch.len());
        self.deliver(batch, exchanged)
    }

    /// Lets a standby use the connection. It does not count against the limit on calls, since it
    /// costs the server nothing while it waits.
    async fn serve_standby(self: &Rc<Self>, connection: &mut DataConnection) -> bool {
        let Some(mut standby) = self.standbys.begin(self.open_count.get()) else { return true };
        self.dispatch();
        let exchanged = self.unless_aborted(connection.stand_by(&mut standby)).await;
        self.standbys.end(&standby);
        self.deliver(vec![standby.read], exchanged)
    }

    /// Gives the callers of a batch their answers. Returns whether its connection can still be used.
    fn deliver(&self, batch: Vec<QueuedAttempt>, exchanged: Option<Exchanged>) -> bool {
        match exchanged {
            Some(Ok(Some(replies))) => {
                let was_alone = batch.len() == 1;
                for (queued, reply) in batch.into_iter().zip(replies) {
                    if let DataReply::Failed { error_text, .. } = &reply
                        && queued.is_early_read()
                        && fault::lacks_script(error_text)
                    {
                        self.has_early_script.set(false);
                    }
                    if let Some(again) = queued.settle(reply, was_alone) {
                        self.enqueue(again, Place::Last);
                    }
                }
                true
            }
            Some(Err(error)) => {
                // Close the idle connections too. They may have the same fault, and trying each
                // would use up the time for a resend.
                self.idle.borrow_mut().clear();
                batch.into_iter().for_each(|queued| queued.fail(&error));
                false
            }
            Some(Ok(None)) | None => false,
        }
    }

    /// Takes the next batch from the queue. Commits that need a `WAIT` form batches of their own,
    /// since none follows a batch with a read.
    fn take_batch(&self) -> Vec<QueuedAttempt> {
        let mut queue = self.queue.borrow_mut();
        let mut batch: Vec<QueuedAttempt> = Vec::new();
        let mut skipped = Vec::new();
        let now = clock::now();
        let room = self.max_in_flight.get().saturating_sub(self.in_flight.get());
        let must_confirm = self.primary.must_confirm();
        let needs_wait = |queued: &QueuedAttempt| must_confirm && queued.attempt.wants_wait;
        while batch.len() + skipped.len() < room.min(MAX_BATCH)
            && let Some(next) = queue.pop_front()
        {
            if next.caller.is_closed() || now >= next.attempt.send_by {
                next.fail(&self.server.error(NodeErrorKind::TimedOut));
            } else if batch.first().is_some_and(|first| !first.is_small() || !next.is_small()) {
                skipped.push(next);
                break;
            } else if batch.first().is_some_and(|first| needs_wait(first) != needs_wait(&next)) {
                skipped.push(next);
            } else {
                batch.push(next);
            }
        }
        skipped.into_iter().rev().for_each(|queued| queue.push_front(queued));
        batch
    }

    /// Waits for requests. Returns `false` if the connection is to be closed instead.
    async fn await_work(&self, connection: &mut DataConnection) -> bool {
        if self.has_work() {
            return true;
        }
        let (waker, woken) = oneshot::channel();
        self.idle.borrow_mut().push(waker);
        let has_work = tokio::select! {
            biased;
            () = connection.until_unusable() => false,
            result = woken => result.is_ok(),
            () = self.context.timers.sleep_until(clock::now() + MAX_IDLE) => false,
        };
        // Clear `is_waking` even if the wake-up was for another connection. No request is stranded,
        // since this task next takes a batch or calls `dispatch`.
        self.is_waking.set(false);
        if !has_work {
            self.idle.borrow_mut().retain(|waker| !waker.is_closed());
        }
        has_work
    }

    async fn unless_aborted<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            () = self.aborted.notified() => None,
            result = work => Some(result),
        }
    }
}

/// The most connections in a pool, as in the Go client. Only large values, or a slow or distant
/// server, keep many busy.
const MAX_CONNECTIONS: usize = 32;

/// The most requests in a batch. The server runs this many scripts in a few milliseconds.
const MAX_BATCH: usize = 128;

/// The default limit on guarded calls at a nearby server, in one batch or in several. A server
/// runs the calls that it has received before it reads anybody's next renewal. Even if each takes
/// 8 ms, this many leave others time to renew a lease of a few seconds.
const CALLS_NEARBY: usize = 64;

/// The most guarded calls for each millisecond of a longer round trip. That allows 32 000 calls a
/// second at any distance, about as many as a server can run.
const CALLS_PER_MS: usize = 32;

/// How long an idle connection stays open. Load balancers silently drop one after four minutes or
/// more.
const MAX_IDLE: Duration = Duration::from_secs(180);

/// The pause after a further connection has failed to open. It equals a link's longest pause before
/// reconnecting.
const REOPEN_PAUSE: Duration = Duration::from_millis(250);
