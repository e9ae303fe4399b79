//! The times and counts that both topologies share.

use std::time::Duration;

/// An idle client sends one request in this time.
pub(super) const IDLE_INTERVAL: Duration = Duration::from_secs(10);

/// A client without a lease or a waiter is idle once its last request is this old.
pub(super) const IDLE_AFTER: Duration = Duration::from_secs(1);

/// For this long after its last request, an idle client follows a failover that it hears of. The new
/// primary may lack its last releases, which the engine keeps for as long, and then repeats.
pub(super) const AFTERMATH: Duration = Duration::from_secs(60);

/// The least time between two rounds, however many requests fail.
pub(super) const MIN_INTERVAL: Duration = Duration::from_millis(100);

/// A healthy source nearby answers within this time. After it, the view tries another way, too.
pub(super) const HEAD_START: Duration = Duration::from_millis(100);

/// How long a round waits for the other sources once enough agree. One of them may know better.
pub(super) const GRACE: Duration = Duration::from_millis(50);

/// How long a round waits after its first answer for others to confirm it. The first request to a
/// server has a limit of at least 500 ms.
pub(super) const ROUND_TIMEOUT: Duration = Duration::from_millis(400);

/// How long requests wait for a round while no source answers. Half of their usual limit.
pub(super) const MAX_HOLD: Duration = Duration::from_secs(1);

/// The view forgets a server that no source has named for this long.
pub(super) const FORGET_AFTER: Duration = Duration::from_secs(600);

/// The fewest sources among which a majority can outvote a stale one.
pub(super) const PANEL: usize = 3;
