//! Detects a connection that has died silently.
//!
//! Waiting for two requests to time out would take longer than a short lease lasts. TCP keepalive
//! would detect fewer failures, since load balancers acknowledge packets.

use std::{
    cell::Cell,
    pin::Pin,
    rc::Rc,
    sync::Arc,
    task::{Context, Poll, ready},
    time::Duration,
};

use tenure_core::Timestamp;

use crate::{
    clock::{self, Sleep, TimeLimit},
    error::NodeErrorKind,
    node::redis::{
        handle::LinkHandle,
        link::{Link, LinkCommand},
        plain_connection::{Pipeline, PlainConnection},
        prompt,
        socket::{self, CONNECT_LIMIT, Socket},
    },
};

/// Watches for a connection that delivers nothing, while the server answers new ones.
///
/// A firewall that has forgotten a connection drops all its packets, and so does a container that
/// has moved. TCP notices that after seconds, and a short lease would be lost. So if a reply is
/// late, a second connection finds out whether the server answers there. A connection that only
/// waits for notifications expects no reply, so it sends a heartbeat.
///
/// Ending a connection fails its requests, and a reply may be delayed merely by a lost packet or a
/// busy host. So a reply counts as late only after a quarter of the time that the most urgent
/// request had left, or after `MAX_CHECK_TIMEOUT`.
pub(super) struct SilenceWatch {
    may_die: bool,
    state: WatchState,
    /// Whether anything was received since the current wait for a reply began.
    heard: bool,
    /// When the current wait for a reply began.
    since: Timestamp,
}

#[derive(Default)]
enum WatchState {
    #[default]
    Idle,
    /// No reply is expected. The timer fires when the next heartbeat is due.
    Listening(Sleep),
    /// A reply is expected. The timer fires when it is time to check whether the reply is late.
    Waiting(TimeLimit),
    /// A reply is late. The future completes if the server answers a new connection.
    Trying(Pin<Box<dyn Future<Output = ()>>>),
}

/// What to do about a silent connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Silence {
    /// Send a command, since nothing else shows whether the connection still works.
    Check,
    /// Replace the connection: it is dead.
    Dead,
}

impl SilenceWatch {
    pub(super) fn new(socket: &Socket) -> Self {
        let may_die = socket.may_die_silently();
        Self { may_die, state: WatchState::default(), heard: false, since: Timestamp::default() }
    }

    pub(super) fn record_input(&mut self) {
        self.heard = true;
    }

    /// Polls for the next action that the connection's silence calls for.
    ///
    /// `is_due` says whether a reply is expected. `heartbeat` returns the heartbeat interval, if
    /// somebody waits for notifications. `deadline` returns when the first caller of an unanswered
    /// request gives up.
    pub(super) fn poll(
        &mut self,
        cx: &mut Context<'_>,
        link: &Rc<LinkHandle>,
        is_due: bool,
        heartbeat: impl Fn() -> Option<Duration>,
        deadline: impl Fn() -> Option<Timestamp>,
    ) -> Poll<Silence> {
        let timers = &link.context.timers;
        let needs_heartbeat = self.may_die || link.primary.looks_with_heartbeats();
        loop {
            self.state = match &mut self.state {
                WatchState::Idle if is_due => {
                    self.heard = false;
                    self.since = clock::now();
                    let limit = (3 * round_trip(link)).max(MIN_SILENCE);
                    WatchState::Waiting(timers.time_limit(clock::now() + limit))
                }
                WatchState::Idle if !needs_heartbeat => return Poll::Pending,
                WatchState::Idle => match heartbeat() {
                    Some(interval) => {
                        WatchState::Listening(timers.sleep_until(clock::now() + interval))
                    }
                    None => return Poll::Pending,
                },
                WatchState::Listening(_) if is_due => WatchState::Idle,
                WatchState::Listening(sleep) => {
                    ready!(Pin::new(sleep).poll(cx));
                    if heartbeat().is_some() {
                        self.state = WatchState::Idle;
                        return Poll::Ready(Silence::Check);
                    }
                    WatchState::Idle
                }
                WatchState::Trying(_) if self.heard => WatchState::Idle,
                WatchState::Waiting(sleep) => {
                    ready!(Pin::new(sleep).poll(cx));
                    if self.heard || !is_due {
                        WatchState::Idle
                    } else if !self.may_die || !is_late(self.since, deadline()) {
                        // Check again soon, since a more urgent request may follow. This timer also
                        // shows whether a late reply is due to a pause of this process.
                        WatchState::Waiting(timers.time_limit(clock::now() + MIN_SILENCE))
                    } else {
                        WatchState::Trying(Box::pin(until_answered(Rc::clone(link))))
                    }
                }
                WatchState::Trying(answer) => {
                    ready!(answer.as_mut().poll(cx));
                    if is_late(self.since, deadline()) {
                        return Poll::Ready(Silence::Dead);
                    }
                    // The server answers a new connection, but the earliest deadline has changed
                    // meanwhile and leaves time to wait. So keep the connection, and check again
                    // soon.
                    WatchState::Waiting(timers.time_limit(clock::now() + MIN_SILENCE))
                }
            };
        }
    }
}

