//! Addresses at which the operating system finds no server.

use std::net::{Ipv4Addr, TcpListener};

use tenure::error::NodeErrorKind;
use tenure_testkit::unique_key;

use crate::{results::kind_of, servers::connect};

/// A server that is down fails the first op, and not `connect`.
#[test]
fn connecting_succeeds_while_a_server_is_down() {
    let nobody = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let port = nobody.local_addr().unwrap().port();
    drop(nobody);
    for url in [format!("redis://127.0.0.1:{port}"), "redis+unix:///nonexistent/socket".into()] {
        let client = connect(&url);
        for _ in 0..3 {
            let lock = client.lock(unique_key("down"));
            assert_eq!(kind_of(lock.try_acquire()), NodeErrorKind::Unreachable);
            assert!(lock.inspect().is_err());
        }
        // The wait has no limit, but no server ever named a holder, so the address is probably
        // wrong.
        assert_eq!(kind_of(client.lock(unique_key("down")).acquire()), NodeErrorKind::Unreachable);
        client.close().unwrap();
    }
}
