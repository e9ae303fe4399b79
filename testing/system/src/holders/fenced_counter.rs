//! How a worker in Rust reaches the fenced counter on the lock's own servers.

use std::time::Duration;

use tenure::Lease;
use tenure::data::cmd;
use tokio::time::timeout;

/// `None` if the read has failed.
pub(super) async fn read(lease: &Lease) -> Option<u64> {
    let get = cmd("GET", format!("{}:fenced", lease.key()));
    let count: Option<u64> = timeout(LIMIT, lease.data().read(get)).await.ok()?.ok()?;
    Some(count.unwrap_or(0))
}

/// Also counts the commit, in the same step. A failover then forgets both or neither.
pub(super) async fn commit(lease: &Lease, count: u64) {
    let key = lease.key();
    let writes =
        [cmd("SET", format!("{key}:fenced")).arg(count), cmd("INCR", format!("{key}:accepted"))];
    // Whatever the outcome, the two keys must agree.
    drop(timeout(LIMIT, lease.data().commit(writes)).await);
}

/// A silent server delays the release by this time, which is small against that of a recovery.
const LIMIT: Duration = Duration::from_millis(400);
