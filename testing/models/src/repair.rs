//! The repair of a lease on three servers: from when on a restored key may count.
//!
//! A holder begins with two keys. Any key may vanish at any time, and a rival may hold the lock
//! whenever a majority is free. The holder may renew and repair at any moment, so the search covers
//! every schedule of retries. Each server executes its requests in order, and each reply arrives
//! later. No renewal that was sent after a rival's hold may succeed.
//!
//! Requests that outlive their connection are not modelled; `testing/world` has those.

use std::hash::{DefaultHasher, Hash, Hasher};

use crate::{Kind, Limits, Report, Violation, print::digest, search::search_world, world::World};

/// When a restored key begins to count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rule {
    /// The rule of the engine: once a renewal succeeds that was sent after the repair's reply.
    AfterLaterRenewal,
    /// With the repair's reply.
    AtOnce,
    /// Once any renewal succeeds after the repair's reply, even one that was sent before.
    AfterAnyRenewal,
    /// The rule of the engine, but a server that counts goes on counting if it is repaired again.
    WithoutReset,
}

/// What the holder knows about its key on a server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Key {
    #[default]
    Missing,
    Restored,
    /// Restored before the current renewal was sent.
    BeingProved,
    Counts,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Message {
    Renew,
    Repair,
    Renewed,
    Gone,
    Repaired,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Server {
    has_key: bool,
    known: Key,
    in_transit: Option<Message>,
}

#[derive(Clone, Copy, Debug, Default, Hash)]
struct State {
    servers: [Server; 3],
    /// For the current renewal.
    votes: usize,
    rival_has_held: bool,
    is_renewal_after_rival: bool,
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Renew,
    Repair(usize),
    Deliver(usize),
    LoseKey(usize),
    RivalHolds,
}

const MAJORITY: usize = 2;

impl Rule {
    fn deliver(self, state: &mut State, index: usize) -> Result<(), Violation> {
        let server = &mut state.servers[index];
        match server.in_transit.take().expect("a message") {
            Message::Renew if server.has_key => server.in_transit = Some(Message::Renewed),
            Message::Renew => server.in_transit = Some(Message::Gone),
            Message::Repair => {
                server.has_key = true;
                server.in_transit = Some(Message::Repaired);
            }
            Message::Gone => server.known = Key::Missing,
            Message::Repaired => server.known = server.known.max(self.restored()),
            Message::Renewed if server.known == Key::Counts => return count_vote(state),
            Message::Renewed => {}
        }
        Ok(())
    }

    const fn restored(self) -> Key {
        match self {
            Self::AfterLaterRenewal | Self::WithoutReset => Key::Restored,
            Self::AfterAnyRenewal => Key::BeingProved,
            Self::AtOnce => Key::Counts,
        }
    }
}

fn count_vote(state: &mut State) -> Result<(), Violation> {
    state.votes += 1;
    if state.votes != MAJORITY {
        return Ok(());
    }
    if state.is_renewal_after_rival {
        return Err(Violation::new(Kind::TwoBelieve, "a lease outlived a rival's hold".to_owned()));
    }
    for server in state.servers.iter_mut().filter(|server| server.known == Key::BeingProved) {
        server.known = Key::Counts;
    }
    Ok(())
}

/// Abandons the previous renewal. A server that is being repaired does not answer this one in time.
fn renew(state: &mut State) {
    state.votes = 0;
    state.is_renewal_after_rival = state.rival_has_held;
    for server in &mut state.servers {
        if !matches!(server.in_transit, Some(Message::Repair | Message::Repaired)) {
            server.in_transit = Some(Message::Renew);
        }
        if server.known == Key::Restored {
            server.known = Key::BeingProved;
        }
    }
}

impl World for Rule {
    type State = State;
    type Step = Step;

    fn first(&self) -> State {
        let granted = Server { has_key: true, known: Key::Counts, in_transit: None };
        State { servers: [granted, granted, Server::default()], ..State::default() }
    }

    fn steps(&self, state: &State, steps: &mut Vec<Step>) {
        steps.clear();
        steps.push(Step::Renew);
        for (index, server) in state.servers.iter().enumerate() {
            steps.push(Step::LoseKey(index));
            steps.push(server.in_transit.map_or(Step::Repair(index), |_| Step::Deliver(index)));
        }
        if state.servers.iter().filter(|server| !server.has_key).count() >= MAJORITY {
            steps.push(Step::RivalHolds);
        }
    }

    fn take(&self, state: &mut State, step: Step) -> Result<(), Violation> {
        match step {
            Step::Renew => renew(state),
            Step::Repair(index) => {
                state.servers[index].in_transit = Some(Message::Repair);
                if *self != Self::WithoutReset {
                    state.servers[index].known = Key::Missing;
                }
            }
            Step::Deliver(index) => return self.deliver(state, index),
            Step::LoseKey(index) => state.servers[index].has_key = false,
            Step::RivalHolds => state.rival_has_held = true,
        }
        Ok(())
    }

    fn in_words(_before: &State, step: Step, after: &State) -> String {
        format!("{step:?}  [{after:?}]")
    }
}

fn search(rule: Rule) -> Report {
    let limits = Limits { liveness_every: 0, ..Limits::default() };
    search_world(&rule, limits, |state| {
        // Servers are interchangeable.
        let mut state = *state;
        state.servers.sort_unstable();
        let mut hasher = DefaultHasher::new();
        state.hash(&mut hasher);
        digest(&hasher.finish().to_le_bytes())
    })
}

#[test]
fn no_schedule_of_repairs_hides_the_hold_of_a_rival() {
    let report = search(Rule::AfterLaterRenewal);
    report.assert_sound_in_all_states(&["Renew", "Repair", "Deliver", "LoseKey", "RivalHolds"]);
}

#[test]
fn simpler_ways_to_count_a_restored_key_hide_the_hold_of_a_rival() {
    for rule in [Rule::AtOnce, Rule::AfterAnyRenewal, Rule::WithoutReset] {
        let report = search(rule);
        assert!(report.found.is_some(), "{rule:?}: {report}");
    }
}