/// Whether the silence that began at `since` has lasted a quarter of the time until `deadline`, or
/// `MAX_CHECK_TIMEOUT`. Always true without a deadline, since ending the connection then fails no
/// caller.
fn is_late(since: Timestamp, deadline: Option<Timestamp>) -> bool {
    let check_timeout = |deadline: Timestamp| (deadline.since(since) / 4).min(MAX_CHECK_TIMEOUT);
    deadline.is_none_or(|deadline| clock::now().since(since) >= check_timeout(deadline))
}

/// Completes once the server has answered a new connection, and has had time to answer the old one
/// too. Until then, reports the silence periodically, so that the node checks for a failover.
async fn until_answered(link: Rc<LinkHandle>) {
    let reports = async {
        loop {
            link.context.timers.sleep_until(clock::now() + REPORT_INTERVAL).await;
            _ = link.drive_open(|open| open.report_silence());
        }
    };
    tokio::select! {
        biased;
        () = until_reached(&link) => {}
        () = reports => {}
    }
}

async fn until_reached(link: &LinkHandle) {
    let timers = &link.context.timers;
    if let Some(last) = link.read(|link| link.facts().last_silence()) {
        timers.sleep_until(last + MIN_INTERVAL).await;
    }
    loop {
        let next = clock::now() + MIN_INTERVAL;
        if answers(link).await {
            break;
        }
        timers.sleep_until(next).await;
    }
    while pauses_writes(link).await {}
    timers.sleep_until(clock::now() + round_trip(link).max(GRACE)).await;
}

async fn answers(link: &LinkHandle) -> bool {
    let timers = &link.context.timers;
    let accepts = Cell::new(false);
    let on_accept = || {
        accepts.set(true);
        link.command(LinkCommand::HostAccepts(true));
    };
    let answer = socket::answers(&link.server.address, timers, on_accept);
    let answer = timers.within_limit(clock::now() + CONNECT_LIMIT, answer).await;
    // Tell the link whether the host accepted the connection and did not then fail it. If such a
    // connection stays unanswered, the server is slow or hangs, but is not gone.
    link.command(LinkCommand::HostAccepts(accepts.get() && answer != Some(false)));
    answer.unwrap_or(false)
}

/// Whether a script times out on a new connection, too. During `CLIENT PAUSE WRITE` or `FAILOVER`,
/// a server answers `PING` but holds back scripts, so replacing the old connection would not help.
async fn pauses_writes(link: &LinkHandle) -> bool {
    let Ok(Some(key)) = link.drive_open(|open| open.first_unanswered_key()) else { return false };
    let opened = PlainConnection::at_server(Arc::clone(&link.server.address), &link.context).await;
    let Ok(mut plain) = opened else { return false };
    let mut script = Pipeline::default();
    script.push(&[b"EVAL", b"return 1", b"1", key.as_bytes()]);
    plain.ask_all(script).await.is_err_and(|error| error.kind() == NodeErrorKind::TimedOut)
}

fn round_trip(link: &LinkHandle) -> Duration {
    link.read(Link::round_trip)
}

/// The shortest silence after which a reply can count as late. Healthy servers on the same
/// continent answer sooner.
const MIN_SILENCE: Duration = Duration::from_millis(40);

// A stalled server is prompted before its silence counts against the connection.
const _: () = assert!(MIN_SILENCE.as_millis() > prompt::DELAY.as_millis());

/// The silence after which a reply counts as late, however distant its deadline. It lets TCP resend
/// a lost packet. Even with the heartbeat interval added, a dead connection delays a waiter by less
/// than two seconds.
const MAX_CHECK_TIMEOUT: Duration = Duration::from_millis(500);

/// The heartbeat interval while callers wait for a lock, and so how long a dead connection may hide
/// a hand-over from a waiter. It costs the server one small command per second and client, however
/// many waiters the client has.
pub(super) const WAITER_HEARTBEAT: Duration = Duration::from_secs(1);

// A dead connection delays a waiter by less than two seconds.
const _: () = assert!(WAITER_HEARTBEAT.as_millis() + MAX_CHECK_TIMEOUT.as_millis() < 2_000);

/// The heartbeat interval while only holders expect notifications, and so how long they may miss a
/// change of their key. Every request restarts it, so with the default TTL one heartbeat lies
/// between two renewals.
pub(super) const HOLDER_HEARTBEAT: Duration = Duration::from_secs(5);

/// The least time that the old connection gets to deliver its reply after a new one was answered. A
/// server answers in the order of arrival, but replies on two connections may overtake each other.
const GRACE: Duration = Duration::from_millis(20);

/// The least time from one test connection, or from a connection found dead, to the next test. A
/// proxy may answer new connections but hang on each request, and without a pause the client would
/// reconnect all the time.
const MIN_INTERVAL: Duration = Duration::from_secs(1);

/// How often a continuing silence is reported to the node, which then checks for a failover.
/// Waiters at a frozen primary send nothing else that would fail.
const REPORT_INTERVAL: Duration = Duration::from_millis(500);
