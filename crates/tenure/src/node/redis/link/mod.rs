//! The link to one server, without I/O.
//!
//! The node gives a [`Link`] commands, and reads its events. While there is a connection, the
//! socket's code gives it the server's messages, and takes the bytes to send ([`OpenLink`]). The
//! time comes as an argument, so `tests.rs` needs nothing but bytes.
//!
//! The ops of each lock are written in the order in which the link got them. Ops that are queued
//! together leave in one write.
//!
//! This file dispatches commands and replies. Each other file has one subject, with its private
//! state and the methods of [`OpenLink`] that use that state.

mod backlog;
mod batches;
mod channels;
mod facts;
#[cfg(test)]
mod fuzz;
mod greeting;
mod idleness;
mod in_flight;
mod listener;
mod looks;
mod notifications;
mod replication;
mod requests;
mod rtt;
#[cfg(test)]
mod tests;
mod time_outs;
mod tracking;

use std::{
    collections::{BTreeSet, VecDeque},
    mem,
    rc::Rc,
    sync::Arc,
    time::Duration,
};

use bytes::BytesMut;
use tenure_core::{
    Channel, Entry, LockKey, Notification, Reply, Timestamp, Token,
    primary::Scope,
    topology::{Redirection, Slot},
};

use self::{
    backlog::{LastAnswer, Measurements},
    batches::Batches,
    channels::{LockChannels, PubSubCommand},
    facts::ServerFacts,
    greeting::{Accepted, Greeting, OldConnections},
    idleness::Idleness,
    in_flight::InFlight,
    looks::Looks,
    notifications::Notifications,
    replication::Replication,
    requests::Scripts,
    rtt::Rtt,
    time_outs::TimeOuts,
    tracking::{Tracking, TrackingCommand},
};
pub(super) use self::{
    facts::{Form, LIFETIME, RETRY_PAUSE},
    replication::needs_acknowledgement,
};
use super::{
    handshake::{Mode, Opening},
    primary::{KnownPrimary, look},
    request::{LinkId, Request},
    resp::Incoming,
    server::Server,
};
use crate::error::{NodeError, NodeErrorKind, Remedy};

/// What a node asks of a link.
#[derive(Debug)]
pub(super) enum LinkCommand {
    /// Send this request after the earlier ones.
    Send(Request),
    /// A request that was sent has exceeded this time limit, which may end the connection.
    TimeOut(Duration),
    /// Record whether the server's host accepts a second connection, while this one is silent.
    HostAccepts(bool),
    /// Measure how long an answer takes, by sending `EXISTS` for this lock.
    MeasureBacklog(LockKey),
    /// Read this key, and have the server report its next change.
    Track(LockKey),
    /// Test whether the server really reports changes, with a temporary key derived from this
    /// lock's.
    TestTracking(LockKey),
    /// Subscribe to the releases of a lock, also on all later connections.
    Subscribe(Channel),
    Unsubscribe(Channel),
    /// Unsubscribe from all channels of cluster slots except these.
    KeepChannels(BTreeSet<Channel>),
    /// Try the features that were not used yet, with a key that the user may access.
    Probe(Option<LockKey>),
    /// Avoid `EVALSHA` for a while: the server has refused it on a connection for guarded calls, at
    /// this time and with this error text.
    AvoidSha1(Timestamp, String),
    /// Fail the unsent requests, except those that the next connection can still serve.
    FailUnsent(NodeError),
    /// Another connection to this address has met the server instance with this id. Replace a
    /// connection that leads to another one.
    Follow(Arc<str>),
    /// Replace the connection, since it may lead to a former primary.
    Leave,
    /// The server has no locks any longer, so open no further connection.
    Retire,
    /// End the connection, whatever is still unanswered.
    HangUp,
}

