//! Holds back replies until the server has confirmed that it is still a primary, or until replicas
//! have the write.
//!
//! `WAIT` covers only the writes of its own connection, and delays all later commands there. So a
//! link that uses it sends one batch of requests at a time, followed by one `WAIT`.
//!
//! With `?replicas=N`, each primary has a second link for this. It carries renewals, records of
//! runs and receipts of commits. Every grant is renewed over it before its caller gets the lock.

use std::{mem, time::Duration};

use bytes::BytesMut;
use tenure_core::{LockKey, Op, Recorded, RenewalAnswer, Reply, script::Answer, wire};

use super::{Expected, OpenLink, Session};
use crate::{
    error::{NodeError, NodeErrorKind},
    node::redis::{
        fault,
        handshake::Hello,
        request::Request,
        resp::{self, Incoming},
        server::Server,
    },
};

/// The replies that one connection holds back until a role check or `WAIT` has confirmed them.
#[derive(Debug, Default)]
pub(super) struct Replication {
    unacknowledged: Unacknowledged,
    /// The number of unanswered commands that check whether the server is still a primary.
    role_questions: usize,
    /// Replies to renewals, which are held back until the next role check is answered.
    before_role: Vec<(Request, Reply)>,
    /// The error by which the server has shown that it is a replica. The connection then sends
    /// nothing more, and ends after its last reply, so that no outcome stays unknown.
    demotion: Option<NodeError>,
}

impl Replication {
    pub(super) fn demotion(&self) -> Option<&NodeError> {
        self.demotion.as_ref()
    }

    pub(super) fn record_demotion(&mut self, error: NodeError) {
        self.demotion.get_or_insert(error);
    }
}

impl OpenLink<'_> {
    /// Writes all queued requests, followed by one `WAIT`, once the last batch is answered.
    pub(super) fn write_acknowledged(&mut self) {
        if !self.session.greeting.is_over() || self.session.replication.unacknowledged.is_waiting()
        {
            return;
        }
        let mut batch = mem::take(&mut self.link.queue);
        batch.retain(|request| !request.is_pointless());
        let Some(deadline) = batch.iter().map(|request| request.deadline).min() else { return };
        batch.into_iter().for_each(|request| self.send(request));
        let Session { replication, out, in_flight, .. } = &mut *self.session;
        replication.unacknowledged.wait(
            self.link.server.address.replicas,
            deadline.since(self.now),
            out,
        );
        in_flight.push(Expected::Acknowledgement);
    }

    /// Asks whether the server is still a primary. A demoted one keeps its connections, and with
    /// `replica-read-only no` it accepts renewals that the new primary never sees. A cluster node
    /// is not asked, since it redirects renewals after a demotion.
    ///
    /// The question must be sent after the renewals, since `FAILOVER` can delay them until the
    /// server is demoted.
    pub(super) fn ask_role(&mut self) {
        if self.session.greeting.has_resp3() && !self.is_cluster() {
            resp::encode(&mut self.session.out, &[b"HELLO", b"3"]);
            self.session.in_flight.push(Expected::Role);
            self.session.replication.role_questions += 1;
        }
    }

    /// Checks without `HELLO` whether the server is still a primary, by a write to a lock's queue
    /// that changes nothing.
    pub(super) fn ask_role_by_write(&mut self, key: &LockKey) {
        resp::encode(
            &mut self.session.out,
            &[b"ZREMRANGEBYRANK", &wire::queue_key(key), b"1", b"0"],
        );
        self.session.in_flight.push(Expected::Role);
        self.session.replication.role_questions += 1;
    }

    /// Delivers a reply, or keeps it until the role or the replicas have confirmed it.
    pub(super) fn deliver_when_confirmed(&mut self, request: Request, reply: Reply) {
        if self.session.replication.role_questions > 0
            && matches!(request.op.unchecked(), Op::Renew(_))
        {
            self.session.replication.before_role.push((request, reply));
        } else if let Some((request, reply)) =
            self.session.replication.unacknowledged.keep(request, reply)
        {
            self.deliver(request, reply);
        }
    }

    /// Handles the answer to the `WAIT` that follows a batch.
    pub(super) fn handle_acknowledgement(&mut self, answer: &Incoming) -> Result<(), NodeError> {
        let replies = self.session.replication.unacknowledged.take();
        if let Err(error) = read(answer, &self.link.server) {
            let requests = replies.into_iter().map(|(mut request, _)| {
                // Mark a run's record as possibly written, since the primary has it although the
                // replicas may not. A renewal needs no such mark: a longer TTL on the primary is
                // harmless.
                request.route.may_have_run |= matches!(request.op, Op::WriteRecord(_));
                request
            });
            return self.fail_all(requests, error);
        }
        replies.into_iter().for_each(|(request, reply)| self.deliver(request, reply));
        Ok(())
    }

    /// Handles the answer to a role check. Delivers the held-back replies to renewals, unless the
    /// server is now a replica.
    pub(super) fn handle_role(&mut self, incoming: &Incoming) {
        let server = &self.link.server;
        let is_replica = match incoming {
            Incoming::Map(fields) => Hello::read(fields).is_replica,
            Incoming::Error(error_text) => fault::is_of_replica(&server.refusal(error_text)),
            _ => false,
        };
        let replication = &mut self.session.replication;
        if is_replica {
            let error = fault::of_replica(&server.name, &server.address);
            replication.record_demotion(error.with_source("it was demoted"));
        }
        if replication.demotion.is_some() {
            return;
        }
        replication.role_questions -= 1;
        for (request, reply) in mem::take(&mut replication.before_role) {
            self.deliver(request, reply);
        }
    }

    /// Fails the requests whose replies were kept, since the connection has ended.
    pub(super) fn fail_unconfirmed(&mut self, error: &NodeError) {
        let unacknowledged = self.session.replication.unacknowledged.take();
        let before_role = mem::take(&mut self.session.replication.before_role);
        for (request, _) in unacknowledged.into_iter().chain(before_role) {
            self.link.fail(request, error.clone());
        }
    }
}

