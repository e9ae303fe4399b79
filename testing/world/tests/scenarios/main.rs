//! Scenarios: the real client in a simulated world, on virtual time.
//!
//! Each folder is a subject, and each file in it a topic. Times here are exact, so a scenario may
//! assert them. `crates/tenure/tests/ORIGINS.md` names the reports that scenarios come from.

#![expect(clippy::unwrap_used, reason = "the helpers of tests fail as the tests do")]

mod connection;
mod contract;
mod data;
mod handles;
mod lease;
mod quorum;
mod replicas;
mod routing;
mod topology;
mod waiting;

use std::time::Duration;

use tenure_world::{Deployment, Setup, World};

/// A TTL that is longer than every story: a missing key was deleted, and has not expired.
const LONG: Duration = secs(3_600);

const fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

const fn secs(secs: u64) -> Duration {
    Duration::from_secs(secs)
}

/// Tells a story in each of these setups, each time in a new world.
fn in_each(setups: impl IntoIterator<Item = Setup>, story: impl Fn(&World, &Deployment)) {
    for setup in setups {
        let world = World::new();
        story(&world, &world.deploy(setup));
    }
}
