//! Requests to a node, each with the type of its answer.
//!
//! Nodes take any [`Op`] and return any [`Reply`]. Only this file pairs them, so no caller has to
//! handle a reply that its request cannot get.

use std::{
    marker::PhantomData,
    pin::Pin,
    rc::Rc,
    task::{self, Context, ready},
    time::Duration,
};

pub(crate) use tenure_core::{
    Confirm, ForceRelease, Inspect, ReadRecord, Released, StoredRecord, TouchReceipt, WriteRecord,
};
use tenure_core::{
    Confirmation, CoolDown, FenceFault, FencingToken, Held, Inspection, LockKey, Op, Policy,
    PollAnswer, RecordName, Recorded, RenewRequest, RenewalAnswer, Reply, Ticket, Timeouts,
    Timestamp, Token, Ttl,
};

use crate::{
    clock,
    error::{NodeError, NodeErrorKind},
    node::{Node, PendingCleanup, PendingReply},
};

/// A request that knows the type of its answer.
pub(super) trait Request: 'static {
    type Answer;

    /// Whether the request goes by [`Node::call_restoring`].
    const RESTORES: bool = false;

    fn into_op(self) -> Op;

    /// Extracts the answer from a reply. Returns `None` if this request cannot get such a reply.
    fn read(reply: Reply) -> Option<Self::Answer>;
}

/// Where requests go: to a node directly, or to one whose answers must be checked first.
pub(super) trait Recipient {
    fn node(&self) -> &Rc<dyn Node>;

    /// Queues an op, as [`Node::call`] does.
    fn send(&self, op: Op, limit: Duration) -> PendingReply;

    /// Queues a request. The future resolves with its answer.
    fn ask<R: Request>(&self, request: R, limit: Duration) -> PendingAnswer<R> {
        PendingAnswer::of(self.node(), request, |op| self.send(op, limit))
    }
}

impl Recipient for Rc<dyn Node> {
    fn node(&self) -> &Rc<dyn Node> {
        self
    }

    fn send(&self, op: Op, limit: Duration) -> PendingReply {
        self.call(op, limit)
    }
}

/// The answer to a request that is queued.
pub(super) struct PendingAnswer<R> {
    reply: PendingReply,
    reader: ReplyReader<R>,
}

impl<R: Request> PendingAnswer<R> {
    /// Queues `request` at `node` by calling `send`, and returns the pending answer.
    pub(super) fn of(
        node: &Rc<dyn Node>,
        request: R,
        send: impl FnOnce(Op) -> PendingReply,
    ) -> Self {
        let (op, reader) = ReplyReader::of(node, request);
        Self { reply: send(op), reader }
    }
}

impl<R: Request> Future for PendingAnswer<R> {
    type Output = Result<R::Answer, NodeError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> task::Poll<Self::Output> {
        let reply = ready!(self.reply.as_mut().poll(cx));
        task::Poll::Ready(reply.and_then(|reply| self.reader.read(reply)))
    }
}

/// Turns a node's reply to one request into its answer, or into an error of that node.
pub(super) struct ReplyReader<R> {
    node: Rc<dyn Node>,
    key: Option<LockKey>,
    request: PhantomData<fn(R)>,
}

impl<R: Request> ReplyReader<R> {
    /// The op of a request, and the reader for its reply.
    pub(super) fn of(node: &Rc<dyn Node>, request: R) -> (Op, Self) {
        let op = request.into_op();
        let key = op.first_key().cloned();
        (op, Self { node: Rc::clone(node), key, request: PhantomData })
    }

    pub(super) fn read(&self, reply: Reply) -> Result<R::Answer, NodeError> {
        let fault = if let Reply::Faulty(fault) = reply { Some(fault) } else { None };
        R::read(reply).ok_or_else(|| match (fault, &self.key) {
            (Some(fault), Some(key)) => NodeError::of_fault(self.node.name(), fault, key),
            _ => NodeError::new(self.node.name(), NodeErrorKind::Protocol).maybe_applied(),
        })
    }
}

/// An [`Op::Acquire`], [`Op::Steal`] or [`Op::Resume`].
#[derive(Clone, Debug)]
pub(super) struct Acquire(pub(super) Op);

/// A node's answer to [`Acquire`].
#[derive(Clone, Debug)]
pub(super) enum AcquireAnswer {
    /// The lock was granted. `slots` is empty unless the lock token is that of a share.
    Granted {
        fencing_token: FencingToken,
        slots: Vec<u32>,
    },
    Held(Held),
    /// The lock is held, and the caller is in the queue.
    Queued {
        held: Held,
        ticket: Ticket,
        position: u64,
        last_fencing_token: Option<FencingToken>,
        /// The mean of the random head start that waiters get in the queue, if the lock is
        /// overloaded.
        spread: Option<Duration>,
    },
    /// The node has removed many dead waiters, and has more. The caller must ask again.
    More,
    /// Nobody holds the lock, so there is nothing to resume.
    Free,
}

