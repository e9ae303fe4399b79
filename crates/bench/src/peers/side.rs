//! The sides: tenure, the other libraries, and one of them twice.

use std::time::Duration;

use tenure_interop::{Peer, PeerKind, Program, new_key, start_ours};
use tenure_testkit::Server;

use super::row::BenchRow;
use crate::Trouble;

#[derive(Clone, Copy, Debug)]
pub(super) enum Side {
    Tenure,
    Peer(Peer),
    /// [`BASELINE`] once more, to show the measurement error.
    Control(Peer),
}

impl Side {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Tenure => TENURE,
            Self::Peer(peer) => peer.name,
            Self::Control(_) => CONTROL,
        }
    }

    pub(super) fn takes_part_in(self, row: BenchRow) -> bool {
        match (self, row) {
            (Self::Tenure, _) => true,
            (Self::Peer(peer), _) if row.servers() > 1 => peer.kind == PeerKind::Quorum,
            (Self::Peer(peer), BenchRow::Leases) => peer.renews,
            (Self::Peer(peer), BenchRow::Semaphore | BenchRow::ReadWrite) => peer.has_shares,
            (Self::Peer(_), BenchRow::Readers) => false,
            (Self::Peer(_), _) => true,
            (Self::Control(_), row) => row.has_control(),
        }
    }

    /// Whether its runtime compiles the code while it runs.
    pub(super) fn has_jit(self) -> bool {
        match self {
            Self::Tenure => false,
            Self::Peer(peer) | Self::Control(peer) => peer.has_jit(),
        }
    }

    /// Starts a program, and waits until it has acquired and released a lock.
    pub(super) fn start(self, servers: &[Server], ttl: Duration) -> Result<Program, Trouble> {
        let mut program = match self {
            Self::Tenure => start_ours(servers, ttl)?,
            Self::Peer(peer) | Self::Control(peer) => peer.start(servers, ttl)?,
        };
        let key = new_key();
        program.expect(&format!("acquire {key}"), "held")?;
        program.expect(&format!("release {key}"), "released")?;
        Ok(program)
    }
}

pub(super) const TENURE: &str = "tenure";
pub(super) const CONTROL: &str = "control";

/// The lock that many projects write themselves, `SET NX PX` and a compare-and-delete script, with
/// the client that is the fastest here. Ratios are to it.
pub(super) const BASELINE: &str = "redis-rs";
