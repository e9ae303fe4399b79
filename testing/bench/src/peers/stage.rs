//! The servers of a row, and the way to them.

use std::time::Duration;

use tenure_system::ports;
use tenure_testkit::{Deployment, Server, Setup};

use super::network::Network;
use super::row::BenchRow;
use super::side::Side;
use crate::Trouble;
use crate::placement::start_apart;

#[derive(Debug)]
pub(super) struct Stage {
    /// `None` if the sides reach the servers directly.
    pub(super) network: Option<Network>,
    deployment: Deployment,
    /// For [`Side::OnCluster`].
    cluster: Option<Deployment>,
}

impl Stage {
    pub(super) fn start(row: BenchRow) -> Result<Self, Trouble> {
        // With readers, the slow log would count the time in which a client has the server's
        // processor.
        let is_apart = matches!(
            row,
            BenchRow::CycleFar | BenchRow::CycleApart | BenchRow::Readers | BenchRow::Cluster
        );
        let start = |setup| Deployment::builder(setup).kind(row.server()).replicas(0).start();
        let stage = start_apart(!is_apart, || -> Result<Self, Trouble> {
            let cluster = (row == BenchRow::Cluster).then(|| start(Setup::Cluster));
            let mut stage = Self { network: None, deployment: start(row.setup()), cluster };
            if round_trip(row).is_some() {
                let port = stage.only()?.port().ok_or("no port")?;
                stage.network = Some(Network::start(port)?);
            }
            Ok(stage)
        })??;
        // From the clients' processors, since it takes time to wake another one.
        if let Some((network, time)) = stage.network.as_ref().zip(round_trip(row)) {
            network.adjust_to(time)?;
        }
        Ok(stage)
    }

    pub(super) fn servers(&self, side: Side) -> &[Server] {
        match (&self.cluster, side) {
            (Some(cluster), Side::OnCluster) => cluster.servers(),
            _ => self.deployment.servers(),
        }
    }

    /// Where a side connects.
    pub(super) fn ports(&self, side: Side) -> Vec<u16> {
        if let Some(network) = &self.network {
            return vec![network.port()];
        }
        let mut ports = ports(self.servers(side));
        if matches!(side, Side::OnCluster) {
            // Several addresses would name a quorum. The client finds the other nodes itself.
            ports.truncate(1);
        }
        ports
    }

    /// The server of a row that has one.
    pub(super) fn only(&self) -> Result<&Server, Trouble> {
        let [server] = self.deployment.servers() else { return Err("one server expected".into()) };
        Ok(server)
    }
}

/// The product and its version, such as `Redis 7.0.15`.
pub(super) fn server_name(server: &Server) -> String {
    let info = server.cmd(&["INFO", "server"]);
    let field = |name| info.text()?.lines().find_map(|line| line.strip_prefix(name));
    // Valkey also reports a version of Redis.
    match field("valkey_version:") {
        Some(version) => format!("Valkey {version}"),
        None => format!("Redis {}", field("redis_version:").unwrap_or("?")),
    }
}

/// `None` over loopback.
fn round_trip(row: BenchRow) -> Option<Duration> {
    if row == BenchRow::SaleFar {
        return Some(LONG_ROUND_TRIP);
    }
    (row.is_far() || row == BenchRow::SaleSlow).then_some(ROUND_TRIP)
}

/// As between two regions.
const LONG_ROUND_TRIP: Duration = Duration::from_millis(20);

/// As between two hosts of one data center.
const ROUND_TRIP: Duration = Duration::from_micros(500);
