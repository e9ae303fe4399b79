//! Liveness: continues from a state without further faults.
//!
//! Everything in transit arrives, timers fire when due, connections are reopened, and holders
//! release at once. Time passes only when nothing else can happen. To the server, a crashed client
//! still looks alive, so each of its entries costs a grant.

use crate::{
    attempt::Phase,
    check::waiters,
    ids::Line,
    random::Random,
    state::QueueState,
    step::QueueStep,
    violation::{Kind, Violation},
    world::World,
};

/// What happens to requests on connections that have ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Old {
    /// They arrive first.
    Arrive,
    /// They never arrive, since the server notices the end at once.
    Never,
    /// They arrive at any time, and everything else happens in random order.
    Mixed,
}

/// Continues from a state in each of these ways until no client waits. Returns the largest number
/// of ticks, or the broken rule with the steps that lead to it.
pub(crate) fn longest_wait(
    world: &impl World<State = QueueState, Step = QueueStep>,
    patience: u8,
    state: &QueueState,
    seed: usize,
) -> Result<u8, (Violation, Vec<QueueStep>)> {
    let seed = u64::try_from(seed).unwrap_or(u64::MAX);
    let mut longest = 0;
    for old in [Old::Arrive, Old::Never, Old::Mixed] {
        let mut way = Vec::new();
        let ticks = fair(world, patience, state, old, seed, &mut way);
        longest = longest.max(ticks.map_err(|broken| (broken, way))?);
    }
    Ok(longest)
}

/// Continues from a state, fairly and without faults, until no client waits. Returns the number of
/// ticks. Appends the steps to `way` in any case.
fn fair(
    world: &impl World<State = QueueState, Step = QueueStep>,
    patience: u8,
    state: &QueueState,
    old: Old,
    seed: u64,
    way: &mut Vec<QueueStep>,
) -> Result<u8, Violation> {
    let mut state = state.clone();
    let mut random = Random::new(seed);
    let mut take = |state: &mut QueueState, step| {
        way.push(step);
        world.take(state, step)
    };
    if old == Old::Never {
        for line in ended(&state) {
            take(&mut state, QueueStep::Notice(line))?;
        }
    }
    let mut ticks = 0;
    let mut steps = Vec::new();
    for _ in 0..MAX_STEPS {
        if waiters(&state).next().is_none() {
            return Ok(ticks);
        }
        world.steps(&state, &mut steps);
        keep_needed(&state, old, &mut steps);
        let nth = if old == Old::Mixed { random.below(steps.len()) } else { 0 };
        if let Some(step) = steps.get(nth) {
            take(&mut state, *step)?;
        } else if ticks < patience {
            ticks += 1;
            take(&mut state, QueueStep::Tick)?;
        } else {
            break;
        }
    }
    let waiting: Vec<_> = waiters(&state).map(|who| who.to_string()).collect();
    Err(Violation::new(Kind::Stuck, format!("{} after {ticks} ticks", waiting.join(", "))))
}

/// Keeps only the steps that must happen eventually.
fn keep_needed(state: &QueueState, old: Old, steps: &mut Vec<QueueStep>) {
    let ended: Vec<_> = ended(state).collect();
    steps.retain(|step| match step {
        QueueStep::Run(line) => old != Old::Never || !ended.contains(line),
        QueueStep::Deliver(_)
        | QueueStep::Poll(_)
        | QueueStep::Reconnect(_)
        | QueueStep::ForeignRelease => true,
        QueueStep::Release(who) => state.attempt(*who).phase == Phase::Holding,
        _ => false,
    });
    let is_old = |step: &QueueStep| matches!(step, QueueStep::Run(line) if ended.contains(line));
    steps.sort_by_key(|step| !is_old(step));
}

/// The ended connections of live clients, whose end the server will notice.
fn ended(state: &QueueState) -> impl Iterator<Item = Line> + use<> {
    let clients = (0..).zip(&state.clients);
    let live = clients.filter(|(_, client)| !client.crashed);
    let lines = live.flat_map(|(client, _)| {
        state.lines(client).filter(move |line| state.current(client) != Some(*line))
    });
    lines.collect::<Vec<_>>().into_iter()
}

/// More than any queue in a model needs.
const MAX_STEPS: usize = 2_000;
