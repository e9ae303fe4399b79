//! One client holds a lock, and the other waits for it, or has lost it.

use std::time::{Duration, Instant};

use tenure_testkit::{Server, unique_key};

use crate::Trouble;
use crate::pair::{Pair, Side};
use crate::program::Program;

/// How a hold ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum End {
    /// The holder releases it.
    Release,
    /// The process is killed, so the key remains until its TTL ends.
    Crash,
}

/// Lets one program wait while the other holds the lock. Returns how long after the end of the
/// hold, or of the dead holder's TTL, the waiter has the lock.
///
/// # Errors
/// If they do not exclude each other, or do not answer.
pub(crate) fn hand_over(
    (holder, waiter, servers): (&mut Program, &mut Program, &[Server]),
    end: End,
) -> Result<Duration, Trouble> {
    let key = new_key();
    holder.expect(&format!("acquire {key}"), "held")?;
    waiter.expect(&format!("try {key}"), "busy")?;
    waiter.order(&format!("acquire {key}"))?;
    if let Some((_, answer)) = waiter.answer_within(LONG_ENOUGH_TO_WAIT) {
        return Err(format!("the lock was held, and the waiter's answer was: {answer}").into());
    }
    let free_at = match end {
        End::Release => {
            let asked = Instant::now();
            holder.expect(&format!("release {key}"), "released")?;
            asked
        }
        End::Crash => {
            holder.kill();
            Instant::now() + remaining_ttl(servers, &key)
        }
    };
    let (at, answer) = waiter.answer()?;
    if answer != "held" {
        return Err(format!("the waiter's answer was: {answer}").into());
    }
    if at + CLOCK_TICK < free_at {
        return Err(format!("the waiter had the lock {:?} too early", free_at - at).into());
    }
    waiter.expect(&format!("release {key}"), "released")?;
    Ok(at.saturating_duration_since(free_at))
}

/// Lets a side extend and release a lock that the other has by now. Returns whether both calls were
/// refused; some libraries do not say.
pub(crate) fn late_calls(pair: &mut Pair<'_>, late: Side) -> Result<bool, Trouble> {
    let (late, holder, servers) = pair.with_holder(late);
    let key = new_key();
    late.expect(&format!("acquire {key}"), "held")?;
    for server in servers {
        server.cmd(&["DEL", &key]);
    }
    holder.expect(&format!("try {key}"), "held")?;
    let before = values(servers, &key);
    let extended = late.ask(&format!("extend {key}"))?;
    let released = late.ask(&format!("release {key}"))?;
    if values(servers, &key) != before {
        return Err(format!("a late caller changed the other's key: {extended}, {released}").into());
    }
    holder.expect(&format!("release {key}"), "released")?;
    Ok(extended == "refused" && released == "refused")
}

/// A key that every library can use: python-redis-lock puts `lock:` before its names, and
/// rueidislock `lock:0:`.
#[must_use]
pub fn new_key() -> String {
    unique_key("lock:0:interop")
}

/// The serialized value of the key on each server.
pub(crate) fn values(servers: &[Server], key: &str) -> Vec<Option<Vec<u8>>> {
    servers.iter().map(|server| server.cmd(&["DUMP", key]).bytes().map(<[u8]>::to_vec)).collect()
}

fn remaining_ttl(servers: &[Server], key: &str) -> Duration {
    let ttls = servers.iter().map(|server| server.cmd(&["PTTL", key]).int());
    Duration::from_millis(ttls.min().and_then(|ttl| ttl.try_into().ok()).unwrap_or(0))
}

/// A client that did not respect the lock would have it by then.
const LONG_ENOUGH_TO_WAIT: Duration = Duration::from_millis(200);

/// Servers count TTLs in milliseconds, from a time that they read before the command.
const CLOCK_TICK: Duration = Duration::from_millis(5);
