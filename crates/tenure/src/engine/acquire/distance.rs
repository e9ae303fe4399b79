//! Declines a grant whose renewals would not arrive in time.

use std::time::Duration;

use tenure_core::Timestamp;

use super::acquisition::Acquiring;
use crate::{
    clock,
    engine::{limits, request::AcquireRequest},
    error::{NodeError, NodeErrorKind},
};

/// Whether the known round trip is too long to renew this request's lease in time. Always false for
/// a resumed lease, since it has been renewed before.
pub(super) fn may_be_too_far(protocol: &impl Acquiring, request: &AcquireRequest) -> bool {
    request.settings.renewed
        && !request.is_resumption()
        && !limits::can_be_renewed(request.settings.ttl, protocol.round_trip(&request.key))
}

/// Measures the distance to the nodes, for a lease that was asked for at `sent`. Returns an error
/// if its renewals would not arrive in time, or if it has expired meanwhile.
pub(super) async fn measure(
    protocol: &impl Acquiring,
    request: &AcquireRequest,
    sent: Timestamp,
) -> Result<(), NodeError> {
    let ttl = request.settings.ttl;
    let mut shortest = Duration::MAX;
    // Measure several times and use the shortest, since a single slow answer may be an outlier.
    for _ in 0..MEASUREMENTS {
        let began = clock::now();
        protocol.probe(&request.key, ttl.get()).await;
        shortest = shortest.min(clock::now().since(began));
        if limits::can_be_renewed(ttl, shortest) {
            // The nodes are near enough, but the grant may have expired during the measurement, for
            // example if this process was frozen.
            if clock::now() >= sent + ttl.validity() {
                return Err(NodeError::new(protocol.name(), NodeErrorKind::TimedOut));
            }
            return Ok(());
        }
    }
    Err(limits::too_far(protocol.name(), ttl, shortest))
}

/// How many round trips to measure at most. A stalled server or a busy host can make one or two
/// slow.
const MEASUREMENTS: u32 = 3;