/// What a link tells its node. Every request given to the link is returned in one of these events,
/// unless its caller has gone or the node has taken it back.
#[derive(Debug)]
pub(super) enum LinkEvent {
    Answered(Request, Reply),
    Failed(Request, NodeError),
    /// A cluster node has refused the request with this error, and named another node.
    Redirected(Request, Redirection, NodeError),
    /// The server has failed, or has lost a slot, so another one may have its locks.
    TopologyInDoubt,
    /// The server has accepted a connection, after an earlier one had ended or failed.
    Reconnected,
    /// A new connection has met the server instance with this id.
    InstanceMet(Arc<str>),
    /// The other connections may lead to a former primary. This link has followed the address to
    /// the server instance with this id, if that shows one.
    OthersMustLeave(Option<Arc<str>>),
    /// The server says that it is a node of a cluster.
    ClusterFound,
    /// The server refuses scripts with the keys of several locks.
    ShardsFound,
    Notice(Notice),
}

/// An event for the waiters and key watches that depend on a link.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Notice {
    /// A request has gone out with this queue entry, for the waiter with this lock token.
    Placed(Token, Entry),
    /// The server has sent a message to a waiter.
    Notified(Notification),
    /// The waiter with this lock token must ask the server again, since a notification may not
    /// reach it.
    WakeWaiter(Box<str>),
    /// Messages on this channel will not arrive.
    ChannelLost(Channel),
    /// Any message may have been lost.
    MessagesLost,
    /// The lock with this channel was released.
    Released(Box<[u8]>),
    /// The number of connections that listen for releases on this channel, including this one.
    Listeners(Channel, u64),
    /// It is time to drop unused channels: the link asks for [`LinkCommand::KeepChannels`].
    SweepDue,
    /// The beginning of a tracked key's value; `None` if the key does not exist.
    KeyRead(LockKey, Option<Vec<u8>>),
    /// A key has changed, and is not tracked any longer.
    KeyChanged(Box<[u8]>),
    /// A tracked key is on its way to another server.
    KeyMoving(LockKey),
    /// No key is tracked any longer: the connection is new, or the database was flushed.
    TrackingReset,
    /// The server does not report changed keys.
    TrackingRefused,
    /// The link's last error, its feature level or its backlog has changed.
    StatusChanged,
}

pub(super) struct Link {
    state: LinkState,
    /// The state of the current connection. `None` between connections.
    session: Option<Session>,
}

impl Link {
    /// Creates a link without a connection.
    pub(super) fn new(
        id: LinkId,
        server: Server,
        purpose: Purpose,
        primary: Rc<KnownPrimary>,
    ) -> Self {
        Self { state: LinkState::new(id, server, purpose, primary), session: None }
    }

    /// Whether the connection is known to lead to the server instance with this id.
    pub(super) fn is_at(&self, instance: &Arc<str>) -> bool {
        let session = self.session.as_ref();
        session.is_some_and(|it| it.greeting.server_info().id() == Some(instance))
    }

    pub(super) fn handle(&mut self, command: LinkCommand) {
        let state = &mut self.state;
        match command {
            LinkCommand::Send(mut request) => {
                request.route.has_waited |=
                    self.session.as_ref().is_none_or(|it| it.accepted.is_none());
                state.accepts_replica |= request.accepts_replica();
                state.queue.push_back(request);
            }
            LinkCommand::TimeOut(limit) => {
                if let Some(session) = &mut self.session {
                    session.time_outs.record_time_out(limit, &session.in_flight);
                }
            }
            LinkCommand::HostAccepts(accepts) => {
                if let Some(session) = &mut self.session {
                    session.time_outs.host_accepts = Some(accepts);
                }
            }
            LinkCommand::MeasureBacklog(key) => state.measurements.wanted = Some(key),
            LinkCommand::Track(key) => {
                // Without a connection there is nothing to do, since a new connection tracks all
                // watched keys again.
                if let Some(session) = &mut self.session {
                    session.tracking.add(key);
                }
            }
            LinkCommand::TestTracking(lock) => {
                if let Some(session) = &mut self.session {
                    session.tracking.request_test(&lock);
                }
            }
            LinkCommand::Subscribe(channel) => state.lock_channels.set(channel, true),
            LinkCommand::Unsubscribe(channel) => state.lock_channels.set(channel, false),
            LinkCommand::KeepChannels(in_use) => {
                if let Some(Session { notifications, out, in_flight, .. }) = &mut self.session {
                    notifications.sweep(&in_use, out, in_flight);
                }
            }
            LinkCommand::Probe(key) => state.probe = Some(key),
            LinkCommand::AvoidSha1(now, error_text) => {
                state.facts.refuse_form(now, Form::Sha1, error_text);
            }
            LinkCommand::FailUnsent(error) => {
                for request in mem::take(&mut state.queue) {
                    if request.outlasts(&error) {
                        state.queue.push_back(request);
                    } else {
                        state.fail(request, error.clone());
                    }
                }
            }
            LinkCommand::Follow(instance) => {
                if let Some(session) = &mut self.session {
                    let own = session.greeting.server_info().id();
                    session.is_outdated |= own.is_some_and(|own| *own != instance);
                    state.is_following |= session.is_outdated;
                }
            }
            LinkCommand::Leave => {
                if let Some(session) = &mut self.session {
                    session.is_outdated |= !state.is_following;
                }
            }
            LinkCommand::Retire => {
                state.is_retired = true;
                state.notify(Notice::StatusChanged);
            }
            LinkCommand::HangUp => state.must_hang_up = true,
        }
    }

