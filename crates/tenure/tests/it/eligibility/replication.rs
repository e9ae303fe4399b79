//! What operators do with replication.

use tenure_testkit::{Server, eventually};

use crate::LIMIT;

/// One field of `INFO`. The name ends in a colon.
pub(super) fn field(server: &Server, name: &str) -> String {
    let info = server.cmd(&["INFO"]);
    let line = info.text().unwrap().lines().find_map(|line| line.strip_prefix(name));
    line.unwrap().trim().to_owned()
}

/// Makes the server a replica, and waits until it has the primary's data.
pub(super) fn follow(server: &Server, primary: &Server) {
    assert!(primary.cmd(&["CONFIG", "SET", "repl-diskless-sync-delay", "0"]).is_ok());
    let port = primary.port().unwrap().to_string();
    assert!(server.cmd(&["REPLICAOF", "127.0.0.1", &port]).is_ok());
    eventually(LIMIT, "it is a replica", || field(server, "master_link_status:") == "up");
}

pub(super) fn promote(server: &Server) {
    assert!(server.cmd(&["REPLICAOF", "NO", "ONE"]).is_ok());
}

/// Copies the server's data through replication, as `redis-cli --rdb` does.
pub(super) fn back_up(server: &Server) -> Server {
    let copy = Server::builder(server.kind()).tcp().start();
    follow(&copy, server);
    promote(&copy);
    copy
}

/// The server loses what is written in `meanwhile`, and keeps the rest.
pub(super) fn fail_over_and_back(server: &Server, meanwhile: impl FnOnce()) {
    let copy = back_up(server);
    meanwhile();
    follow(server, &copy);
    promote(server);
}

/// Waits until a server without replicas has dropped its backlog, which takes an hour by default.
pub(super) fn expire_backlog(server: &Server) {
    assert!(server.cmd(&["CONFIG", "SET", "repl-backlog-ttl", "1"]).is_ok());
    eventually(LIMIT, "the backlog has expired", || field(server, "repl_backlog_active:") == "0");
    assert!(server.cmd(&["CONFIG", "SET", "repl-backlog-ttl", "3600"]).is_ok());
}