impl Request for Acquire {
    type Answer = AcquireAnswer;

    fn into_op(self) -> Op {
        self.0
    }

    fn read(reply: Reply) -> Option<AcquireAnswer> {
        Some(match reply {
            Reply::Granted(fencing_token) => {
                AcquireAnswer::Granted { fencing_token, slots: Vec::new() }
            }
            Reply::Shared { fencing_token, slots } => {
                AcquireAnswer::Granted { fencing_token, slots }
            }
            Reply::Held(held) => AcquireAnswer::Held(held),
            Reply::Queued { held, ticket, position, last_fencing_token, spread } => {
                AcquireAnswer::Queued { held, ticket, position, last_fencing_token, spread }
            }
            Reply::More => AcquireAnswer::More,
            Reply::Free => AcquireAnswer::Free,
            _ => return None,
        })
    }
}

/// The error of a node that has answered only [`AcquireAnswer::More`] until the time was over.
pub(super) fn still_cleaning(node: &dyn Node) -> NodeError {
    let error = NodeError::new(node.name(), NodeErrorKind::TimedOut).maybe_applied();
    error.with_source("it is still removing old entries from the lock's queue")
}

/// Like [`Acquire`], but sent to one node of a quorum.
#[derive(Clone, Debug)]
pub(super) struct Vote(pub(super) Op);

/// A node's answer to [`Vote`].
#[derive(Clone, Debug)]
pub(super) struct Ballot {
    pub(super) answer: Result<AcquireAnswer, FenceFault>,
    /// The node's last fencing token and clock. Present only if the request proposed a fencing
    /// token.
    pub(super) counter: Option<Counter>,
}

/// The last fencing token of a node, and its wall clock at that moment.
#[derive(Clone, Copy, Debug)]
pub(super) struct Counter {
    pub(super) last: Option<FencingToken>,
    pub(super) wall_us: u64,
}

impl Request for Vote {
    type Answer = Ballot;

    fn into_op(self) -> Op {
        self.0
    }

    fn read(reply: Reply) -> Option<Ballot> {
        let (reply, counter) = match reply {
            Reply::Voted { reply, last_fencing_token, wall_us } => {
                (*reply, Some(Counter { last: last_fencing_token, wall_us }))
            }
            reply => (reply, None),
        };
        let answer = match reply {
            Reply::Faulty(fault) => Err(fault),
            reply => Ok(Acquire::read(reply)?),
        };
        Some(Ballot { answer, counter })
    }
}

/// Like [`Vote`], but it only gives a node the missing key of a valid lease.
#[derive(Clone, Debug)]
pub(super) struct Restore(pub(super) Op);

impl Request for Restore {
    type Answer = Ballot;

    const RESTORES: bool = true;

    fn into_op(self) -> Op {
        self.0
    }

    fn read(reply: Reply) -> Option<Ballot> {
        Vote::read(reply)
    }
}

impl Request for Confirm {
    type Answer = Confirmation;

    fn into_op(self) -> Op {
        Op::Confirm(self)
    }

    fn read(reply: Reply) -> Option<Confirmation> {
        let Reply::Confirmed { answer, .. } = reply else { return None };
        Some(answer)
    }
}

/// A request to renew several leases. See [`Op::Renew`].
pub(super) struct Renew(pub(super) Vec<RenewRequest>);

impl Request for Renew {
    type Answer = Vec<RenewalAnswer>;

    fn into_op(self) -> Op {
        Op::Renew(self.0)
    }

    fn read(reply: Reply) -> Option<Self::Answer> {
        let Reply::Renewed(answers) = reply else { return None };
        Some(answers)
    }
}

/// [`Renew`] for a single lease.
pub(super) struct RenewOne(pub(super) RenewRequest);

impl Request for RenewOne {
    type Answer = RenewalAnswer;

    fn into_op(self) -> Op {
        Op::Renew(vec![self.0])
    }

    fn read(reply: Reply) -> Option<RenewalAnswer> {
        Renew::read(reply)?.pop()
    }
}

/// An [`Op::Release`] that can be repeated. If the lease has a minimum hold, each request carries
/// the part of it that then remains (the cool-down).
#[derive(Clone, Debug)]
pub(crate) struct Release {
    pub(super) key: LockKey,
    pub(super) token: Token,
    pub(super) policy: Policy,
    pub(super) cleanup: PendingCleanup,
    /// The rest of a minimum hold: a placeholder token that holds the lock after the release, and
    /// the time until which it does.
    pub(super) cool_down: Option<(Token, Timestamp)>,
    /// If set, the node raises its last fencing token to this value, and also notifies all waiters.
    pub(super) fencing_token: Option<FencingToken>,
    pub(super) timeouts: Option<Timeouts>,
}