    pub(super) fn poll_event(&mut self) -> Option<LinkEvent> {
        self.state.events.pop_front()
    }

    /// Takes back the requests that were not written to any connection yet.
    pub(super) fn take_unsent(&mut self) -> VecDeque<Request> {
        mem::take(&mut self.state.queue)
    }

    /// Drops the unsent requests whose callers have gone. Returns whether any request is left.
    pub(super) fn prune_unsent(&mut self) -> bool {
        self.state.queue.retain(|request| !request.is_pointless());
        !self.state.queue.is_empty()
    }

    /// Begins to use a new socket. With `expects_cluster`, the server is taken for a cluster node
    /// until it has said what it is.
    pub(super) fn begin_connection(&mut self, now: Timestamp, expects_cluster: bool) {
        let state = &mut self.state;
        state.facts.reset();
        state.rtt.latest = Duration::ZERO;
        state.lock_channels.repeat();
        state.notify(Notice::TrackingReset);
        let accepted = Accepted { replica: state.accepts_replica, cluster: !state.purpose.is_vote };
        let mut out = BytesMut::new();
        let greeting = Greeting::begin(
            now,
            &state.server,
            state.facts.opening(),
            &state.old,
            accepted,
            &mut out,
        );
        self.session = Some(Session::new(now, greeting.expecting(expects_cluster), out));
    }

    /// Returns the link together with its current connection, or `None` between connections.
    pub(super) fn open(&mut self, now: Timestamp) -> Option<OpenLink<'_>> {
        Some(OpenLink::new(now, &mut self.state, self.session.as_mut()?))
    }

    /// Ends the connection, or an attempt to connect. The outcome of unanswered requests is
    /// unknown.
    pub(super) fn end_connection(&mut self, now: Timestamp, error: NodeError) -> ConnectionEnd {
        let end = match self.open(now) {
            Some(open) => open.end(error),
            None => ConnectionEnd::NotAccepted(error),
        };
        self.session = None;
        self.state.was_interrupted |= !matches!(end, ConnectionEnd::Reopen);
        // Wake the waiters, since notifications may be lost. Their new requests also open the next
        // connection.
        self.state.notify(Notice::MessagesLost);
        self.state.notify(Notice::StatusChanged);
        end
    }

    /// Records why no connection could be opened.
    pub(super) fn record_failure(&mut self, now: Timestamp, error: NodeError) {
        self.state.facts.record_failure(now, error);
        self.state.notify(Notice::StatusChanged);
    }

    /// Whether all releases have been handed to the operating system, so that the program may exit;
    /// see `Node::is_drained`.
    pub(super) fn is_drained(&self) -> bool {
        self.session.as_ref().is_none_or(Session::may_be_closed)
            && self.state.queue.iter().all(Request::is_pointless)
    }

    /// Whether this link carries only the ops that replicas must acknowledge.
    pub(super) fn is_acknowledged(&self) -> bool {
        self.state.purpose.is_acknowledged
    }

    /// Whether the connection is blocked by a `WAIT`.
    pub(super) fn awaits_replicas(&self) -> bool {
        let next = self.session.as_ref().and_then(|session| session.in_flight.iter().next());
        matches!(next, Some(Expected::Acknowledgement))
    }

    pub(super) fn is_retired(&self) -> bool {
        self.state.is_retired
    }

    /// Whether no command of an earlier connection can arrive any longer.
    pub(super) fn old_connections_are_closed(&self, now: Timestamp) -> bool {
        self.state.old.is_clear(now)
    }

    /// Whether the server reports itself as standalone; `None` without a connection.
    pub(super) fn is_standalone(&self) -> Option<bool> {
        Some(self.session.as_ref()?.greeting.mode() == Some(Mode::Standalone))
    }

    pub(super) fn facts(&self) -> &ServerFacts {
        &self.state.facts
    }
}

