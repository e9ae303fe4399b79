//! The times and counts that apply to both clusters and sentinels.

use std::time::Duration;

/// The time between two topology requests of an idle client.
pub(super) const IDLE_INTERVAL: Duration = Duration::from_secs(10);

/// A client without a lease or a waiter is idle once its last request is this old.
pub(super) const IDLE_AFTER: Duration = Duration::from_secs(1);

/// How long after its last request an idle client still follows a failover that it hears of. The
/// new primary may lack the client's last releases, which the engine keeps for as long, and then
/// repeats.
pub(super) const AFTERMATH: Duration = Duration::from_secs(60);

/// The least time between two topology refreshes, however many requests fail.
pub(super) const MIN_INTERVAL: Duration = Duration::from_millis(100);

/// How long the view waits for an answer before it also tries another source or connection. A
/// healthy source nearby answers within this time.
pub(super) const HEAD_START: Duration = Duration::from_millis(100);

/// How long a round waits for the other sources once enough agree, since one of them may have newer
/// information.
pub(super) const GRACE: Duration = Duration::from_millis(50);

/// How long a round waits after its first answer for others to confirm it. The first request to a
/// server has a limit of at least 500 ms.
pub(super) const ROUND_TIMEOUT: Duration = Duration::from_millis(400);

/// The longest time that requests wait for a topology refresh while no source answers. It is half
/// of their usual time limit.
pub(super) const MAX_HOLD: Duration = Duration::from_secs(1);

/// The view forgets a server that no source has named for this long.
pub(super) const FORGET_AFTER: Duration = Duration::from_secs(600);

/// The fewest sources among which a majority can outvote a stale one.
pub(super) const PANEL: usize = 3;
