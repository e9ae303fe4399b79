//! The scenarios that tenure's clients in all languages must pass, against real servers.
//!
//! A scenario gives orders to the clients' programs, and waits for answers and for states of the
//! servers. It asserts no time. Unless it needs an expiry or a quorum, the servers' clock stands
//! still, so a key that goes was released, and no grant runs out however busy the host is.

mod faults;
mod holding;
mod kinds;
mod list;
mod scene;
mod waiting;

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};

use tenure_testkit::{Clock, Deployment, DeploymentBuilder, Setup};

use self::list::SCENARIOS;
use self::scene::Scene;
use crate::{OwnClient, Trouble, build_go_program, cases};

/// A case spends most of its time waiting.
const CASES_PER_PROCESSOR: usize = 3;

const QUORUM: Setup = Setup::Quorum(3);

/// Reads `[FILTER]`, and runs the cases whose names contain it. Returns whether all passed.
///
/// # Errors
/// If no case matches, or Go is not installed.
pub fn run(args: &[String]) -> Result<bool, Trouble> {
    let filter = args.join(" ");
    build_go_program()?;
    // Cases share their servers, and each has keys of its own.
    let mut shared = HashMap::<_, Arc<OnceLock<Deployment>>>::new();
    let mut trials = Vec::new();
    for scenario in SCENARIOS {
        for &client in scenario.clients {
            for &setup in setups_of(client) {
                if setup == QUORUM && !scenario.suits_quorum {
                    continue;
                }
                let name = format!("{}, {setup}: {}", client.name(), scenario.name);
                let servers = Arc::clone(shared.entry((setup, scenario.needs_expiry)).or_default());
                trials.push(cases::new(name, move || {
                    let servers = servers.get_or_init(|| start(setup, scenario.needs_expiry));
                    Ok((scenario.play)(&Scene::new(client, servers)?)?)
                }));
            }
        }
    }
    cases::run(trials, &filter, CASES_PER_PROCESSOR)
}

/// The other clients run the library's engine, whose own tests cover all setups.
fn setups_of(client: OwnClient) -> &'static [Setup] {
    if client == OwnClient::Go {
        return &[Setup::Server, Setup::Cluster, Setup::Sentinel, QUORUM];
    }
    &[Setup::Server]
}

/// A setup with the fewest replicas that it needs.
pub(crate) fn smallest(setup: Setup) -> DeploymentBuilder {
    Deployment::builder(setup).replicas(usize::from(setup == Setup::Sentinel))
}

fn start(setup: Setup, needs_expiry: bool) -> Deployment {
    let clock = Clock::new();
    let servers = smallest(setup).clock(clock.clone()).start();
    // To the library, a clock that stands still has stepped, which costs a server its vote.
    if !needs_expiry && setup != QUORUM {
        clock.freeze();
    }
    servers
}