/// What a link is for.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Purpose {
    /// Whether the link carries the ops that replicas must acknowledge, and no others.
    pub(super) is_acknowledged: bool,
    /// Whether the link's server is a member of a quorum, and so must not be a cluster node.
    pub(super) is_vote: bool,
}

/// What a link keeps from one connection to the next.
struct LinkState {
    id: LinkId,
    server: Server,
    purpose: Purpose,
    /// Requests that were not written to any connection yet.
    queue: VecDeque<Request>,
    events: VecDeque<LinkEvent>,
    lock_channels: LockChannels,
    /// `Some` if the server's features must be probed. The inner value is a key that the user may
    /// access, if one is known.
    #[expect(clippy::option_option, reason = "a probe may do without a key")]
    probe: Option<Option<LockKey>>,
    /// Whether a caller has asked for a stale read, so that a replica is acceptable.
    accepts_replica: bool,
    old: OldConnections,
    facts: ServerFacts,
    primary: Rc<KnownPrimary>,
    rtt: Rtt,
    /// When this process last resumed after being frozen or starved of CPU time.
    resumed: Timestamp,
    measurements: Measurements,
    /// Whether an earlier connection has ended, or an attempt to connect has failed.
    was_interrupted: bool,
    /// Whether the next connection is due to [`LinkCommand::Follow`]. It then reports no instance,
    /// or two links to a proxy with several servers would replace each other without end.
    is_following: bool,
    is_retired: bool,
    must_hang_up: bool,
}

impl LinkState {
    fn new(id: LinkId, server: Server, purpose: Purpose, primary: Rc<KnownPrimary>) -> Self {
        Self {
            id,
            server,
            purpose,
            queue: VecDeque::new(),
            events: VecDeque::new(),
            lock_channels: LockChannels::default(),
            probe: None,
            accepts_replica: false,
            old: OldConnections::default(),
            facts: ServerFacts::default(),
            primary,
            rtt: Rtt::default(),
            resumed: Timestamp::default(),
            measurements: Measurements::default(),
            was_interrupted: false,
            is_following: false,
            is_retired: false,
            must_hang_up: false,
        }
    }

    fn emit(&mut self, event: LinkEvent) {
        self.events.push_back(event);
    }

    fn fail(&mut self, request: Request, error: NodeError) {
        self.emit(LinkEvent::Failed(request, error));
    }

    fn notify(&mut self, notice: Notice) {
        self.emit(LinkEvent::Notice(notice));
    }
}

/// What a link knows about one connection, and forgets when that ends.
struct Session {
    /// Commands that the socket has not taken yet.
    out: BytesMut,
    /// Whether all bytes that the socket has taken have reached the operating system, and none
    /// remain in a TLS buffer.
    is_flushed: bool,
    greeting: Greeting,
    /// When the greeting was written.
    began: Timestamp,
    /// Whether the address leads to another server by now.
    is_outdated: bool,
    /// When the server accepted the connection.
    accepted: Option<Timestamp>,
    in_flight: InFlight,
    looks: Looks,
    last_answer: LastAnswer,
    idleness: Idleness,
    time_outs: TimeOuts,
    scripts: Scripts,
    batches: Batches,
    replication: Replication,
    notifications: Notifications,
    tracking: Tracking,
    /// Why the server has refused new credentials.
    refused_login: Option<NodeError>,
}

