//! Describes events in words.

use tenure_core::Share;

use super::scenario::PlannedFaultKind;

/// A line with its time.
pub(super) fn line(now_ns: u64, words: &str) -> String {
    let us = now_ns / 1_000;
    format!("{:>8}.{:03} ms  {words}", us / 1_000, us % 1_000)
}

/// Describes what a client wants of a lock, after the lock's name.
pub(super) fn terms(share: Option<Share>) -> String {
    match share {
        None => String::new(),
        Some(Share::READER) => " as a reader".to_owned(),
        Some(share) => format!(", {} of {} permits", share.permits(), share.limit()),
    }
}

/// Describes a fault.
pub(super) fn fault(kind: PlannedFaultKind) -> String {
    match kind {
        PlannedFaultKind::Cut { client, server, late_ms } => format!(
            "the connection between client {client} and server {server} ends; \
             what is under way arrives within {late_ms} ms"
        ),
        PlannedFaultKind::Silence { client, server, ms } => {
            format!("nothing gets through between client {client} and server {server} for {ms} ms")
        }
        PlannedFaultKind::Restart { server, down_ms, keeps } => {
            let data = if keeps { "with" } else { "without" };
            format!("server {server} restarts {data} its data, and is down for {down_ms} ms")
        }
        PlannedFaultKind::Freeze { server, ms } => {
            format!("server {server} is stopped for {ms} ms")
        }
        PlannedFaultKind::StepClock { server, ms } => {
            format!("the clock of server {server} is stepped by {ms} ms")
        }
        PlannedFaultKind::Pause { client, ms } => format!("client {client} is stopped for {ms} ms"),
        PlannedFaultKind::Crash { client } => format!("client {client} is killed"),
        PlannedFaultKind::Foreign { key, ttl_ms } => {
            format!("another library takes job{key} for {ttl_ms} ms, if it is free")
        }
    }
}
