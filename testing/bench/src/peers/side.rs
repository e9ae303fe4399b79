//! The sides: tenure, its packages for other languages, the other libraries, and one of them twice.

use std::env;
use std::process::Command;
use std::time::Duration;

use tenure_system::{OURS, OwnClient, Peer, PeerKind, Program, new_key, python_of_peers};

use super::row::BenchRow;
use crate::Trouble;

#[derive(Clone, Copy, Debug)]
pub(super) enum Side {
    Tenure,
    /// The same program at the cluster of its row.
    OnCluster,
    /// An API of tenure in another language.
    Package(OwnClient),
    Peer(Peer),
    /// [`BASELINE`] once more, to show the measurement error.
    Control(Peer),
}

impl Side {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Tenure => TENURE,
            Self::OnCluster => ON_CLUSTER,
            Self::Package(client) => client.name(),
            Self::Peer(peer) => peer.name,
            Self::Control(_) => CONTROL,
        }
    }

    /// The name by which its program knows the library.
    pub(super) fn library(self) -> &'static str {
        match self {
            Self::Tenure | Self::OnCluster => OURS,
            Self::Package(client) => client.name(),
            Self::Peer(peer) | Self::Control(peer) => peer.name,
        }
    }

    pub(super) fn takes_part_in(self, row: BenchRow) -> bool {
        let peer = match self {
            Self::Tenure => return true,
            Self::OnCluster => return row == BenchRow::Cluster,
            Self::Package(OwnClient::Go) => return row.is_for_go(),
            Self::Package(OwnClient::Node) => return row.is_for_node(),
            // Nobody serves thousands of callers with a thread for each.
            Self::Package(OwnClient::Python) if row.is_sale() => return false,
            Self::Package(_) => return row.is_for_python(),
            Self::Control(_) => return row.has_control(),
            Self::Peer(peer) => peer,
        };
        match row {
            BenchRow::HotKeyFar | BenchRow::CycleFar | BenchRow::PairsFar => true,
            BenchRow::Burst => !SLOW_IN_A_BURST.contains(&peer.name),
            BenchRow::CycleApart => peer.is_rust() || peer.is_python() || peer.is_go(),
            // These rows compare designs, which other runtimes would only blur.
            BenchRow::HotKey | BenchRow::Crash => peer.is_rust(),
            BenchRow::Pairs | BenchRow::PairsRedis88 | BenchRow::PairsRedis70 => peer.is_rust(),
            BenchRow::FiveServers | BenchRow::FiveServersPairs => peer.kind == PeerKind::Quorum,
            BenchRow::Sale => IN_A_SALE.contains(&peer.name),
            // The packages run the library's engine, so these rows need only Rust and Go.
            BenchRow::SaleFar | BenchRow::SaleMixed => [BASELINE, GO_REDIS].contains(&peer.name),
            BenchRow::SaleLimit => [BASELINE, GO_REDIS, REDIS_PY_ASYNCIO].contains(&peer.name),
            BenchRow::SaleSlow => {
                [BASELINE, GO_REDIS, REDIS_PY_ASYNCIO, "ioredis"].contains(&peer.name)
            }
            BenchRow::Leases => peer.renews,
            BenchRow::Semaphore | BenchRow::ReadWrite => peer.has_shares,
            BenchRow::Readers | BenchRow::Cluster => false,
        }
    }

    /// Whether its runtime compiles the code while it runs.
    pub(super) fn has_jit(self) -> bool {
        match self {
            Self::Tenure | Self::OnCluster => false,
            Self::Package(client) => client == OwnClient::Node,
            Self::Peer(peer) | Self::Control(peer) => peer.has_jit(),
        }
    }

    /// The command that starts its program, without the arguments.
    pub(super) fn command(self) -> Result<Command, Trouble> {
        match self {
            Self::Tenure | Self::OnCluster => Ok(Command::new(env::current_exe()?)),
            Self::Package(client) => client.command(&python_of_peers()),
            Self::Peer(peer) | Self::Control(peer) => Ok(peer.command()),
        }
    }

    /// Starts a program, and waits until it has acquired and released a lock.
    pub(super) fn start(self, ports: &[u16], ttl: Duration) -> Result<Program, Trouble> {
        let mut program = Program::start(self.library(), self.command()?, ports, ttl)?;
        let key = new_key();
        program.expect(&format!("acquire {key}"), "held")?;
        program.expect(&format!("release {key}"), "released")?;
        Ok(program)
    }
}

/// Whether the side with this name is tenure, in any language.
pub(super) fn is_ours(side: &str) -> bool {
    side == ON_CLUSTER || OwnClient::ALL.iter().any(|client| client.name() == side)
}

/// They retry every 100 ms without jitter, and would take ten seconds for each round.
const SLOW_IN_A_BURST: [&str; 3] = ["redislock", "rlock", REDIS_PY_ASYNCIO];

const IN_A_SALE: [&str; 6] = [BASELINE, GO_REDIS, REDSYNC, REDIS_PY_ASYNCIO, "ioredis", REDLOCK];

pub(super) const TENURE: &str = "tenure";
const ON_CLUSTER: &str = "tenure-cluster";
pub(super) const TENURE_PYTHON: &str = OwnClient::Python.name();
pub(super) const TENURE_ASYNCIO: &str = OwnClient::Asyncio.name();
pub(super) const TENURE_GO: &str = OwnClient::Go.name();
pub(super) const TENURE_NODE: &str = OwnClient::Node.name();
pub(super) const REDLOCK: &str = "redlock";
pub(super) const GO_REDIS: &str = "go-redis";
pub(super) const RUEIDISLOCK: &str = "rueidislock";
pub(super) const REDSYNC: &str = "redsync";
pub(super) const REDIS_PY: &str = "redis-py";
pub(super) const REDIS_PY_ASYNCIO: &str = "redis-py-asyncio";
pub(super) const CONTROL: &str = "control";

/// The lock that many projects write themselves, `SET NX PX` and a compare-and-delete script, with
/// the client that is the fastest here. Ratios are to it.
pub(super) const BASELINE: &str = "redis-rs";