impl Session {
    /// Creates the state of a new connection. `out` already holds the greeting's commands.
    fn new(now: Timestamp, greeting: Greeting, out: BytesMut) -> Self {
        Self {
            out,
            is_flushed: true,
            greeting,
            began: now,
            is_outdated: false,
            accepted: None,
            in_flight: InFlight::default(),
            looks: Looks::default(),
            last_answer: LastAnswer::default(),
            idleness: Idleness::default(),
            time_outs: TimeOuts::default(),
            scripts: Scripts::default(),
            batches: Batches::default(),
            replication: Replication::default(),
            notifications: Notifications::new(now),
            tracking: Tracking::default(),
            refused_login: None,
        }
    }

    /// Whether the server still executes all releases if the connection is closed now.
    fn may_be_closed(&self) -> bool {
        self.out.is_empty() && self.is_flushed && self.in_flight.may_be_closed()
    }
}

/// A command that was sent, and whose reply is still expected.
enum Expected {
    /// An op.
    Op {
        request: Request,
        form: Form,
        /// Whether the script also checks the user's permissions.
        proves_rights: bool,
    },
    /// Ops that share the script with this request id.
    Batch { requests: Vec<Request>, id: u64 },
    /// A command that checks whether the server is still a primary.
    Role,
    /// `EXISTS` for this lock's key, which also measures how long an answer takes.
    Measurement(LockKey),
    /// `INFO commandstats`, which belongs to the look behind it.
    Statistics,
    /// A look at the server.
    Look { scope: Scope, sent: Timestamp },
    /// A login with new credentials.
    Login,
    /// A command about channels.
    PubSub(PubSubCommand),
    /// `PUBSUB NUMSUB`, which counts the connections that listen for releases on this channel.
    Listeners(Channel),
    /// `ASKING`, before a request that follows an `ASK`.
    Asking,
    /// The `WAIT` that follows a batch of ops, and counts the replicas that have them.
    Acknowledgement,
    /// The look behind that `WAIT`, which shows who those replicas are.
    Confirmers,
    /// A command that tracks keys.
    Tracking(TrackingCommand),
}

/// A link together with its current connection and the current time, borrowed for one step.
pub(super) struct OpenLink<'a> {
    now: Timestamp,
    link: &'a mut LinkState,
    session: &'a mut Session,
}

/// How a connection ended.
#[derive(Debug)]
pub(super) enum ConnectionEnd {
    /// The next connection starts at once. Either the server refused the first commands, and it
    /// starts in another way, or it checks whether the address still leads to this server.
    Reopen,
    /// The server could not be reached, or has refused the connection.
    NotAccepted(NodeError),
    /// The connection broke, `lasted` after the server had accepted it.
    Broken { error: NodeError, lasted: Duration },
}

impl<'a> OpenLink<'a> {
    fn new(now: Timestamp, link: &'a mut LinkState, session: &'a mut Session) -> Self {
        Self { now, link, session }
    }

    /// Passes the output buffer to `send`, which writes from it and returns whether the operating
    /// system has received everything.
    pub(super) fn transmit<E>(
        &mut self,
        send: impl FnOnce(&mut BytesMut) -> Result<bool, E>,
    ) -> Result<(), E> {
        if !self.session.out.is_empty() {
            self.session.idleness.record_write(self.now);
        }
        self.session.is_flushed = send(&mut self.session.out)?;
        Ok(())
    }

    /// Fails if the connection must end: the node has asked for that, too many requests have timed
    /// out, or it is time to try RESP3 again.
    pub(super) fn check_not_given_up(&self) -> Result<(), NodeError> {
        if self.has_timed_out() || self.link.must_hang_up {
            return Err(self.link.server.error(NodeErrorKind::TimedOut));
        }
        if self.session.is_outdated {
            let error = self.link.server.error(NodeErrorKind::Disconnected);
            return Err(error.described_as("leads to another server now, as after a failover"));
        }
        if !self.session.greeting.has_resp3()
            && self.session.in_flight.is_empty()
            && let Some(accepted) = self.session.accepted
            && self.link.facts.should_retry_resp3(self.now.since(accepted))
        {
            let error = self.link.server.error(NodeErrorKind::Disconnected);
            return Err(error.described_as("has refused RESP3, so a new connection tries it again"));
        }
        Ok(())
    }

