//! Plans in which clients contend at a quorum, and only a minority of its servers fails.
//!
//! That must cost no lease and little throughput (promise 8.2).

use super::{
    impairment::Impairment,
    plan::{ClientPlan, Plan, PlannedFault, PlannedFaultKind, PlannedHold},
};
use crate::random::Draw;

const BRIEF_MS: u64 = 10;

impl Plan {
    /// Whether the run is compared with one without faults. Long holds would hide the difference.
    pub(super) fn measures_throughput(&self) -> bool {
        let mut holds = self.clients.iter().flat_map(|client| &client.holds);
        self.has_healthy_majority && holds.all(|hold| hold.hold_ms == BRIEF_MS)
    }
}

/// Each hold needs renewals, and the servers fail during one of them.
pub(super) fn long_holds(seed: u64, draw: &mut Draw) -> Plan {
    let hold = PlannedHold { hold_ms: Plan::MAX_TTL_MS * 3 / 2, ..PlannedHold::BRIEF };
    contention(seed, draw, &[hold], 2 * hold.hold_ms)
}

/// The lock changes hands as fast as it can, and the servers fail near the beginning.
pub(super) fn brief_holds(seed: u64, draw: &mut Draw) -> Plan {
    let ttl_ms = draw.one_of(&[Plan::MAX_TTL_MS, 30_000]);
    let hold = PlannedHold { ttl_ms, hold_ms: BRIEF_MS, ..PlannedHold::BRIEF };
    contention(seed, draw, &[hold; 12], 200)
}

fn contention(seed: u64, draw: &mut Draw, holds: &[PlannedHold], latest_fault_ms: u64) -> Plan {
    let servers = draw.one_of(&[3, 3, 5]);
    let client = ClientPlan { drift_ppm: 0, tasks: 1, holds: holds.to_vec() };
    let clients = vec![client; draw.between(3, 5)];
    let first = draw.below(servers);
    let mut faults = Vec::new();
    for nth in 0..servers / 2 {
        let kind = failure(draw, (first + nth) % servers);
        faults.push(PlannedFault { at_ms: draw.between_ms(0, latest_fault_ms), kind });
    }
    Plan { faults, has_healthy_majority: true, ..Plan::calm(seed, servers, clients, draw) }
}

fn failure(draw: &mut Draw, server: usize) -> PlannedFaultKind {
    let ms = draw.between_ms(1_000, 20_000);
    match draw.below(5) {
        0 => PlannedFaultKind::Restart { server, down_ms: ms, keeps: draw.chance(50) },
        1 => PlannedFaultKind::Freeze { server, ms },
        _ => PlannedFaultKind::Impair { server, impairment: Impairment::draw(draw), ms },
    }
}
