//! The shared servers, as the Linux side offers them.

use tenure_testkit::Server;

/// The first of the servers that vote.
pub(crate) fn several(nodes: usize) -> Vec<&'static Server> {
    crate::windows::offered_servers("voter")[..nodes].to_vec()
}

/// Whether the key exists.
pub(crate) fn exists(server: &Server, key: &str) -> bool {
    server.cmd(&["EXISTS", key]).int() == 1
}