    /// Fails if the server has refused the connection, or has been demoted to a replica. After a
    /// demotion, or a refusal of `HELLO` alone, it fails only once the requests in flight are
    /// answered.
    pub(super) fn check_not_refused(&self) -> Result<(), NodeError> {
        let Session { greeting, in_flight, .. } = &*self.session;
        if let Some(demotion) = self.session.replication.demotion()
            && in_flight.is_empty()
        {
            return Err(demotion.clone());
        }
        let Some(refusal) = greeting.refusal() else { return Ok(()) };
        if greeting.is_over() && (in_flight.is_empty() || greeting.final_refusal().is_some()) {
            return Err(refusal.clone());
        }
        Ok(())
    }

    /// Whether the server has accepted the connection.
    pub(super) fn is_accepted(&self) -> bool {
        self.session.accepted.is_some()
    }

    /// Whether the server should reply soon. It need not while `WAIT` blocks the connection.
    pub(super) fn is_reply_due(&self) -> bool {
        let next = self.session.in_flight.iter().next();
        next.is_some_and(|next| !matches!(next, Expected::Acknowledgement))
    }

    /// Whether notifications arrive on this connection, and not on a second one.
    pub(super) fn receives_notifications(&self) -> bool {
        self.session.greeting.has_resp3()
    }

    /// When the first caller of an unanswered request gives up.
    pub(super) fn first_deadline(&self) -> Option<Timestamp> {
        self.session.in_flight.requests().map(|request| request.deadline).min()
    }

    /// The lock of the oldest unanswered request.
    pub(super) fn first_unanswered_key(&self) -> Option<LockKey> {
        self.session.in_flight.requests().find_map(|request| request.op.first_key()).cloned()
    }

    /// Sends a command whose answer shows that the connection still works. Outside a cluster, the
    /// command also checks that the server is still a primary; a cluster node announces a demotion
    /// itself. With RESP2, `check_listener` sends the heartbeat instead.
    pub(super) fn send_heartbeat(&mut self) {
        self.retry_refused();
        self.look_with_heartbeat();
        if self.is_cluster() {
            self.check_subscriptions();
        } else {
            self.ask_role();
        }
    }

    /// Tries the features again whose refusals have expired.
    fn retry_refused(&mut self) {
        if self.is_accepted()
            && self.link.facts.expire(self.now)
            && !self.link.purpose.is_acknowledged
        {
            self.retry_tracking();
            self.retry_notifications();
        }
    }

    /// Tells the node that the server is silent, so that the node checks for a failover.
    pub(super) fn report_silence(&mut self) {
        self.link.emit(LinkEvent::TopologyInDoubt);
    }

    /// Records that the connection is dead although the server answers, and returns that error.
    pub(super) fn declare_dead(&mut self) -> NodeError {
        self.link.facts.record_silence(self.now);
        let error = self.link.server.error(NodeErrorKind::TimedOut);
        error.with_source("this connection delivers nothing, but the server answers a new one")
    }

    /// Logs in with new credentials, between two requests and without a pause.
    pub(super) fn log_in_again(&mut self) {
        if self.session.greeting.handshake().write_auth(&mut self.session.out) {
            self.session.in_flight.push(Expected::Login);
        }
    }

    /// Why the server has refused new credentials, if it has since the last call.
    pub(super) fn take_refused_login(&mut self) -> Option<NodeError> {
        self.session.refused_login.take()
    }

    /// Why the server has refused the connection, if it has. That reason says more than the
    /// socket's error does.
    pub(super) fn final_refusal(&self) -> Option<NodeError> {
        self.session.greeting.final_refusal().cloned()
    }

    /// Whether the server has closed the connection without an answer, and no other `Opening` is
    /// left to try. A server that expects TLS does so.
    pub(super) fn is_hung_up_on(&self, error: &NodeError) -> bool {
        self.session.greeting.handshake().is_hung_up_on(error)
    }

    /// The error for a message that the server should not have sent.
    pub(super) fn protocol_error(
        &self,
        cause: impl Into<Box<dyn std::error::Error + Send + Sync>>,
    ) -> NodeError {
        let error = self.link.server.error(NodeErrorKind::Protocol).with_source(cause);
        if self.session.greeting.is_over() { error.remedied_by(Remedy::Reconnect) } else { error }
    }

