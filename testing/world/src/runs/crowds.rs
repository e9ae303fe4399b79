//! Plans with more callers than a lock can serve, at servers that take time for each command.

use tenure_core::Share;

use super::plan::{ClientPlan, HoldEnd, Plan, PlannedHold, fault};
use crate::random::Draw;

/// Callers ask for one lock again and again, and most of them give up. The servers could not keep
/// up if each of those joined the queue and left it.
pub(super) fn crowd(seed: u64, draw: &mut Draw) -> Plan {
    let servers = draw.one_of(&[1, 1, 1, 3]);
    let shares = match draw.below(4) {
        0 if servers == 1 => [Share::new(1, 2); 2],
        1 if servers == 1 => [None, Some(Share::READER)],
        _ => [None; 2],
    };
    let hosts = draw.between(2, 3);
    let host = |draw: &mut Draw| {
        let holds = (0..CALLS).map(|nth| call(draw, shares, nth == 0)).collect();
        ClientPlan { drift_ppm: 0, tasks: draw.between(60, 90) / hosts, holds }
    };
    let mut clients: Vec<_> = (0..hosts).map(|_| host(draw)).collect();
    let first_patient_ms = draw.between_ms(1, 2_000);
    // They arrive within the reach of a head start, and must keep their order.
    for nth in 0..3 {
        let pause_ms = first_patient_ms + 7 * nth;
        let patient = PlannedHold { pause_ms, stagger_ms: 20, ..PlannedHold::BRIEF };
        clients.push(ClientPlan::once(2, patient));
    }
    // The scripts of shares call twice as many commands.
    let cost_us = draw.between_ms(150, 300) / if shares == [None; 2] { 1 } else { 2 };
    Plan { cost_us, ..Plan::calm(seed, servers, clients, draw) }
}

/// The same under faults at random.
pub(super) fn crowd_under_faults(seed: u64, draw: &mut Draw) -> Plan {
    let mut plan = crowd(seed, draw);
    for _ in 0..draw.between(1, 4) {
        let mut fault = fault(draw, plan.clients.len(), plan.servers, 1, 0);
        fault.at_ms = draw.between_ms(0, 2_500);
        plan.faults.push(fault);
    }
    plan.faults.sort_by_key(|fault| fault.at_ms);
    plan
}

fn call(draw: &mut Draw, shares: [Option<Share>; 2], is_first: bool) -> PlannedHold {
    let patience_ms = draw.between_ms(100, 250);
    let is_cancelled = draw.chance(50);
    PlannedHold {
        stagger_ms: if is_first { draw.spread(20) } else { 0 },
        share: draw.one_of(&shares),
        wait_ms: (!is_cancelled).then_some(patience_ms),
        cancelled_after_ms: is_cancelled.then_some(patience_ms),
        hold_ms: draw.between_ms(20, 40),
        end: draw.one_of(&[HoldEnd::Release, HoldEnd::Drop]),
        ..PlannedHold::BRIEF
    }
}

/// The calls of each task, which take about 2.5 s together.
const CALLS: usize = 14;
