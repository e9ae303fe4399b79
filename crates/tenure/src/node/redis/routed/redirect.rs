//! What becomes of a request that a cluster node has refused.
//!
//! While a slot is migrated key by key, a script runs only on a server that has all its declared
//! keys. A renewal can run with only the lock's key, which is always on one server, so leases
//! survive.
//!
//! All other ops wait for the end of the migration. If an acquisition declared fewer keys, the
//! target could grant a lock that is still held on the source. The renewal of a share waits because
//! it needs two keys. The touch of a commit's receipt is not sent to the target either: the
//! commit's data may still be on the source, which could lose it in a failover.

use std::time::Duration;

use tenure_core::{
    Op,
    topology::{HostPort, Redirection},
};

use crate::{clock, error::NodeError, node::redis::request::Request};

/// Where a request goes next.
#[derive(Debug)]
pub(super) enum Detour {
    /// To the owner of its slot.
    Owner,
    OwnerAfter(Duration),
    /// To the target of the migration. Only this request goes there.
    Target(HostPort),
    /// Back to its caller.
    Fail(NodeError),
}

/// Decides where a redirected request goes next, and prepares the request for that. `error` is the
/// cluster node's refusal.
pub(super) fn detour(request: &mut Request, redirection: Redirection, error: NodeError) -> Detour {
    if request.has_several_locks() {
        // Fail the batch, so that its sender asks for each lock separately.
        return Detour::Fail(error.of_batch());
    }
    if redirection == Redirection::Interrupted {
        request.route.may_have_run = true;
    } else if !request.route.may_have_run {
        request.mark_unsent();
    }
    let mut declared_fence_key = false;
    let mut is_renewal = false;
    if !request.op.is_of_share()
        && let Op::Renew(leases) = &mut request.op
        && !matches!(redirection, Redirection::Moved(..))
    {
        is_renewal = true;
        for lease in leases {
            declared_fence_key |= lease.retention.take().is_some();
        }
    }
    let at_once = match redirection {
        Redirection::Moved(..) => Detour::Owner,
        Redirection::Ask(target) if is_renewal => Detour::Target(target),
        Redirection::TryAgain if declared_fence_key => Detour::Owner,
        _ => return after_pause(request, error),
    };
    request.route.hops += 1;
    if request.route.hops > MAX_HOPS {
        return Detour::Fail(error);
    }
    at_once
}

fn after_pause(request: &mut Request, error: NodeError) -> Detour {
    let pause = MIN_PAUSE.saturating_mul(1 << request.route.pauses.min(8)).min(MAX_PAUSE);
    request.route.pauses = request.route.pauses.saturating_add(1);
    request.route.hops = 0;
    // Fail early, so that the caller gets the reason and not a timeout.
    if clock::now() + 2 * pause >= request.deadline {
        return Detour::Fail(error);
    }
    Detour::OwnerAfter(pause)
}

/// The most redirections in a row that a request follows. More mean that the nodes do not agree
/// yet.
const MAX_HOPS: u8 = 5;

/// The first pause of a request whose slot is migrating. Most slots are migrated within
/// milliseconds.
const MIN_PAUSE: Duration = Duration::from_millis(5);
const MAX_PAUSE: Duration = Duration::from_millis(250);