impl Release {
    /// Creates the release of a lock token that is in no queue, and has no request in flight.
    pub(crate) fn new(key: LockKey, token: Token, policy: Policy) -> Self {
        let cleanup = PendingCleanup::default();
        Self { key, token, policy, cleanup, cool_down: None, fencing_token: None, timeouts: None }
    }

    /// Creates the undo of a forced release: a tombstone that makes a node refuse that request.
    /// Otherwise a forced release that arrives late would delete the next holder's key.
    pub(super) fn undoing(force: &ForceRelease) -> Self {
        Self::new(force.key.clone(), force.token.clone(), force.policy).with_tombstone()
    }

    /// Also makes the node refuse requests of the token that arrive later.
    pub(crate) fn with_tombstone(mut self) -> Self {
        self.cleanup.ambiguous = true;
        self
    }
}

impl Request for Release {
    type Answer = Released;

    fn into_op(self) -> Op {
        let Self { key, token, policy, cleanup, cool_down, fencing_token, timeouts } = self;
        let PendingCleanup { entries, ambiguous: leave_tombstone } = cleanup;
        let cool_down = cool_down.and_then(|(token, until)| {
            let ms = until.since(clock::now()).as_nanos().div_ceil(1_000_000);
            let ms = u64::try_from(ms).unwrap_or(u64::MAX);
            (ms > 0).then_some(CoolDown { token, ms })
        });
        Op::Release {
            key,
            token,
            policy,
            entries,
            leave_tombstone,
            cool_down,
            fencing_token,
            timeouts,
        }
    }

    fn read(reply: Reply) -> Option<Released> {
        let Reply::Released(released) = reply else { return None };
        Some(released)
    }
}

impl Request for ForceRelease {
    type Answer = Released;

    fn into_op(self) -> Op {
        Op::ForceRelease(self)
    }

    fn read(reply: Reply) -> Option<Released> {
        Release::read(reply)
    }
}

impl Request for Inspect {
    type Answer = Inspection;

    fn into_op(self) -> Op {
        Op::Inspect(self)
    }

    fn read(reply: Reply) -> Option<Inspection> {
        let Reply::Inspected(inspection) = reply else { return None };
        Some(inspection)
    }
}

/// A request to poll for several queued waiters. See [`Op::Poll`].
pub(super) struct Poll(pub(super) Vec<tenure_core::Poll>);

impl Request for Poll {
    type Answer = Vec<PollAnswer>;

    fn into_op(self) -> Op {
        Op::Poll(self.0)
    }

    fn read(reply: Reply) -> Option<Self::Answer> {
        let Reply::Polled(answers) = reply else { return None };
        Some(answers)
    }
}

impl Request for ReadRecord {
    type Answer = StoredRecord;

    fn into_op(self) -> Op {
        Op::ReadRecord(self)
    }

    fn read(reply: Reply) -> Option<StoredRecord> {
        let Reply::Record(stored) = reply else { return None };
        Some(stored)
    }
}

impl Request for WriteRecord {
    type Answer = Recorded;

    fn into_op(self) -> Op {
        Op::WriteRecord(self)
    }

    fn read(reply: Reply) -> Option<Recorded> {
        let Reply::Recorded(recorded) = reply else { return None };
        Some(recorded)
    }
}

impl Request for TouchReceipt {
    /// Whether the node has the receipt.
    type Answer = bool;

    fn into_op(self) -> Op {
        Op::TouchReceipt(self)
    }

    fn read(reply: Reply) -> Option<bool> {
        let Reply::Touched { has_receipt } = reply else { return None };
        Some(has_receipt)
    }
}

/// A request whose caller only wants to know whether, or when, the node carries it out.
pub(super) struct Probe(Op);

impl Probe {
    pub(super) const CLOCK: Self = Self(Op::Clock);

    /// Creates a request that changes nothing, and reaches this lock's server. Usually it reads the
    /// clock. In a cluster, that request goes to the marker's shard, so this reads a job's record
    /// under the lock's key instead.
    pub(super) fn toward(key: &LockKey, node: &dyn Node) -> Self {
        match node.sharding() {
            Some(sharding) if sharding.is_known() => {
                Self(Op::ReadRecord(ReadRecord { key: key.clone(), name: RecordName::last() }))
            }
            _ => Self::CLOCK,
        }
    }

    /// Creates a trial acquisition of the lock that `release` will give back.
    pub(super) fn trial(release: &Release, ttl: Ttl, proposal: Option<FencingToken>) -> Self {
        let Release { key, token, policy, .. } = release.clone();
        Self(Op::Acquire { key, token, policy, ttl, proposal, waiter_info: None })
    }
}

impl Request for Probe {
    type Answer = ();

    fn into_op(self) -> Op {
        self.0
    }

    fn read(_: Reply) -> Option<()> {
        Some(())
    }
}
