//! Server instances. An instance lasts from a server's start to its end.

use std::{rc::Rc, sync::Arc, time::Duration};

use tenure_core::{Timestamp, info::field};

/// One instance of a server, as identified through the connections to it.
///
/// Each connection belongs to one instance. If an address leads to a new instance, the server has
/// restarted, or it is another server. In both cases it may have forgotten earlier grants.
#[derive(Debug)]
pub(crate) struct ServerInstance {
    /// The server's `run_id`; `None` if the server hides it.
    pub(crate) id: Option<Arc<str>>,
    /// Whether another instance was seen at this address before.
    pub(crate) is_later: bool,
    /// Until when no caller may get a new lock here, so that the holders of the earlier instance
    /// can notice their loss first. In the past unless the client has just seen a restart.
    pub(crate) grace_end: Timestamp,
}

/// What a server reports about its instance. Empty if that is not permitted, or if a proxy answers.
#[derive(Clone, Debug, Default)]
pub(crate) struct ServerInfo {
    pub(crate) id: Option<Arc<str>>,
    /// How long the instance has surely run.
    least_uptime: Duration,
}

impl ServerInfo {
    /// Parses the reply to `INFO server`.
    pub(crate) fn read(info: &str) -> Self {
        let seconds = field(info, "uptime_in_seconds").and_then(|it| it.parse::<u64>().ok());
        // The server subtracts two times in whole seconds, so it may report almost one too many.
        let least_uptime = Duration::from_secs(seconds.unwrap_or_default().saturating_sub(1));
        Self { id: field(info, "run_id").map(Into::into), least_uptime }
    }
}

impl ServerInstance {
    /// Returns the instance that a new connection has reached: `before`, if the `run_id` is
    /// unchanged. Without a `run_id`, each connection counts as a new instance.
    pub(crate) fn met(now: Timestamp, info: &ServerInfo, before: Option<&Rc<Self>>) -> Rc<Self> {
        let grace_end = match before.filter(|before| before.id.is_some() && info.id.is_some()) {
            Some(before) if before.id == info.id => return Rc::clone(before),
            // The uptime spares a client that has been idle, and one whose address now leads to a
            // promoted replica.
            Some(_) => now + RESTART_GRACE.saturating_sub(info.least_uptime),
            None => Timestamp::default(),
        };
        Rc::new(Self { id: info.id.clone(), is_later: before.is_some(), grace_end })
    }
}

/// Twice as long as a holder needs to notice that its server is back.
const RESTART_GRACE: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Timestamp = Timestamp::from_nanos(5_000_000_000);

    fn info(id: &str) -> ServerInfo {
        ServerInfo::read(&format!("# Server\r\nrun_id:{id}\r\nuptime_in_seconds:7\r\n"))
    }

    #[test]
    fn a_server_instance_lasts_until_another_run_id_is_read() {
        let first = ServerInstance::met(NOW, &info("a"), None);
        assert!(!first.is_later);
        assert!(Rc::ptr_eq(&first, &ServerInstance::met(NOW, &info("a"), Some(&first))));
        assert!(ServerInstance::met(NOW, &info("b"), Some(&first)).is_later);
    }

    #[test]
    fn without_a_run_id_each_connection_may_be_to_another_instance() {
        let silent = ServerInstance::met(NOW, &info(""), None);
        assert!(silent.id.is_none() && !silent.is_later);
        assert!(ServerInstance::met(NOW, &info(""), Some(&silent)).is_later);
        assert!(ServerInstance::met(NOW, &info("a"), Some(&silent)).is_later);
    }

    #[test]
    fn only_another_run_id_of_a_young_server_has_a_grace_period() {
        for (before, reply, seconds) in [
            ("a", "run_id:b\r\nuptime_in_seconds:0", 1),
            ("a", "run_id:b\r\nuptime_in_seconds:1", 1),
            ("a", "run_id:b\r\nuptime_in_seconds:-5", 1),
            ("a", "run_id:b", 1),
            ("a", "run_id:b\r\nuptime_in_seconds:2", 0),
            ("a", "run_id:a\r\nuptime_in_seconds:0", 0),
            ("a", "uptime_in_seconds:0", 0),
            ("", "run_id:b\r\nuptime_in_seconds:0", 0),
        ] {
            let first = ServerInstance::met(NOW, &info(before), None);
            let next = ServerInstance::met(NOW, &ServerInfo::read(reply), Some(&first));
            assert_eq!(next.grace_end.since(NOW), Duration::from_secs(seconds), "{reply}");
        }
    }
}