/// Whether an op succeeds only once replicas have acknowledged it, if the address has
/// `?replicas=N`.
pub(in crate::node::redis) const fn needs_acknowledgement(op: &Op) -> bool {
    matches!(op, Op::Renew(_) | Op::WriteRecord(_) | Op::TouchReceipt(_))
}

/// The replies of one batch, until replicas have acknowledged it.
#[derive(Debug, Default)]
struct Unacknowledged {
    replies: Vec<(Request, Reply)>,
    is_waiting: bool,
}

impl Unacknowledged {
    /// Whether the answer to a `WAIT` is still to come.
    fn is_waiting(&self) -> bool {
        self.is_waiting
    }

    /// Writes `WAIT` after a batch whose first caller gives up after `time_left`.
    fn wait(&mut self, replicas: u32, time_left: Duration, out: &mut BytesMut) {
        // Use only half of the time left, since the server may overrun the timeout by 100 ms. The
        // caller then learns that replicas are missing, instead of just timing out.
        let limit = (time_left / 2).clamp(MIN_LIMIT, MAX_LIMIT);
        let replicas = replicas.to_string();
        let ms = limit.as_millis().to_string();
        resp::encode(out, &[b"WAIT", replicas.as_bytes(), ms.as_bytes()]);
        self.is_waiting = true;
    }

    /// Holds back a reply that reports a write until `WAIT` is answered. Returns any other reply,
    /// since a lost lease needs no confirmation.
    fn keep(&mut self, request: Request, reply: Reply) -> Option<(Request, Reply)> {
        let has_written = match &reply {
            Reply::Renewed(answers) => answers.contains(&RenewalAnswer::Renewed),
            Reply::Touched { has_receipt } => *has_receipt,
            reply => *reply == Reply::Recorded(Recorded::Written),
        };
        if self.is_waiting && has_written {
            self.replies.push((request, reply));
            return None;
        }
        Some((request, reply))
    }

    /// Ends the batch, and returns its replies.
    fn take(&mut self) -> Vec<(Request, Reply)> {
        self.is_waiting = false;
        mem::take(&mut self.replies)
    }
}

/// Evaluates the answer to `WAIT`.
fn read(answer: &Incoming, server: &Server) -> Result<(), NodeError> {
    let needed = server.address.replicas;
    match answer {
        Incoming::Reply(Answer::Int(count)) if *count >= i64::from(needed) => Ok(()),
        Incoming::Reply(Answer::Int(count)) => {
            let error_text = format!("{count} of the {needed} that its address asks for");
            Err(server.error(NodeErrorKind::NotAcknowledged).with_source(error_text))
        }
        Incoming::Error(error_text) => {
            let error = server.refusal(error_text);
            Err(if error.is_retryable() { error } else { error.reworded(Some(REFUSES), ADVICE) })
        }
        _ => Err(server.error(NodeErrorKind::Protocol)),
    }
}

const REFUSES: &str = "refuses WAIT, which ?replicas=N needs";
const ADVICE: &str = "permit WAIT, or remove ?replicas=N from the address";

/// The shortest timeout of `WAIT`. A timeout of zero would wait forever.
const MIN_LIMIT: Duration = Duration::from_millis(10);

/// The longest timeout of `WAIT`, which also delays the next batch.
const MAX_LIMIT: Duration = Duration::from_secs(1);