    /// Ends the connection, and decides how the next one starts.
    fn end(mut self, error: NodeError) -> ConnectionEnd {
        let handshake = self.session.greeting.handshake();
        let other_way = handshake.other_way(&error);
        let opening = match other_way {
            Some(opening) => opening,
            // After a demotion, send `HELLO` alone first. The address may still lead to the
            // replica, where a pipelined request would have an unknown outcome.
            None if self.session.replication.demotion().is_some() => Opening::Careful,
            None if handshake.hello().is_some() => Opening::Eager,
            None => Opening::Careful,
        };
        self.link.facts.set_opening(opening);
        if !self.session.in_flight.is_empty() {
            self.link.old.add(self.now, self.session.greeting.peer());
        }
        // Resend the requests if the connection seems to have died while it was idle. Repeated
        // timeouts rule that out, since the server itself may then be hanging.
        let is_dead = matches!(error.kind(), NodeErrorKind::Disconnected | NodeErrorKind::TimedOut)
            && !self.session.time_outs.are_too_many();
        if is_dead && self.is_accepted() && self.session.idleness.is_in_doubt() {
            self.repeat_requests(&error);
        } else {
            self.give_up_requests(&error, other_way.is_some());
        }
        if other_way.is_some() || self.session.replication.is_reopening() {
            return ConnectionEnd::Reopen;
        }
        match self.session.accepted {
            Some(accepted) => ConnectionEnd::Broken { error, lasted: self.now.since(accepted) },
            None => ConnectionEnd::NotAccepted(error),
        }
    }

    fn is_cluster(&self) -> bool {
        self.session.greeting.is_cluster()
    }

    /// Writes the queued requests, and the link's own commands. `has_shards` says whether the
    /// address is known to lead to several servers.
    pub(super) fn write_commands(&mut self, has_shards: bool) {
        if !self.session.greeting.lets_ops_through()
            || self.session.replication.demotion().is_some()
        {
            return;
        }
        if !self.link.queue.is_empty() || self.link.probe.is_some() {
            self.retry_refused();
            self.retest_notifications();
        }
        if self.link.purpose.is_acknowledged {
            return self.write_acknowledged();
        }
        self.verify_for_new_waiter();
        let is_greeted = self.session.greeting.is_over();
        let has_renewed = self.write_ops(has_shards);
        if is_greeted && has_renewed {
            self.ask_role();
        }
        self.track_keys();
        self.update_subscriptions();
        self.request_sweep();
        if is_greeted {
            self.probe();
            self.measure_backlog();
        }
    }

    /// Tries the features that were not used yet, if a probe was requested.
    fn probe(&mut self) {
        let Some(key) = self.link.probe.take() else { return };
        self.enable_tracking();
        if !self.probe_notifications(key.as_ref()) {
            self.link.probe = Some(key);
        }
    }

    /// Returns the cluster slot whose channel serves the waiters for a lock. `None` stands for the
    /// connection's own channel.
    fn slot_of(&self, key: Option<&LockKey>) -> Option<Slot> {
        if self.is_cluster() { Some(Slot::of(key?.as_bytes())) } else { None }
    }

    /// Records that this process was frozen, or starved of CPU time, until `end`.
    pub(super) const fn record_pause(&mut self, end: Timestamp) {
        self.link.resumed = end;
    }

    /// Handles one message from the server.
    ///
    /// # Errors
    ///
    /// Returns an error if the connection must end.
    pub(super) fn handle_message(&mut self, incoming: Incoming) -> Result<(), NodeError> {
        // Do not measure the answer to `WAIT` or to the look behind it, whose times depend on the
        // replicas.
        let next = self.session.in_flight.iter().next();
        let is_look = matches!(next, Some(Expected::Statistics | Expected::Look { .. }));
        let is_measured = self.is_reply_due() && !matches!(next, Some(Expected::Confirmers));
        let measures_from = if is_measured { self.link.resumed } else { Timestamp::MAX };
        let result = self.dispatch_message(incoming);
        self.record_answer_time(measures_from, is_look);
        result
    }

