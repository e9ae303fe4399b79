//! Encrypted connections that end, and one whose handshake never ends.

use tenure::{LockOptions, LossReason, blocking::Client, data::cmd};
use tenure_testkit::{Proxy, Server, ServerKind, TlsProxy, eventually, unique_key};

use super::{
    AUTHORITY, CERTIFICATE, VERSIONS, at, ca_of, config_showing, configured, plain, shared,
    showing, trusted, works,
};
use crate::{LIMIT, secs, servers};

#[test]
fn a_new_connection_resumes_the_session_of_the_last() {
    let server = plain();
    let proxy = TlsProxy::to(&server, &CERTIFICATE);
    let client = Client::connect(&trusted(proxy.port())).unwrap();
    let lock = client.lock(unique_key("resumed"));
    lock.acquire_within(LIMIT).unwrap().release().unwrap();
    assert_eq!(proxy.resumed(), 0);
    server.cmd(&["CLIENT", "KILL", "SKIPME", "yes"]);
    lock.acquire_within(LIMIT).unwrap().release().unwrap();
    // A busy machine may have needed more than one.
    assert_ne!(proxy.resumed(), 0);
}

#[test]
fn data_of_many_records_arrives_whole() {
    let server = super::private(&CERTIFICATE).start();
    let client = Client::connect(&trusted(server.tls_port().unwrap())).unwrap();
    let guard = client.lock("lock").ttl(crate::LONG).acquire_within(LIMIT).unwrap();
    let value = "0123456".repeat(1 << 20);
    guard.data().commit([cmd("SET", "value").arg(&value)]).unwrap();
    assert!(guard.data().read::<String>(cmd("GET", "value")).unwrap() == value);
}

/// With these settings, a server issues sessions and fails when a client offers one.
#[test]
fn a_server_that_refuses_its_own_sessions_costs_no_request() {
    let own = AUTHORITY.sign(&["client"]);
    servers::with_each_kind(|kind| {
        for version in VERSIONS {
            let server = Server::builder(kind).tls(&CERTIFICATE).args(["--tls-protocols", version]);
            let server = server.args(["--tls-auth-clients", "yes", "--tls-session-caching", "no"]);
            let server = server.start();
            let named = Client::connect(&at(&server, &(ca_of(&own) + &showing(&own)))).unwrap();
            for client in [named, configured(&server, config_showing(&own))] {
                let refusals = || server.log().matches("session id context").count();
                works(&client);
                // The client learns it from a reconnect that succeeds in time, and then offers none.
                eventually(LIMIT, "a reconnect offers no session", || {
                    let before = refusals();
                    server.cmd(&["CLIENT", "KILL", "SKIPME", "yes"]);
                    works(&client);
                    refusals() == before
                });
            }
        }
    });
}

/// Several handshakes with a hung server, each longer than the TTL, affect neither a lease on the
/// other servers nor the report of its loss.
#[test]
fn a_handshake_that_hangs_delays_nobody_else() {
    let hanging = Proxy::to(servers::shared(ServerKind::Valkey91));
    hanging.black_hole();
    let client = Client::connect(&format!("{},{}", shared(2), trusted(hanging.port()))).unwrap();
    let key = unique_key("hanging");
    let lock = client.lock(&key).with_options(LockOptions::new().ttl(secs(1)));
    let guard = lock.acquire_within(LIMIT).unwrap();
    eventually(LIMIT, "handshakes were given up", || hanging.accepted() > 2);
    assert!(guard.valid_for().is_some(), "{:?}", guard.lost());

    Client::connect(&shared(2)).unwrap().lock(&key).force_release().unwrap();
    assert_eq!(guard.lost(), LossReason::Gone);
}
