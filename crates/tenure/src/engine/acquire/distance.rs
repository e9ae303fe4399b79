//! Declines a grant whose renewals would not arrive in time.

use std::{pin::Pin, rc::Rc, time::Duration};

use tenure_core::{NodeId, Timestamp};

use crate::{
    clock,
    engine::{
        limits,
        request::{AcquireRequest, How},
        voters::Nodes,
    },
    error::{NodeError, NodeErrorKind},
};

/// Measures the distance to the nodes if the renewals of a lease that was asked for at `sent` might
/// not arrive in time. The future returns an error if they would not, or if the lease has expired
/// meanwhile. `None` if nothing needs measuring; a resumed lease has been renewed before. Boxed,
/// since it is rare.
pub(super) fn too_far<'a>(
    nodes: &'a Rc<Nodes>,
    request: &'a AcquireRequest,
    sent: Timestamp,
) -> Option<Pin<Box<impl Future<Output = Option<NodeError>> + use<'a>>>> {
    let AcquireRequest { key, settings, how, .. } = request;
    let ttl = settings.ttl;
    let is_kept = settings.renewed && !matches!(how, How::Resume(_));
    if !is_kept || limits::can_be_renewed(ttl, limits::round_trip(nodes, key)) {
        return None;
    }
    let expiry = sent + ttl.validity();
    Some(Box::pin(async move {
        let mut least = Duration::MAX;
        // A single slow answer does not prove a long distance.
        for _ in 0..MEASUREMENTS {
            least = least.min(nodes.measure(key, ttl.get()).await);
            if limits::can_be_renewed(ttl, least) {
                // This process may have been stopped in the meantime.
                let late = || nodes.error(NodeId(0), NodeErrorKind::TimedOut);
                return (clock::now() >= expiry).then(late);
            }
        }
        Some(limits::too_far(nodes, ttl, least))
    }))
}

/// A server that stalls, or a busy host, can make one or two measurements slow.
const MEASUREMENTS: u32 = 3;
