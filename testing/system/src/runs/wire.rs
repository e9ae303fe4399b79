//! Relays all connections to a primary, so that it can be cut off from its replicas and sentinels
//! but not from clients. Unlike a refusal, the cut is silent: both ends stay connected.

use std::io;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::{Arc, Condvar, Mutex, PoisonError};

use tenure_testkit::{Relay, Relayed, Server};

use super::failovers::{Failover, wait_for_sentinels};
use super::run::wait_until;
use super::stage::{Detection, HOST, Site, forget_primary, info, monitor_port, order, sentinels};
use crate::holders::TAG;

/// The relay before a primary.
pub(super) struct Wire {
    _relay: Relay,
    switch: Arc<Switch>,
}

#[derive(Default)]
struct Switch {
    is_cut: Mutex<bool>,
    changed: Condvar,
}

impl Wire {
    /// Starts the relay, and waits until the primary's replicas and sentinels use it.
    pub(super) fn before(roles: &Failover<'_>, site: &Site) -> Self {
        let switch = Arc::<Switch>::default();
        let shared = Arc::clone(&switch);
        let relay = Relay::to(roles.old.address(), move |link| carry(link, &shared));
        let port = relay.port();
        if let Some(bus) = &site.bus {
            order(roles.old, &format!("CONFIG SET cluster-announce-port {port}"));
            for node in site.members() {
                wait_until("the node uses the relays of the bus", || bus.is_known_to(node));
            }
        } else {
            sentinels(&site.servers).iter().for_each(forget_primary);
            for replica in &roles.replicas {
                order(replica, &format!("REPLICAOF {HOST} {port}"));
            }
        }
        for replica in &roles.replicas {
            wait_until("the replica uses the relay", || follows(replica, port));
        }
        wait_for_acknowledgements(roles);
        for sentinel in sentinels(&site.servers) {
            monitor_port(sentinel, port, Detection::Default);
        }
        wait_for_sentinels(&site.servers);
        Self { _relay: relay, switch }
    }

    /// From now on, nothing passes between the primary and its replicas and sentinels.
    pub(super) fn cut(&self) {
        self.switch.set(true);
    }

    /// Ends the cut, and closes the connections that have lost data in it.
    pub(super) fn mend(&self) {
        self.switch.set(false);
    }
}

impl Drop for Wire {
    fn drop(&mut self) {
        self.mend();
    }
}

impl Switch {
    fn set(&self, is_cut: bool) {
        *self.is_cut.lock().unwrap_or_else(PoisonError::into_inner) = is_cut;
        self.changed.notify_all();
    }

    /// Returns whether a chunk may pass. During a cut, it blocks until the end, and then refuses.
    fn admit(&self) -> bool {
        let is_cut = self.is_cut.lock().unwrap_or_else(PoisonError::into_inner);
        let may_pass = !*is_cut;
        drop(self.changed.wait_while(is_cut, |is_cut| *is_cut));
        may_pass
    }
}

/// Whether this replica has all data of the primary at that port.
pub(super) fn follows(replica: &Server, port: u16) -> bool {
    let info = info(replica, "replication");
    info.contains(&format!("master_port:{port}\r")) && info.contains("master_link_status:up")
}

/// Waits until each replica acknowledges a write. Until then, clients wait for it only briefly.
pub(super) fn wait_for_acknowledgements(roles: &Failover<'_>) {
    let mut primary = roles.old.raw();
    let count = roles.replicas.len();
    wait_until("all replicas acknowledge a write", || {
        primary.cmd(&["SET", &format!("{TAG}wired"), "yes"]);
        usize::try_from(primary.cmd(&["WAIT", &count.to_string(), "100"]).int()) == Ok(count)
    });
}

fn carry(link: &Relayed, switch: &Switch) -> io::Result<()> {
    let is_peer = AtomicBool::new(false);
    let admit = || !is_peer.load(SeqCst) || switch.admit();
    let admit_request = |chunk: &[u8]| {
        if chunk.windows(PEER.len()).any(|part| part == PEER) {
            is_peer.store(true, SeqCst);
        }
        admit()
    };
    link.forward(admit_request, |_| admit())
}

/// The user of replicas and sentinels, as an argument of `AUTH`.
const PEER: &[u8] = b"$4\r\npeer\r\n";
