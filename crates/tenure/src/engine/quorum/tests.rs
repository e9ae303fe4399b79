//! Runs the cases that the Go client runs, too. `testing/quorum/README.md` describes them.

use std::{collections::BTreeMap, fs, iter, path::Path, time::Duration};

use tenure_core::{
    Attempt, Confirmation, FencingToken, Held, NodeId, Outcome, Quorum, Timestamp, Ttl, TtlLeft,
    Vote, proposal, wire,
};

use super::{
    majority::MajorityCount,
    placement::{NodeHold, Placement},
};
use crate::{
    engine::lease::{KeyState, Verdict},
    error::{NodeError, NodeErrorKind},
};

#[test]
fn the_rules_pass_the_cases_that_both_clients_share() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../testing/quorum/cases.txt");
    let text = format!("\n{}", fs::read_to_string(path).unwrap());
    assert!(text.contains("\ncase "), "no case was found");
    for case in text.split("\ncase ").skip(1) {
        let (name, lines) = case.split_once('\n').unwrap();
        let mut client = Client::new(3);
        for line in lines.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
            let (step, expected) = line.split_once(": ").unwrap_or((line, ""));
            client.now = client.now + Duration::from_nanos(1);
            match step.split(' ').collect::<Vec<_>>().as_slice() {
                ["expect", subject @ ..] => {
                    assert_eq!(client.conclude(subject), expected, "{name}: {step}");
                }
                step => client.take(step),
            }
        }
    }
}

struct Client {
    quorum: Quorum,
    now: Timestamp,
    attempt: Attempt,
    placement: Placement,
    renewals: BTreeMap<String, Timestamp>,
}

impl Client {
    fn new(nodes: usize) -> Self {
        let quorum = Quorum::new(nodes).unwrap();
        let ttl = Ttl::new(Duration::from_secs(10)).unwrap();
        let sent = Timestamp::default();
        // The grace is as long as the votes have taken, so it outlasts the nanoseconds of all steps.
        let now = sent + Duration::from_millis(1);
        Self {
            quorum,
            now,
            attempt: Attempt::new(sent, quorum, ttl, Duration::ZERO),
            placement: Placement::new(vec![NodeHold::default(); nodes], now),
            renewals: BTreeMap::new(),
        }
    }

    fn take(&mut self, step: &[&str]) {
        let Self { now, attempt, placement, renewals, .. } = self;
        match step {
            ["servers", count] => *self = Self::new(count.parse().unwrap()),
            ["votes", answers @ ..] => {
                for (index, answer) in answers.iter().enumerate() {
                    attempt.handle_vote(*now, NodeId(index), vote(answer));
                }
            }
            ["vote", index, answer] => attempt.handle_vote(*now, node(index), vote(answer)),
            ["grace-ends"] => {
                *now = attempt.poll_timer().unwrap();
                attempt.handle_time(*now);
            }
            ["confirmed", index, answer] => {
                attempt.handle_confirmed(*now, node(index), confirmation(answer));
            }
            ["granted", indices @ ..] => {
                for index in indices {
                    placement.voted(node(index));
                }
            }
            ["repaired", index] => placement.reported(*now, node(index), true),
            ["send", name] => _ = renewals.insert((*name).to_owned(), *now),
            ["prove", name] => placement.prove(renewals[*name]),
            _ => panic!("unknown step: {step:?}"),
        }
    }

    fn conclude(&mut self, subject: &[&str]) -> String {
        match subject {
            ["outcome"] => match self.attempt.outcome() {
                None => "pending".to_owned(),
                Some(Outcome::Acquired(token)) => token.get().to_string(),
                Some(Outcome::Held(_)) => "taken".to_owned(),
                Some(Outcome::Unknown { .. }) => "unknown".to_owned(),
                Some(Outcome::TooLate) => "too late".to_owned(),
            },
            ["confirmations"] => {
                let asked: Vec<_> = iter::from_fn(|| self.attempt.poll_confirm()).collect();
                let Some((_, token)) = asked.first() else { return "none".to_owned() };
                let nodes: Vec<_> = asked.iter().map(|(node, _)| node.0.to_string()).collect();
                format!("{} at {}", token.get(), nodes.join(" "))
            }
            ["proposal", seen, clock] => {
                let seen = (*seen != "none").then(|| token(seen));
                proposal(seen, clock.parse().unwrap()).get().to_string()
            }
            ["verdict", answers @ ..] => self.verdict(answers).to_owned(),
            ["renewed", index, answer] => self.renewed(node(index), answer).to_owned(),
            _ => panic!("unknown expectation: {subject:?}"),
        }
    }

    fn verdict(&self, answers: &[&str]) -> &'static str {
        let mut majority = MajorityCount::new(self.quorum);
        for answer in answers {
            majority.add(key_state(answer));
        }
        match majority.verdict() {
            None => "pending",
            Some(Verdict::Ours) => "ours",
            Some(Verdict::Gone) => "gone",
            Some(Verdict::Other(_)) => "taken",
            Some(Verdict::AlreadyReleased) => "already released",
            Some(Verdict::Indeterminate(_)) => "unknown",
        }
    }

    fn renewed(&mut self, node: NodeId, answer: &str) -> &'static str {
        match self.placement.renewed(self.now, node, key_state(answer), false) {
            KeyState::Ours => "ours",
            KeyState::Gone => "gone",
            KeyState::Other(_) => "taken",
            KeyState::AlreadyReleased => "already released",
            KeyState::Indeterminate(_) => "unknown",
        }
    }
}

fn vote(answer: &str) -> Vote {
    match answer {
        "taken" => Vote::Refused { held: rival(), last_fencing_token: None },
        "unknown" => Vote::Unknown,
        digits => Vote::Granted(token(digits)),
    }
}

fn confirmation(answer: &str) -> Option<Confirmation> {
    match answer {
        "gone" => Some(Confirmation::Gone),
        "taken" => Some(Confirmation::Other(rival())),
        "unknown" => None,
        digits => Some(Confirmation::Ours(token(digits))),
    }
}

fn key_state(answer: &str) -> KeyState {
    match answer {
        "ours" => KeyState::Ours,
        "gone" => KeyState::Gone,
        "taken" => KeyState::Other(rival().holder),
        "unknown" => KeyState::Indeterminate(NodeError::new(&"n".into(), NodeErrorKind::TimedOut)),
        _ => panic!("unknown answer: {answer}"),
    }
}

fn rival() -> Held {
    wire::held(wire::holder(b"x"), TtlLeft::Never)
}

fn token(digits: &str) -> FencingToken {
    FencingToken::new(digits.parse().unwrap()).unwrap()
}

fn node(index: &str) -> NodeId {
    NodeId(index.parse().unwrap())
}
