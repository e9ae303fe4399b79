//! Runs one call from its arrival to its reply.

use std::{rc::Rc, sync::Arc};

use tenure_core::Timestamp;

use super::{
    acquisition::{Acquiring, discard},
    attempts::until_settled,
    caller::Caller,
};
use crate::{
    clock,
    engine::{
        command::{AcquireReply, Acquired},
        count::Counted,
        inbox::Permit,
        lease::Leased,
        request::AcquireRequest,
    },
};

/// Starts an acquisition for a caller.
pub(in crate::engine) fn begin<P: Acquiring>(
    protocol: &Rc<P>,
    mut request: Box<AcquireRequest>,
    reply: AcquireReply,
    permit: Permit,
) {
    request.policy = protocol.adapt(request.policy);
    let acquiring = protocol.context().acquiring.begin();
    let call = acquire(Rc::clone(protocol), request, reply, permit, acquiring);
    protocol.context().calls.spawn(call);
}

/// Acquires for a caller. Undoes everything if the caller stops waiting.
pub(in crate::engine) async fn acquire<P: Acquiring>(
    protocol: Rc<P>,
    mut request: Box<AcquireRequest>,
    mut reply: AcquireReply,
    permit: Permit,
    _acquiring: Counted,
) {
    drop(permit);
    if reply.is_closed() {
        return;
    }
    let caller = Caller::arrive(&*protocol, &mut request);
    // Check for cancellation first. When many callers give up together, each one that leaves admits
    // the next. That next caller is cancelled too, and must not send an attempt.
    let result = tokio::select! {
        biased;
        () = caller.cancelled(&mut reply) => return,
        () = protocol.context().closing.notified() => return,
        result = until_settled(&protocol, &caller) => result,
    };
    if let Ok(Acquired::Yes(holding)) = &result {
        caller.handle_grant(holding);
        if caller.request.must_be_collected {
            let lease = (holding.id(), Arc::clone(holding.cell()));
            protocol.context().calls.spawn(take_back_uncollected(Rc::clone(&protocol), lease));
        }
    }
    if let Err(unwanted) = reply.send(result) {
        discard(&protocol, unwanted);
    }
}

/// Releases a grant that is still uncollected at its deadline, or at the end of its lease.
async fn take_back_uncollected<P: Acquiring>(protocol: Rc<P>, (id, cell): Leased) {
    while let Some(deadline) = cell.collection().deadline() {
        let loss = protocol.context().timers.timeout_at(deadline, cell.lost()).await;
        let time = if loss.is_some() { Timestamp::MAX } else { clock::now() };
        if cell.collection().forfeit_at(time) {
            protocol.give_back(id);
        }
    }
}
