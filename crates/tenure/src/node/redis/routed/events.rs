//! Handles the events of the links: delivers answers, and follows redirections.

use std::{rc::Rc, time::Duration};

use tenure_core::{Reply, topology::Redirection};

use super::{
    RedisNode,
    links::LinkTarget,
    redirect::{self, Detour},
};
use crate::{
    clock,
    error::{NodeError, NodeErrorKind, Remedy},
    node::redis::{
        handle::LinkHandle,
        link::{Link, LinkEvent, needs_acknowledgement},
        request::{LinkId, Request},
    },
    runtime::task,
};

impl RedisNode {
    pub(super) fn handle_event(self: &Rc<Self>, link: &Rc<LinkHandle>, event: LinkEvent) {
        match event {
            // The lock has moved to another server since this request was routed. A replaced
            // primary may go on granting and renewing, so discard its answer, and resend the
            // request to the new owner. Do the same if the look ahead of the request has shown a
            // replica, which must now confirm it.
            LinkEvent::Answered(mut request, _)
                if request.needs_owner() && !self.is_owner(link, &request)
                    || lacks_wait(link, &request) =>
            {
                request.route.may_have_run = true;
                self.dispatch(request);
            }
            LinkEvent::Answered(request, reply) => {
                if let Some((waiter, waiter_info)) = request.waiter_info()
                    && matches!(reply, Reply::Queued { .. })
                {
                    waiter.record_queued(waiter_info);
                }
                request.answer(Ok(reply));
            }
            LinkEvent::Failed(request, error) => {
                if !error.may_be_applied() {
                    forget_place(&request);
                }
                request.answer(Err(error));
            }
            LinkEvent::Redirected(request, to, error) => self.redirect(request, to, error),
            LinkEvent::TopologyInDoubt => self.refresh_topology(),
            LinkEvent::Reconnected => {
                // Close the connections for guarded calls, since the address may lead to another
                // server by now.
                self.links.abort_data_beside(link.id);
                if !link.read(Link::is_acknowledged) {
                    self.report_reconnection(link.id);
                }
            }
            LinkEvent::InstanceMet(instance) => self.follow(link, instance),
            LinkEvent::OthersMustLeave(instance) => self.leave(link, instance.as_ref()),
            LinkEvent::ClusterFound => {
                self.context.learn_cluster();
                // Read the slot map now, so that the other nodes are known if this one fails.
                if !self.is_following.get() {
                    self.refresh_topology();
                }
            }
            LinkEvent::ShardsFound => self.context.sharding.discover(),
            LinkEvent::Notice(notice) => link.deliver(notice),
        }
    }

    /// Tells the engine that this link's locks may have moved: the server may have restarted, or be
    /// another one.
    fn report_reconnection(&self, link: LinkId) {
        let Some(on_move) = self.on_move.get() else { return };
        on_move(&|key| self.link_for(Some(key)).is_some_and(|owner| owner.id == link));
    }

    /// Whether this link's server is still responsible for the request's lock, as far as the node
    /// knows.
    fn is_owner(&self, link: &LinkHandle, request: &Request) -> bool {
        let is_at_server = |owner: Rc<LinkHandle>| Rc::ptr_eq(&owner.primary, &link.primary);
        request.route.table_version == self.table.version()
            || self.link_for(request.op.first_key()).is_some_and(is_at_server)
    }

    /// Reroutes a request that a cluster node has refused with `error`.
    fn redirect(
        self: &Rc<Self>,
        mut request: Request,
        redirection: Redirection,
        mut error: NodeError,
    ) {
        if self.context.is_vote {
            return request.answer(Err(error));
        }
        self.context.learn_cluster();
        if redirection != Redirection::Interrupted {
            forget_place(&request);
        }
        if let Redirection::Moved(slot, owner) = &redirection {
            self.table.correct(*slot, owner.clone(), error.node().into());
        }
        // The slot has moved, even if the reply does not say where. Make the error retryable, and
        // refresh the slot map.
        if error.kind() == NodeErrorKind::WrongNode {
            error = error.remedied_by(Remedy::Wait);
            self.refresh_topology();
        }
        // Drop a request whose caller has gone: its undo may be under way, and the request must not
        // run after that.
        if request.is_pointless() {
            return;
        }
        match redirect::detour(&mut request, redirection, error) {
            Detour::Owner => self.dispatch(request),
            Detour::OwnerAfter(pause) => self.dispatch_later(request, pause),
            Detour::Target(target) => {
                request.route.is_asking = true;
                let target = LinkTarget::of(&target, &self.address);
                self.link_at(target, needs_acknowledgement(&request.op)).send(request);
            }
            Detour::Fail(error) => request.answer(Err(error)),
        }
    }

    /// Sends a request to the owner of its slot again, after a pause.
    fn dispatch_later(self: &Rc<Self>, request: Request, pause: Duration) {
        let node = Rc::clone(self);
        let paused = self.held_back.begin_pause();
        task::spawn(async move {
            node.context.timers.sleep_until(clock::now() + pause).await;
            drop(paused);
            node.dispatch(request);
        });
    }
}

/// Whether replicas must confirm a request that this link has sent without a `WAIT`.
fn lacks_wait(link: &LinkHandle, request: &Request) -> bool {
    needs_acknowledgement(&request.op)
        && link.primary.must_confirm()
        && !link.read(Link::is_acknowledged)
}

/// Tells the waiter of a refused request that its entry has not reached the queue.
fn forget_place(request: &Request) {
    if let Some((waiter, _)) = request.waiter_info()
        && !request.route.may_have_run
    {
        waiter.record_refused();
    }
}
