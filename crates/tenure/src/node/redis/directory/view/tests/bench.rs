//! Stands in for the driver, and runs the steps of a case.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use tenure_core::{Timestamp, replicas::Witness, topology::HostPort};

use super::events::{self, at};
use crate::{
    error::{NodeError, NodeErrorKind},
    node::redis::directory::view::{Action, Ask, Event, Finding, Proof, Question, Source, View},
};

pub(super) struct Bench {
    view: View,
    now: Timestamp,
    is_in_use: bool,
    open: Vec<OpenQuestion>,
    sent: usize,
    /// The hosts whose connection has been asked for the primary.
    subscribed: BTreeSet<String>,
    /// The event with which a host always answers.
    habits: BTreeMap<String, String>,
    reports: Vec<String>,
}

struct OpenQuestion {
    host: String,
    ask: Ask,
    timeout_at: Timestamp,
}

impl Bench {
    /// Runs the first step of a case.
    pub(super) fn start(step: &str) -> Self {
        let now = Timestamp::default() + Duration::from_secs(1_000);
        let (kind, hosts) = split_word(step);
        let listed: Vec<_> = hosts.split(' ').map(at).collect();
        let view = match kind {
            "cluster" => View::of_cluster(now, "cluster".into(), &listed),
            "sentinels" => View::of_sentinels(now, &listed),
            _ => panic!("a case begins with its client"),
        };
        let mut bench = Self {
            view,
            now,
            is_in_use: true,
            open: Vec::new(),
            sent: 0,
            subscribed: BTreeSet::new(),
            habits: BTreeMap::new(),
            reports: Vec::new(),
        };
        bench.advance();
        bench
    }

    pub(super) fn run(&mut self, step: &str) {
        if let Some((hosts, event)) = step.split_once(": ") {
            return self.run_event(hosts, event);
        }
        match split_word(step) {
            ("release", "") => self.is_in_use = false,
            ("request", fate) => {
                self.view.note_request(self.now);
                assert_eq!(self.view.holds_requests(), fate == "waits");
            }
            ("refresh", "") => self.view.refresh(),
            ("pass", ms) => self.pass(ms.parse().unwrap()),
            ("struggle", ms) => {
                for _ in 0..ms.parse::<u64>().unwrap() / 50 {
                    self.view.note_request(self.now);
                    self.view.refresh();
                    self.advance();
                    self.pass(50);
                }
            }
            ("stall", ms) => {
                self.now = self.now + Duration::from_millis(ms.parse().unwrap());
                return;
            }
            ("expect", expectation) => return self.expect(expectation),
            _ => panic!("unknown step"),
        }
        self.advance();
    }

    fn run_event(&mut self, hosts: &str, event: &str) {
        let with_habit = hosts.strip_prefix("always ");
        for host in with_habit.unwrap_or(hosts).split(' ') {
            if with_habit.is_some() {
                self.habits.insert(host.to_owned(), event.to_owned());
            } else {
                self.tell(host, event);
            }
            self.advance();
        }
    }

    /// Carries out the view's actions, and gives the answers that are due.
    fn advance(&mut self) {
        loop {
            for action in self.view.advance(self.now, self.is_in_use) {
                self.carry_out(action);
            }
            assert!(self.view.next_deadline() > self.now, "the driver would spin");
            let is_due = |open: &&OpenQuestion| {
                self.habits.contains_key(&open.host)
                    && (!self.is_silent(&open.host) || self.now >= open.timeout_at)
            };
            let Some(due) = self.open.iter().find(is_due) else { return };
            let host = due.host.clone();
            let habit = self.habits[&host].clone();
            self.tell(&host, &habit);
        }
    }

    fn is_silent(&self, host: &str) -> bool {
        self.habits.get(host).is_some_and(|habit| habit == "silent")
    }

    fn carry_out(&mut self, action: Action) {
        match action {
            Action::Ask(source, ask) => {
                let host = host_of(&source).to_owned();
                assert!(self.take_question(&host).is_none(), "{host} has two questions at once");
                let timeout_at = self.now + Duration::from_secs(2);
                self.open.push(OpenQuestion { host, ask, timeout_at });
                self.sent += 1;
            }
            Action::Close(source) => {
                self.take_question(host_of(&source));
                self.subscribed.remove(host_of(&source));
            }
            Action::Report(Ok(finding)) => self.reports.push(primary_of(&finding).to_owned()),
            Action::Report(Err(error)) => self.reports.push(name_of_error(&error).to_owned()),
        }
    }

