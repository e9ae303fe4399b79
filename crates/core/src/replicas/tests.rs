//! Runs the cases that the Go client runs, too. `testing/replicas/README.md` describes them.

use std::{fmt::Write as _, fs, mem, path::Path, time::Duration};

use super::{AddressChecks, Listing, Name, Replicas, Verdict, Wait, Warning, Witness};
use crate::Timestamp;

#[test]
fn the_rule_for_replicas_passes_the_cases_that_both_clients_share() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../testing/replicas/cases.txt");
    let text = fs::read_to_string(path).unwrap();
    let cases: Vec<_> = text.split("\ncase ").skip(1).collect();
    assert!(!cases.is_empty(), "no case was found");
    for case in cases {
        let (name, steps) = case.split_once('\n').unwrap();
        let mut bench = Bench { now: Timestamp::default() + span("100000"), ..Bench::default() };
        for step in steps.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
            let words: Vec<_> = step.split(' ').collect();
            match words.as_slice() {
                ["expect", question, wanted] => {
                    assert_eq!(bench.answer(question), *wanted, "{name}: {step}");
                }
                step => bench.take(step),
            }
        }
    }
}

#[derive(Default)]
struct Bench {
    replicas: Replicas,
    address_checks: AddressChecks,
    now: Timestamp,
    info: String,
    witness: Witness,
    round_trip: Duration,
    connected: Option<Timestamp>,
    verdict: Option<Verdict>,
    warnings: Vec<String>,
}

impl Bench {
    fn take(&mut self, step: &[&str]) {
        match step {
            ["primary", offset, followers @ ..] => self.info = info("master", offset, followers),
            ["demoted"] => self.info = info("slave", "100", &["a:1=100/0"]),
            ["syncs", count] => {
                let connected = self.info.matches(":ip=").count();
                let stats = format!("sync_full:1\r\nsync_partial_ok:{}\r\n", number(count) - 1);
                write!(self.info, "connected_slaves:{connected}\r\n{stats}").unwrap();
            }
            ["hidden"] => self.info.clear(),
            ["sentinels", heard, silence, flags @ ..] => {
                self.witness = Witness::Sentinels {
                    since_heard: (*heard != "-").then(|| span(heard)),
                    longest_silence: span(silence),
                    is_failing_over: flags == ["failing-over"],
                };
            }
            ["cluster-failed"] => self.witness = Witness::ReplicasFailed,
            ["look"] => self.take(&["look", "0"]),
            ["look", age] => {
                let sent = self.now.before(span(age));
                let listing = Listing::read(&self.info);
                self.replicas.record_look(self.now, sent, &listing, || self.witness);
            }
            ["look-after", ms] => {
                self.take(&["pass", ms]);
                self.take(&["look"]);
            }
            ["connect"] => self.connected = Some(self.now),
            ["wait", count, took] => self.wait(count.parse().ok(), span(took)),
            ["distance", ms] => self.round_trip = span(ms),
            ["times", count, step @ ..] => {
                (0..count.parse::<u32>().unwrap()).for_each(|_| self.take(step));
            }
            ["pass", ms] => self.now = self.now + span(ms),
            _ => panic!("unknown step {step:?}"),
        }
    }

    fn wait(&mut self, count: Option<usize>, took: Duration) {
        let wait = Wait {
            asked: self.replicas.to_ask_for(),
            timeout: span("1000"),
            sent: self.now,
            connected: self.connected,
            round_trip: self.round_trip,
            count,
        };
        self.now = self.now + took;
        let listing = Listing::read(&self.info);
        let (verdict, warning) = self.replicas.judge(self.now, wait, &listing, || self.witness);
        self.verdict = Some(verdict);
        if matches!(warning, Some(Warning::GaveUp(_))) {
            self.address_checks.restart(self.now);
        }
        self.warnings.extend(warning.map(|warning| match warning {
            Warning::GaveUp(names) => format!("gave-up-{}", list(names.iter().map(word))),
            Warning::Stalled => "stalled".to_owned(),
            Warning::NoWait => "no-wait".to_owned(),
            Warning::Slow => "slow".to_owned(),
        }));
    }

    fn answer(&mut self, question: &str) -> String {
        match question {
            "counted" => list(self.replicas.counted().map(word)),
            "asks" => self.replicas.to_ask_for().to_string(),
            "verdict" => match self.verdict.unwrap() {
                Verdict::Confirmed => "confirmed".to_owned(),
                Verdict::Lagging => "lagging".to_owned(),
                Verdict::InDoubt => "in-doubt".to_owned(),
            },
            "warnings" => list(mem::take(&mut self.warnings)),
            "wait" => if self.replicas.must_confirm() { "yes" } else { "no" }.to_owned(),
            "whole-info" => {
                if self.replicas.watches_departures() { "yes" } else { "no" }.to_owned()
            }
            "look" => if self.replicas.take_due_look(self.now) { "yes" } else { "no" }.to_owned(),
            "check" => if self.address_checks.take_due(self.now) { "yes" } else { "no" }.to_owned(),
            _ => panic!("unknown question {question:?}"),
        }
    }
}

fn info(role: &str, offset: &str, followers: &[&str]) -> String {
    let mut text = format!("# Replication\r\nrole:{role}\r\nslave_priority:100\r\n");
    for (index, follower) in followers.iter().enumerate() {
        let state = if follower.ends_with('!') { "send_bulk" } else { "online" };
        let words: Vec<_> = follower.split([':', '=', '/', '!']).collect();
        let [ip, port, offset, lag, ..] = words[..] else { panic!("no follower: {follower}") };
        let fields = format!("ip={ip},port={port},state={state},offset={offset},lag={lag}");
        write!(text, "slave{index}:{fields}\r\n").unwrap();
    }
    format!("{text}master_repl_offset:{offset}\r\n")
}

fn word(name: &Name) -> String {
    if *name == Name::default() { "?".to_owned() } else { name.to_string() }
}

fn list(words: impl IntoIterator<Item = String>) -> String {
    let words: Vec<_> = words.into_iter().collect();
    if words.is_empty() { "none".to_owned() } else { words.join(",") }
}

fn span(ms: &str) -> Duration {
    Duration::from_millis(number(ms))
}

fn number(digits: &str) -> u64 {
    digits.parse().unwrap()
}
