//! The task of one link: it connects when there is work, reconnects when the connection ends, and
//! hands the link's events to the node.

use std::{future::poll_fn, pin::pin, rc::Rc, task::Context, time::Duration};

use tenure_core::{Backoff, primary::RESTART_GRACE};

use super::RedisNode;
use crate::{
    clock,
    error::{NodeError, Remedy},
    event,
    node::{
        MAX_LIMIT,
        redis::{
            connection,
            handle::LinkHandle,
            link::{ConnectionEnd, LIFETIME, Link, LinkCommand, SETTLED},
            resp::Decoder,
            socket::Socket,
        },
    },
    platform::random,
};

impl RedisNode {
    /// Runs a link until it is retired. Its events are handled before any other task runs, so no
    /// caller sees a change of the link that its waiters have not been told of.
    pub(super) async fn run_link(self: Rc<Self>, link: Rc<LinkHandle>) {
        let mut connections = pin!(self.keep_connected(&link));
        let mut step = |cx: &mut Context<'_>| {
            let progress = connections.as_mut().poll(cx);
            while let Some(event) = link.poll_event() {
                self.handle_event(&link, event);
            }
            progress
        };
        poll_fn(|cx| link.run_task(cx, &mut step)).await;
        link.take_unsent().into_iter().for_each(|request| self.dispatch(request));
    }

    async fn keep_connected(&self, link: &Rc<LinkHandle>) {
        let mut backoff = Backoff::new(MIN_PAUSE, MAX_PAUSE);
        link.until_needed().await;
        loop {
            if link.read(Link::is_retired) {
                return;
            }
            let end = match self.connect(link).await {
                Ok(socket) => connection::serve(link, socket).await,
                Err(error) => link.drive(|link| link.end_connection(clock::now(), error)),
            };
            if link.read(Link::is_retired) {
                return;
            }
            let has_worked = link.read(|link| !link.facts().has_failed());
            match end {
                ConnectionEnd::Reopen => {}
                // Unsent requests stay in the queue for the next connection.
                ConnectionEnd::Broken { error, lasted } => {
                    event::node_lost(&error, has_worked);
                    self.refresh_topology();
                    if lasted >= SETTLED {
                        backoff.reset();
                    }
                    let pause = backoff.next_delay(random::jitter());
                    self.context.timers.sleep_until(clock::now() + pause).await;
                }
                ConnectionEnd::NotAccepted(error) => {
                    event::node_lost(&error, has_worked);
                    link.drive(|link| link.record_failure(clock::now(), error.clone()));
                    // Refresh the topology first: a new primary may have the locks already, and
                    // then gets the requests.
                    self.next_map().await;
                    link.command(LinkCommand::FailUnsent(error));
                    link.pause_out_of_reach(backoff.next_delay(random::jitter())).await;
                }
            }
            self.until_needed_again(link).await;
        }
    }

    /// Waits for a reason to reconnect. A held lease is reason enough, since its holder would
    /// otherwise not hear of a loss before its next renewal.
    async fn until_needed_again(&self, link: &LinkHandle) {
        let needs_operator = link.read(|link| {
            let error = link.facts().last_error(clock::now());
            let passes =
                |it| matches!(it, Remedy::Wait | Remedy::Reconnect | Remedy::AwaitReplicas);
            error.is_some_and(|error| !passes(error.remedy()))
        });
        if needs_operator {
            // The error needs an operator, so wait for a caller or for `LIFETIME` before
            // reconnecting. Repeated refused logins would fill the server's log, and may raise an
            // alarm.
            self.context.timers.timeout_at(clock::now() + LIFETIME, link.until_called()).await;
        }
        if !self.directory.is_in_use() || link.read(Link::is_acknowledged) {
            link.until_needed().await;
        }
    }

    async fn connect(&self, link: &LinkHandle) -> Result<Socket, NodeError> {
        let history = link.read(|link| link.facts().history());
        // Verify the server's identity while connecting. That is safe, since the link writes
        // nothing before the connection is served.
        let verified = self.directory.verify(&link.server.address);
        let opened = Socket::open(&link.server, &self.context, history, Decoder::default());
        let ((), socket) = tokio::try_join!(verified, opened)?;
        Ok(socket)
    }

    /// Starts a topology refresh. In a cluster, also waits briefly for the next slot map.
    async fn next_map(&self) {
        let learned = self.learned.notified();
        self.refresh_topology();
        if self.context.is_cluster() {
            self.context.timers.timeout_at(clock::now() + MAP_LIMIT, learned).await;
        }
    }
}

/// The first pause before reconnecting. A restarted server is back within milliseconds, and holders
/// need it soon.
const MIN_PAUSE: Duration = Duration::from_millis(5);

/// The longest pause before reconnecting. Four attempts per second do no harm, and the end of an
/// outage is noticed soon.
const MAX_PAUSE: Duration = Duration::from_millis(250);

// With the longest jitter, a holder still notices a restart within half of the grace for that.
const _: () = assert!(3 * MAX_PAUSE.as_millis() / 2 <= RESTART_GRACE.as_millis() / 2);

/// How long to wait for a new slot map after a failure to connect. It is enough to skip a few dead
/// nodes, and less than a request's usual time limit.
const MAP_LIMIT: Duration = Duration::from_millis(500);
const _: () = assert!(MAP_LIMIT.as_millis() < MAX_LIMIT.as_millis());
