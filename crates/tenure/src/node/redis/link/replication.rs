//! Holds back replies until the server has confirmed that it is still a primary, or until replicas
//! have the write.
//!
//! `WAIT` covers only the writes of its own connection, and delays all later commands there. So a
//! link that uses it sends one batch of requests at a time, followed by one `WAIT`.
//!
//! A primary whose replicas must confirm has a second link for this. It carries renewals, records of
//! runs and receipts of commits. Every grant is renewed over it before its caller gets the lock.

use std::{mem, time::Duration};

use tenure_core::{LockKey, Op, Recorded, RenewalAnswer, Reply, primary::LookReply, wire};

use super::{Course, Expected, Link, LinkEvent, OpenLink};
use crate::{
    error::{NodeError, NodeErrorKind},
    node::redis::{
        fault,
        handshake::Hello,
        primary::{Judgement, OpenWait},
        prompt,
        request::Request,
        resp::{self, Incoming},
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

    /// Whether a batch has yet to be judged by its `WAIT`.
    pub(super) fn is_waiting(&self) -> bool {
        self.unacknowledged.is_waiting()
    }

    pub(super) fn record_demotion(&mut self, error: NodeError) {
        self.demotion.get_or_insert(error);
    }
}

impl Link {
    /// Whether the server has answered a `WAIT`, but not the look behind it, and no later command
    /// would make it go on. A demoted server is sent nothing more.
    pub(in crate::node::redis) fn may_need_prompt(&self) -> bool {
        let Some(session) = &self.session else { return false };
        let mut expected = session.in_flight.iter();
        let lacks_look = matches!(expected.next(), Some(Expected::Confirmers));
        lacks_look && expected.next().is_none() && session.replication.demotion.is_none()
    }
}

impl OpenLink<'_> {
    /// Writes all queued requests, followed by one `WAIT`, once the last batch is answered.
    pub(super) fn write_acknowledged(&mut self) {
        if !self.session.greeting.is_over() || self.session.replication.is_waiting() {
            return;
        }
        let mut batch = mem::take(&mut self.link.queue);
        batch.retain(|request| !request.is_pointless());
        let Some(deadline) = batch.iter().map(|request| request.deadline).min() else { return };
        self.write_due_count();
        batch.into_iter().for_each(|request| self.send(request));
        // Use only half of the time left, since the server may overrun the timeout by 100 ms. The
        // caller then learns that replicas are missing, instead of just timing out.
        let timeout = (deadline.since(self.now) / 2).clamp(MIN_LIMIT, MAX_LIMIT);
        let round_trip = self.link.rtt.smoothed;
        let accepted = self.session.accepted.unwrap_or_default();
        let connected = self.link.primary.is_at_single_address().then_some(accepted);
        let out = &mut self.session.out;
        let wait = self.link.primary.write_wait(self.now, connected, timeout, round_trip, out);
        self.session.in_flight.push(Expected::Acknowledgement);
        if wait.has_look() {
            self.session.in_flight.push(Expected::Confirmers);
        }
        self.session.replication.unacknowledged.wait = Some(wait);
    }

    pub(in crate::node::redis) fn write_prompt(&mut self) {
        prompt::write(&mut self.session.out);
        self.session.in_flight.push(Expected::Prompt);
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
        let wait = self.session.replication.unacknowledged.wait.as_mut();
        if !wait.is_some_and(|wait| self.link.primary.record_answer(wait, answer)) {
            return Err(self.protocol_error("a reply of another kind than that to WAIT"));
        }
        let wait = self.session.replication.unacknowledged.wait.as_ref();
        if wait.is_some_and(OpenWait::has_look) { Ok(()) } else { self.end_batch(None) }
    }

    /// Delivers or fails the replies of a batch, once its `WAIT` and any look behind that are
    /// answered.
    pub(super) fn end_batch(&mut self, look: Option<LookReply>) -> Result<(), NodeError> {
        let Unacknowledged { replies, wait } =
            mem::take(&mut self.session.replication.unacknowledged);
        // A `WAIT` behind no write succeeds without any replica, and says nothing about them.
        if replies.is_empty() {
            return Ok(());
        }
        let Some(wait) = wait else { return Ok(()) };
        let Judgement { error, is_in_doubt, must_others_leave } =
            self.link.primary.judge(self.now, wait, look);
        if must_others_leave {
            let instance = self.session.greeting.server_info().id().cloned();
            self.link.emit(LinkEvent::OthersMustLeave(instance));
        }
        let Some(error) = error else {
            replies.into_iter().for_each(|(request, reply)| self.deliver(request, reply));
            return Ok(());
        };
        let requests = replies.into_iter().map(|(mut request, _)| {
            // Mark a run's record as possibly written, since the primary has it although the
            // replicas may not. A renewal needs no such mark: a longer TTL on the primary is
            // harmless.
            request.route.may_have_run |= matches!(request.op, Op::WriteRecord(_));
            request
        });
        self.fail_all(requests, error)?;
        // Open connections stay with a former primary, while its address may lead to the new one.
        if is_in_doubt && self.link.primary.is_at_single_address() {
            self.session.course = Course::InDoubt;
            return Err(self.link.server.error(NodeErrorKind::Disconnected));
        }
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
        let unacknowledged = mem::take(&mut self.session.replication.unacknowledged).replies;
        let before_role = mem::take(&mut self.session.replication.before_role);
        for (request, _) in unacknowledged.into_iter().chain(before_role) {
            self.link.fail(request, error.clone());
        }
    }
}

/// Whether an op succeeds only once replicas have acknowledged it, if its primary has any to wait
/// for.
pub(in crate::node::redis) const fn needs_acknowledgement(op: &Op) -> bool {
    matches!(op, Op::Renew(_) | Op::WriteRecord(_) | Op::TouchReceipt(_))
}

/// The replies of one batch, until replicas have acknowledged it.
#[derive(Debug, Default)]
struct Unacknowledged {
    replies: Vec<(Request, Reply)>,
    wait: Option<OpenWait>,
}

impl Unacknowledged {
    /// Whether the answer to a `WAIT` is still to come.
    fn is_waiting(&self) -> bool {
        self.wait.is_some()
    }

    /// Holds back a reply that reports a write until `WAIT` is answered. Returns any other reply,
    /// since a lost lease needs no confirmation.
    fn keep(&mut self, request: Request, reply: Reply) -> Option<(Request, Reply)> {
        let has_written = match &reply {
            Reply::Renewed(answers) => answers.contains(&RenewalAnswer::Renewed),
            Reply::Touched { has_receipt } => *has_receipt,
            reply => *reply == Reply::Recorded(Recorded::Written),
        };
        if self.is_waiting() && has_written {
            self.replies.push((request, reply));
            return None;
        }
        Some((request, reply))
    }
}

/// The shortest timeout of `WAIT`. A timeout of zero would wait forever.
const MIN_LIMIT: Duration = Duration::from_millis(10);

/// The longest timeout of `WAIT`, which also delays the next batch.
const MAX_LIMIT: Duration = Duration::from_secs(1);
const _: () = assert!(0 < MIN_LIMIT.as_millis() && MIN_LIMIT.as_millis() <= MAX_LIMIT.as_millis());
