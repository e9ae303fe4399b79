//! Recognises waiters that joined a queue while the store still had version 1 of its file layout.

use std::fs;

use tenure_core::Channel;

/// Whether `channel` belongs to a waiter of layout 1 whose process still runs.
///
/// Such a waiter has no socket. Its channel is `tenure:PID.START.RANDOM`, with the time at which
/// the process started, in ticks since the boot.
pub(super) fn is_alive(channel: &Channel) -> bool {
    let name = std::str::from_utf8(channel.as_bytes()).unwrap_or_default();
    let mut parts = name.strip_prefix("tenure:").unwrap_or_default().split('.');
    let (Some(pid), Some(start)) = (parts.next(), parts.next()) else { return false };
    pid.parse().ok().and_then(started).is_some_and(|started| started == start)
}

fn started(pid: u32) -> Option<String> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // "PID (name) STATE …", where the name may contain anything.
    let (_, fields) = stat.rsplit_once(") ")?;
    if fields.starts_with(['Z', 'X']) {
        return None;
    }
    fields.split(' ').nth(19).map(str::to_owned)
}
