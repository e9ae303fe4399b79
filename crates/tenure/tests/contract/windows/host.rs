//! The Linux side: offers the servers of all places on ports of 127.0.0.1.

use std::{env, io};

use tenure::blocking::Client;
use tenure_testkit::{Proxy, ServerEndpoint, unique_key};

use crate::{
    LIMIT,
    place::Store,
    stage::{self, Stage},
};

/// Checks each address before the Windows side gets it, so a failure there is one of Windows. With
/// `TENURE_TEST_HOST`, then prints the offer and keeps the servers until its input ends.
#[test]
#[ignore = "needs each server version"]
fn every_place_with_servers_is_offered_on_ports() {
    let mut offer = Offer::default();
    for store in crate::stores() {
        offer.add(store);
    }
    for server in stage::voters(stage::MOST_VOTERS) {
        let port = offer.port(server.address());
        offer.entries.push(format!("voter\t{port}"));
    }
    if env::var_os("TENURE_TEST_HOST").is_some() {
        println!("\noffer: {}", offer.entries.join("|"));
        io::copy(&mut io::stdin(), &mut io::sink()).unwrap();
    }
}

#[derive(Default)]
struct Offer {
    entries: Vec<String>,
    stages: Vec<Stage>,
    /// Windows cannot reach a Unix socket, so a proxy stands in front of each.
    bridges: Vec<Proxy>,
}

impl Offer {
    fn add(&mut self, store: Store) {
        let addresses = match store {
            Store::Memory => return,
            #[cfg(feature = "sqlite")]
            Store::File => return,
            // Other servers are slow for each client.
            Store::Quorum(nodes) => nodes,
            _ => 1,
        };
        let name = format!("address {store:?}\t");
        if self.entries.iter().any(|entry| entry.starts_with(&name)) {
            return;
        }
        let stage = Stage::default();
        for _ in 0..addresses {
            let address = self.over_tcp(stage.address(store));
            let lock = Client::connect(&address).unwrap().lock(unique_key("offer"));
            lock.acquire_within(LIMIT).unwrap().release().unwrap();
            self.entries.push(format!("{name}{address}"));
        }
        self.stages.push(stage);
        if let Some(server) = stage::server(store) {
            let port = self.port(server.address());
            self.entries.push(format!("server {store:?}\t{port}"));
        }
    }

    fn over_tcp(&mut self, address: String) -> String {
        match address.strip_prefix("redis+unix://") {
            Some(path) => ServerEndpoint::Tcp(self.port(&ServerEndpoint::Unix(path.into()))).url(),
            None => address,
        }
    }

    fn port(&mut self, endpoint: &ServerEndpoint) -> u16 {
        if let ServerEndpoint::Tcp(port) = endpoint {
            return *port;
        }
        let bridge = Proxy::to_address(endpoint);
        let port = bridge.port();
        self.bridges.push(bridge);
        port
    }
}
