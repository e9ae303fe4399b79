//! How a worker in Rust reaches the fenced counter on the lock's own servers.

use std::time::Duration;

use tenure::Lease;
use tenure::data::cmd;
use tokio::time::timeout;

use crate::Trouble;

pub(super) async fn read(lease: &Lease, is_audited: bool) -> Result<u64, Trouble> {
    let get = cmd("GET", format!("{}:fenced", lease.key()));
    let count: Option<u64> = timeout(limit(is_audited), lease.data().read(get)).await??;
    Ok(count.unwrap_or(0))
}

/// Also counts the commit, in the same step. A failover then forgets both or neither.
pub(super) async fn commit(lease: &Lease, count: u64, is_audited: bool) -> Result<(), Trouble> {
    let key = lease.key();
    let mut writes = vec![
        cmd("SET", format!("{key}:fenced")).arg(count),
        cmd("INCR", format!("{key}:accepted")),
    ];
    if is_audited {
        writes.push(cmd("SADD", format!("{key}:commits")).arg(lease.fencing_token().get()));
    }
    Ok(timeout(limit(is_audited), lease.data().commit(writes)).await??)
}

/// In an audited turn, only the client limits a call.
const fn limit(is_audited: bool) -> Duration {
    if is_audited { Duration::MAX } else { LIMIT }
}

/// A silent server delays the release by this time, which is small against that of a recovery.
const LIMIT: Duration = Duration::from_millis(400);
