//! A lease on three servers that is neither renewed nor released, while its checks and repairs go
//! on. The rule is that of `go/internal/quorum/renew.go`.
//!
//! The lease begins with two keys, and any key may vanish at any time. A check that a majority
//! confirms proves all keys, and allows a repair of the missing ones at any later time. A TTL counts
//! from the arrival of its request, so a repaired key ends later than the others by that delay.
//! After the lease's TTL and one such delay, a majority must be free.
//!
//! A check is a single step here; `repair.rs` has the orders of its messages.

use crate::{
    Kind, Limits, Report, Violation, print::print_fields, search::search_world, world::World,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rule {
    /// The rule of the Go client: a repair asks for the time until the lease's expiry, and a check
    /// extends nothing. Both stop at the expiry. The others differ in one point.
    TimeLeft,
    RepairWithWholeTtl,
    CheckWithWholeTtl,
    /// The client takes a confirmed check for a renewal.
    CheckMovesExpiry,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Server {
    key_left: u8,
    counts: bool,
    needs_repair: bool,
    repair: Option<Repair>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Repair {
    ttl: u8,
    sent: u8,
}

#[derive(Clone, Copy, Debug, Hash)]
struct State {
    servers: [Server; 3],
    now: u8,
    expiry: u8,
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Check,
    Repair(usize),
    RepairArrives(usize),
    LoseKey(usize),
    Tick,
}

const MAJORITY: usize = 2;
/// In ticks: long enough for a delayed repair of each server in turn.
const TTL: u8 = 4;
/// A repair that takes more ticks is lost.
const MAX_DELAY: u8 = 1;

impl Rule {
    fn check(self, state: &mut State) {
        for server in &mut state.servers {
            server.counts &= server.key_left > 0;
            if self == Self::CheckWithWholeTtl && server.key_left > 0 {
                server.key_left = TTL;
            }
        }
        if state.servers.iter().filter(|server| server.counts).count() < MAJORITY {
            return;
        }
        for server in &mut state.servers {
            server.counts = server.key_left > 0;
            server.needs_repair = !server.counts && server.repair.is_none();
        }
        if self == Self::CheckMovesExpiry {
            state.expiry = state.now + TTL;
        }
    }
}

impl World for Rule {
    type State = State;
    type Step = Step;

    fn first(&self) -> State {
        let granted = Server { key_left: TTL, counts: true, ..Server::default() };
        State { servers: [granted, granted, Server::default()], now: 0, expiry: TTL }
    }

    fn steps(&self, state: &State, steps: &mut Vec<Step>) {
        steps.clear();
        let is_valid = state.now < state.expiry;
        if is_valid {
            steps.push(Step::Check);
        }
        for (index, server) in state.servers.iter().enumerate() {
            steps.push(Step::LoseKey(index));
            if server.repair.is_some() {
                steps.push(Step::RepairArrives(index));
            } else if server.needs_repair && is_valid {
                steps.push(Step::Repair(index));
            }
        }
        if state.now < 2 * TTL {
            steps.push(Step::Tick);
        }
    }

    fn take(&self, state: &mut State, step: Step) -> Result<(), Violation> {
        match step {
            Step::Check => self.check(state),
            Step::Repair(index) => {
                let left = state.expiry - state.now;
                let ttl = if *self == Self::RepairWithWholeTtl { TTL } else { left };
                state.servers[index].needs_repair = false;
                state.servers[index].repair = Some(Repair { ttl, sent: state.now });
            }
            Step::RepairArrives(index) => {
                let server = &mut state.servers[index];
                server.key_left = server.repair.take().expect("a repair").ttl;
            }
            Step::LoseKey(index) => state.servers[index].key_left = 0,
            Step::Tick => {
                state.now += 1;
                for server in &mut state.servers {
                    server.key_left = server.key_left.saturating_sub(1);
                    server.repair.take_if(|repair| state.now > repair.sent + MAX_DELAY);
                }
            }
        }
        let keys = state.servers.iter().filter(|server| server.key_left > 0).count();
        if state.now >= TTL + MAX_DELAY && keys >= MAJORITY {
            return Err(Violation::new(Kind::Stuck, "a lease outlived its TTL".to_owned()));
        }
        Ok(())
    }

    fn in_words(_before: &State, step: Step, after: &State) -> String {
        format!("{step:?}  [{after:?}]")
    }
}

fn search(rule: Rule) -> Report {
    search_world(&rule, Limits { liveness_every: 0, ..Limits::default() }, |state| {
        // Servers are interchangeable.
        let mut state = *state;
        state.servers.sort_unstable();
        print_fields(&state)
    })
}

#[test]
fn repairs_and_checks_keep_no_abandoned_lease_alive() {
    let report = search(Rule::TimeLeft);
    report.assert_sound_in_all_states(&["Check", "Repair", "RepairArrives", "LoseKey", "Tick"]);
}

#[test]
fn a_whole_ttl_prolongs_an_abandoned_lease() {
    for rule in [Rule::RepairWithWholeTtl, Rule::CheckWithWholeTtl, Rule::CheckMovesExpiry] {
        let report = search(rule);
        assert!(report.found.is_some(), "{rule:?}: {report}");
    }
}
