//! A node that fails on request, for [`crate::testing`].

use std::{cell::Cell, rc::Rc, sync::Arc, time::Duration};

use tenure_core::{LockKey, Op, topology::HostPort};

use super::{
    Backend, DataAttempt, Link, Node, OnMove, OpenedNode, Pending, PendingData, PendingLayout,
    PendingPlainConnections, PendingReply, QueueWaiter, RetryContext, Rows, Sharding,
};
use crate::{
    address::ServerAddress,
    clock::{self, Timers},
    error::{NodeError, NodeErrorKind},
};

/// A simulated failure, which affects all requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// Requests are lost, so there is no answer.
    Stalled,
    /// Requests are refused with an error of this kind.
    Refused(NodeErrorKind),
}

thread_local! {
    /// The fault of this thread's engine.
    static FAULT: Cell<Option<Fault>> = const { Cell::new(None) };
}

/// Lets all nodes of this thread's engine fail from now on, or work again.
pub(crate) fn set_fault(fault: Option<Fault>) {
    FAULT.set(fault);
}

/// Passes requests on to another node, unless there is a fault.
#[derive(Debug)]
pub(super) struct FaultyNode {
    node: Rc<dyn Node>,
    backend: Rc<dyn Backend>,
    timers: Rc<Timers>,
}

impl FaultyNode {
    pub(super) fn before(opened: OpenedNode, timers: &Rc<Timers>) -> OpenedNode {
        let OpenedNode { node, backend } = opened;
        OpenedNode::of(Rc::new(Self { node, backend, timers: Rc::clone(timers) }))
    }

    /// Returns the failing answer to a request, if a fault is set.
    fn failure<T>(&self, limit: Duration) -> Option<Pending<T>> {
        let fault = FAULT.get()?;
        let name = Arc::clone(self.node.name());
        let timers = Rc::clone(&self.timers);
        let end = clock::now() + limit;
        Some(Box::pin(async move {
            let kind = match fault {
                Fault::Refused(kind) => kind,
                Fault::Stalled => {
                    timers.sleep_until(end).await;
                    NodeErrorKind::TimedOut
                }
            };
            let error = NodeError::new(&name, kind).with_source("as `tenure::testing` demands");
            Err(if fault == Fault::Stalled { error.maybe_applied() } else { error })
        }))
    }
}

impl Node for FaultyNode {
    fn call(&self, op: Op, limit: Duration) -> PendingReply {
        self.failure(limit).unwrap_or_else(|| self.node.call(op, limit))
    }

    fn call_restoring(&self, op: Op, limit: Duration) -> PendingReply {
        self.failure(limit).unwrap_or_else(|| self.node.call_restoring(op, limit))
    }

    fn call_waiting(
        &self,
        op: Op,
        waiter: &Rc<QueueWaiter>,
        context: RetryContext,
        limit: Duration,
    ) -> PendingReply {
        let failure = self.failure(limit);
        failure.unwrap_or_else(|| self.node.call_waiting(op, waiter, context, limit))
    }

    fn send_data(self: Rc<Self>, attempt: DataAttempt) -> PendingData {
        let failure = self.failure(attempt.deadline.since(clock::now()));
        failure.unwrap_or_else(|| Rc::clone(&self.node).send_data(attempt))
    }

    fn name(&self) -> &Arc<str> {
        self.node.name()
    }

    fn is_server(&self) -> bool {
        self.node.is_server()
    }

    fn is_store(&self) -> bool {
        self.node.is_store()
    }

    fn link(self: Rc<Self>, key: Option<&LockKey>) -> Rc<dyn Link> {
        Rc::clone(&self.node).link(key)
    }

    fn is_at_call_limit(&self, key: &LockKey) -> bool {
        self.node.is_at_call_limit(key)
    }

    fn owner_of(&self, key: &LockKey) -> Option<super::Owner> {
        self.node.owner_of(key)
    }

    fn sharding(&self) -> Option<&Sharding> {
        self.node.sharding()
    }

    fn on_replica(&self, callback: super::OnReplica) {
        self.node.on_replica(callback);
    }

    fn record_grant(&self) {
        self.node.record_grant();
    }

    fn in_use(&self) -> super::InUse {
        self.node.in_use()
    }

    fn moves(&self) -> u64 {
        self.node.moves()
    }

    fn on_move(&self, callback: OnMove) {
        self.node.on_move(callback);
    }

    fn is_drained(&self) -> bool {
        self.node.is_drained()
    }

    fn refusal(&self, error_text: &str) -> NodeError {
        self.node.refusal(error_text)
    }
}

impl Backend for FaultyNode {
    fn address(&self) -> Option<&Arc<ServerAddress>> {
        self.backend.address()
    }

    fn primaries(self: Rc<Self>) -> PendingPlainConnections {
        match self.failure::<()>(Duration::ZERO) {
            Some(failure) => {
                Box::pin(async move { failure.await.err().into_iter().map(Err).collect() })
            }
            None => Rc::clone(&self.backend).primaries(),
        }
    }

    fn sentinels(self: Rc<Self>) -> PendingPlainConnections {
        Rc::clone(&self.backend).sentinels()
    }

    fn replicas_at(self: Rc<Self>, replicas: Vec<HostPort>) -> PendingPlainConnections {
        Rc::clone(&self.backend).replicas_at(replicas)
    }

    fn sentinels_at(self: Rc<Self>, sentinels: Vec<HostPort>) -> PendingPlainConnections {
        Rc::clone(&self.backend).sentinels_at(sentinels)
    }

    fn layout(self: Rc<Self>) -> PendingLayout {
        Rc::clone(&self.backend).layout()
    }

    fn rows(self: Rc<Self>) -> Option<Rc<dyn Rows>> {
        if FAULT.get().is_some() { None } else { Rc::clone(&self.backend).rows() }
    }
}