    fn dispatch_message(&mut self, incoming: Incoming) -> Result<(), NodeError> {
        self.session.idleness.record_message();
        if let Incoming::Push(fields) = &incoming {
            self.handle_invalidation(fields);
            self.handle_pubsub_push(fields);
            return Ok(());
        }
        let Session { greeting, out, time_outs, in_flight, .. } = &mut *self.session;
        time_outs.record_reply();
        if !greeting.is_over() {
            greeting.handle(self.now, incoming, &mut self.link.old, out);
            if greeting.is_over() && greeting.final_refusal().is_none() {
                self.handle_first_look();
                if self.session.greeting.refusal().is_none() {
                    self.accept();
                }
            }
            return Ok(());
        }
        if let Some(refusal) = greeting.final_refusal() {
            // The connection cannot be used, for example because the server is a replica. The
            // server may still answer the pipelined requests, but those answers cannot be trusted,
            // so end the connection.
            return Err(refusal.clone());
        }
        if greeting.refusal().is_some() {
            return self.handle_behind_refusal(incoming);
        }
        match in_flight.pop() {
            Some(expected) => self.handle_reply(expected, incoming),
            None => Err(self.protocol_error("a reply to no request")),
        }
    }

    fn handle_reply(&mut self, expected: Expected, incoming: Incoming) -> Result<(), NodeError> {
        match expected {
            Expected::Op { request, form, proves_rights } => {
                self.check_test_message();
                if proves_rights && matches!(incoming, Incoming::Reply(_)) {
                    self.session.scripts.record_permitted(&request);
                }
                return self.handle_op_reply(request, form, incoming);
            }
            Expected::Batch { requests, id } => {
                return self.handle_batch_reply(requests, id, incoming);
            }
            Expected::Acknowledgement => return self.handle_acknowledgement(&incoming),
            Expected::Confirmers => {
                return self.end_batch(Some(look::read(&incoming, &self.link.server)));
            }
            Expected::Tracking(command) => return self.handle_tracking(command, incoming),
            Expected::Role => {
                self.check_test_message();
                self.handle_role(&incoming);
            }
            Expected::Statistics => self.handle_statistics(&incoming),
            Expected::Look { scope, sent } => self.handle_look(scope, sent, &incoming),
            Expected::Login => {
                if let Incoming::Error(error_text) = incoming {
                    self.session.refused_login = Some(self.link.server.refusal(&error_text));
                }
            }
            Expected::PubSub(command) => return self.handle_pubsub_reply(command, &incoming),
            Expected::Listeners(channel) => self.handle_listener_count(channel, &incoming),
            Expected::Measurement(key) => self.handle_measurement(key, &incoming),
            // Ignore this reply: if `ASKING` is refused, so is the request that follows it.
            Expected::Asking => {}
        }
        Ok(())
    }

    /// Records that the server has accepted the connection.
    fn accept(&mut self) {
        self.link.facts.record_instance(self.session.greeting.server_info());
        self.link.notify(Notice::StatusChanged);
        self.session.accepted = Some(self.now);
        if !mem::take(&mut self.link.is_following)
            && let Some(instance) = self.session.greeting.server_info().id().cloned()
        {
            self.link.emit(LinkEvent::InstanceMet(instance));
        }
        if self.link.was_interrupted {
            self.link.emit(LinkEvent::Reconnected);
        }
        if self.session.greeting.has_resp3() {
            self.link.facts.record_resp3();
        } else {
            // The server reports changed keys by push messages, which need RESP3.
            self.give_up_tracking(self.link.facts.evidence_of_resp2());
        }
        if self.is_cluster() {
            self.link.emit(LinkEvent::ClusterFound);
            self.move_waiters_to_slots();
        }
        // The first request may have left with the greeting, and may be the last for hours. So ask
        // now for what the greeting's look has made due.
        if !self.link.purpose.is_acknowledged {
            self.write_due_look(false);
        }
    }
}

/// How long a connection must last to count as working. A server that refuses a connection ends it
/// sooner.
pub(super) const SETTLED: Duration = Duration::from_secs(1);

const NO_VALUE: &str = "a reply of another kind than a key's value";
const NO_SCRIPT_REPLY: &str = "a reply of another kind than a script's";
