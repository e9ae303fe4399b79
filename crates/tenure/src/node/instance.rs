//! Server instances. An instance lasts from a server's start to its end.

use std::{rc::Rc, sync::Arc};

use tenure_core::primary::ServerInfo;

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
}

impl ServerInstance {
    /// Returns the instance that a new connection has reached: `before`, if the `run_id` is
    /// unchanged. Without a `run_id`, each connection counts as a new instance.
    pub(crate) fn met(info: &ServerInfo, before: Option<&Rc<Self>>) -> Rc<Self> {
        let id = info.id().cloned();
        match before {
            Some(before) if id.is_some() && before.id == id => Rc::clone(before),
            _ => Rc::new(Self { id, is_later: before.is_some() }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn info(id: &str) -> ServerInfo {
        ServerInfo::read(&format!("# Server\r\nrun_id:{id}\r\nuptime_in_seconds:7\r\n"))
    }

    #[test]
    fn a_server_instance_lasts_until_another_run_id_is_read() {
        let first = ServerInstance::met(&info("a"), None);
        assert!(!first.is_later);
        assert!(Rc::ptr_eq(&first, &ServerInstance::met(&info("a"), Some(&first))));
        assert!(ServerInstance::met(&info("b"), Some(&first)).is_later);
    }

    #[test]
    fn without_a_run_id_each_connection_may_be_to_another_instance() {
        let silent = ServerInstance::met(&info(""), None);
        assert!(silent.id.is_none() && !silent.is_later);
        assert!(ServerInstance::met(&info(""), Some(&silent)).is_later);
        assert!(ServerInstance::met(&info("a"), Some(&silent)).is_later);
    }
}
