//! Random walks, for models with too many states to search.

use crate::{
    config::Config,
    model::Model,
    random::Random,
    report::{Counterexample, Report, TakenSteps},
    state::QueueState,
    step::QueueStep,
    world::World,
};

/// Takes `walks` random walks of up to `steps` steps, and tests liveness from the end of each. The
/// same seed gives the same walks.
#[must_use]
pub fn walk(config: Config, walks: usize, steps: usize, seed: u64) -> Report {
    let model = Model::new(config);
    let mut random = Random::new(seed);
    let mut report = Report { capped: true, ..Report::default() };
    let mut taken = TakenSteps::new();
    for _ in 0..walks {
        let mut state = QueueState::new(&config);
        let mut way = Vec::new();
        let mut outcome = Ok(());
        // Some walks end early, so that liveness is also tested from intermediate states.
        for _ in 0..=random.below(steps) {
            let Some(step) = choose(&model, &state, &mut random) else { break };
            way.push(step);
            taken.record(step);
            outcome = model.take(&mut state, step);
            if outcome.is_err() {
                break;
            }
        }
        report.states += way.len();
        report.depth = report.depth.max(way.len());
        let seed = random.below(usize::MAX);
        let tried = outcome.map_err(|violation| (violation, Vec::new()));
        let tried = tried.and_then(|()| model.try_liveness(&state, seed, &mut report));
        if let Err((violation, rest)) = tried {
            let steps = way.len();
            way.extend(rest);
            report.found = Some(Counterexample { violation, steps, trace: model.trace(&way) });
            break;
        }
    }
    report.kinds_of_step = taken.kinds();
    report
}

/// Prefers steps that make progress. Otherwise a walk would use up its faults and its time at the
/// beginning.
fn choose(model: &Model, state: &QueueState, random: &mut Random) -> Option<QueueStep> {
    let mut steps = Vec::new();
    model.steps(state, &mut steps);
    let forward = random.below(4) != 0;
    let goes = |step: &QueueStep| {
        matches!(
            step,
            QueueStep::Begin(_)
                | QueueStep::Run(_)
                | QueueStep::Deliver(_)
                | QueueStep::Poll(_)
                | QueueStep::Reconnect(_)
        )
    };
    if forward && steps.iter().any(goes) {
        steps.retain(goes);
    }
    steps.get(random.below(steps.len())).copied()
}