    fn take_question(&mut self, host: &str) -> Option<Question> {
        let index = self.open.iter().position(|open| open.host == host)?;
        Some(self.open.remove(index).ask.question)
    }

    fn pass(&mut self, ms: u64) {
        let end = self.now + Duration::from_millis(ms);
        while self.now < end {
            let silent = self.open.iter().filter(|open| self.is_silent(&open.host));
            let next = self.view.next_deadline().min(end);
            self.now = silent.map(|open| open.timeout_at).fold(next, Timestamp::min);
            self.advance();
        }
    }

    fn tell(&mut self, host: &str, text: &str) {
        let question = self.take_question(host);
        let event = events::read(self.now, host, text, question, !self.subscribed.contains(host));
        if matches!(event, Event::Closed | Event::Failed(_)) {
            self.subscribed.remove(host);
        } else if matches!(question, Some(Question::Primary { .. })) {
            self.subscribed.insert(host.to_owned());
        }
        self.view.handle(self.now, &Source::At(at(host)), event);
    }

    fn expect(&mut self, expectation: &str) {
        let (what, mut expected) = split_word(expectation);
        let open = self.open.iter();
        let actual: Vec<String> = match what {
            "asked" => open.map(|it| it.host.clone()).collect(),
            "urgent" => {
                let urgent = open.filter(|it| it.ask.reconnect_after.is_some());
                urgent.map(|it| it.host.clone()).collect()
            }
            "questions" => open.map(|it| name_of_question(it.ask.question).to_owned()).collect(),
            "sent" => vec![std::mem::take(&mut self.sent).to_string()],
            "reports" => std::mem::take(&mut self.reports),
            "primary" => self.view.latest().iter().map(|it| primary_of(it).to_owned()).collect(),
            "proof" => {
                let (host, ids) = split_word(expected);
                expected = ids;
                self.required_ids(&at(host))
            }
            "witness" => {
                let (host, words) = split_word(expected);
                expected = words;
                words_of(self.view.witness_of(self.now, &at(host)))
            }
            _ => panic!("unknown expectation"),
        };
        let actual = if actual.is_empty() { "nothing".to_owned() } else { actual.join(" ") };
        assert_eq!(actual, expected);
    }

    fn required_ids(&self, server: &HostPort) -> Vec<String> {
        match self.view.required_proof(Some(server)) {
            Some(Proof::NodeOf { ids, .. }) => ids.all().map(str::to_owned).collect(),
            Some(Proof::RunId(id)) => vec![id],
            None => Vec::new(),
        }
    }
}

pub(super) fn split_word(text: &str) -> (&str, &str) {
    text.split_once(' ').unwrap_or((text, ""))
}

fn host_of(source: &Source) -> &str {
    let Source::At(server) = source else { panic!("the cases list all their servers") };
    server.host()
}

fn primary_of(finding: &Finding) -> &str {
    match finding {
        Finding::Primary { primary, .. } => primary.host(),
        Finding::Slots { map, .. } => map.nodes()[0].host(),
    }
}

fn words_of(witness: Witness) -> Vec<String> {
    match witness {
        Witness::Nobody => Vec::new(),
        Witness::ReplicasFailed => vec!["replicas-failed".to_owned()],
        Witness::Sentinels {
            since_heard,
            longest_silence,
            is_failing_over,
            known_replicas,
            is_any_awaited,
        } => {
            let heard_ms = since_heard.map(|it| it.as_millis().to_string());
            let heard = heard_ms.as_deref().unwrap_or("never");
            let mut words = vec![format!("heard={heard} silence={}", longest_silence.as_millis())];
            words.extend(is_failing_over.then(|| "failing-over".to_owned()));
            if known_replicas > 0 {
                words.push(format!("replicas={known_replicas}"));
                words.extend(is_any_awaited.then(|| "awaited".to_owned()));
            }
            words
        }
    }
}

fn name_of_error(error: &NodeError) -> &'static str {
    match error.kind() {
        NodeErrorKind::NoPermission => "no-permission",
        NodeErrorKind::WrongAddress => "wrong-address",
        _ => "unavailable",
    }
}

const fn name_of_question(question: Question) -> &'static str {
    match question {
        Question::Hello => "hello",
        Question::Slots => "slots",
        Question::Standing => "standing",
        Question::Primary { with_peers: false } => "primary",
        Question::Primary { with_peers: true } => "primary+peers",
        Question::Peers => "peers",
    }
}
