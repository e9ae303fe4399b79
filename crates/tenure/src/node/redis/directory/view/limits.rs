//! The times and counts that apply to both clusters and sentinels.

use std::time::Duration;

use crate::node::MAX_LIMIT;

/// The time between two topology requests of an idle client.
pub(super) const IDLE_INTERVAL: Duration = Duration::from_secs(10);

/// A client without a lease or a waiter is idle once its last request is this old.
pub(super) const IDLE_AFTER: Duration = Duration::from_secs(1);

/// How long after its last request an idle client still refreshes the topology when it hears of a
/// failover. The new primary may lack the client's last releases, so the engine keeps them for this
/// long, and resends them after a failover.
pub(super) const AFTERMATH: Duration = Duration::from_secs(60);

/// The least time between two topology refreshes, however many requests fail.
pub(super) const MIN_INTERVAL: Duration = Duration::from_millis(100);

/// How long a topology refresh waits for an answer before it also tries another server or
/// connection. A healthy server nearby answers within this time.
pub(super) const HEAD_START: Duration = Duration::from_millis(100);

/// How long a topology refresh waits for the remaining servers once enough agree, since one of them
/// may have newer information.
pub(super) const GRACE: Duration = Duration::from_millis(50);

/// How long a topology refresh waits after its first answer for other servers to confirm it. This
/// is less than the time limit of the first request to a server, which is at least 500 ms.
pub(super) const ROUND_TIMEOUT: Duration = Duration::from_millis(400);

/// The longest time that requests wait for a topology refresh while no cluster node or sentinel
/// answers. It is half of a request's usual time limit.
pub(super) const MAX_HOLD: Duration = Duration::from_secs(1);
const _: () = assert!(2 * MAX_HOLD.as_millis() <= MAX_LIMIT.as_millis());

/// A discovered server is forgotten once no cluster node or sentinel has named it for this long.
pub(super) const FORGET_AFTER: Duration = Duration::from_secs(600);

/// How many cluster nodes a topology refresh normally asks. Three is the fewest among which a
/// majority can outvote a stale one.
pub(super) const PANEL: usize = 3;
