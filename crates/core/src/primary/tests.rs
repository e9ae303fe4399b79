//! Runs the cases that the Go client runs, too. `testing/replicas/README.md` describes them.

use std::{fmt::Write as _, fs, mem, path::Path, time::Duration};

use super::{Actions, DueLook, Look, LookReply, Primary, Scope, ServerInfo, Settings};
use crate::{
    Timestamp,
    replicas::{Name, Verdict, Wait, Warning, Witness},
};

#[test]
fn the_rule_for_replicas_passes_the_cases_that_both_clients_share() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../testing/replicas");
    for file in ["counting.txt", "address.txt", "servers.txt"] {
        let text = fs::read_to_string(directory.join(file)).unwrap();
        let cases: Vec<_> = text.split("\ncase ").skip(1).collect();
        assert!(!cases.is_empty(), "{file} has no case");
        cases.into_iter().for_each(run);
    }
}

fn run(case: &str) {
    let (name, steps) = case.split_once('\n').unwrap();
    let mut bench = Bench { now: Timestamp::default() + span("100000"), ..Bench::default() };
    bench.take(&["settings"]);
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

#[derive(Default)]
struct Bench {
    primary: Primary,
    now: Timestamp,
    info: LookReply,
    syncs: u64,
    acknowledged: LookReply,
    witness: Witness,
    round_trip: Duration,
    connected: Timestamp,
    verdict: Option<Verdict>,
    warnings: Vec<String>,
    actions: Vec<String>,
}

impl Bench {
    fn take(&mut self, step: &[&str]) {
        match step {
            ["settings", flags @ ..] => {
                self.primary = Primary::new(Settings {
                    accepts_eviction: flags.contains(&"accept-eviction"),
                    counts_replicas: !flags.contains(&"fixed"),
                    is_at_single_address: flags.contains(&"single-address"),
                });
            }
            ["primary", offset, followers @ ..] => self.info = info("master", offset, followers),
            ["demoted"] => self.info = info("slave", "100", &["a:1=100/0"]),
            ["also", lines @ ..] => {
                let text = format!("{}{}\r\n", self.info.text(), lines.join("\r\n"));
                self.info = LookReply::Text(text);
            }
            ["hidden"] => self.info = LookReply::Refused,
            ["denied"] => self.info = LookReply::Denied,
            ["busy"] => self.info = LookReply::Failed,
            ["syncs", count] => self.syncs = number(count),
            ["acknowledged", count] => {
                self.acknowledged = count.parse().map_or(LookReply::Denied, LookReply::Count);
            }
            ["sentinels", heard, silence, flags @ ..] => {
                let known = flags.iter().find_map(|flag| flag.strip_prefix("replicas="));
                self.witness = Witness::Sentinels {
                    since_heard: (*heard != "-").then(|| span(heard)),
                    longest_silence: span(silence),
                    is_failing_over: flags.contains(&"failing-over"),
                    known_replicas: known.map_or(0, |count| count.parse().unwrap()),
                    is_any_awaited: flags.contains(&"awaited"),
                };
            }
            ["cluster-failed"] => self.witness = Witness::ReplicasFailed,
            ["greet", server @ ..] => {
                let server = ServerInfo::read(&server.join("\r\n"));
                let look = self.look(Scope::All, self.now);
                let actions =
                    self.primary.record_greeting(self.now, &server, &look, || self.witness);
                self.note(actions);
            }
            ["request"] => {
                if let Some(due) = self.primary.take_due_look(self.now, false) {
                    let mut look = self.look(due.scope, self.now);
                    let statistics = format!("cmdstat_psync:calls={},usec=9\r\n", self.syncs);
                    look.statistics = due.has_statistics.then_some(statistics);
                    self.record(&look);
                }
            }
            ["look"] => self.take(&["look", "0"]),
            ["look", age] => {
                self.record(&self.look(Scope::Replication, self.now.before(span(age))));
            }
            ["look-after", ms] => {
                self.take(&["pass", ms]);
                self.take(&["look"]);
            }
            ["connect"] => self.connected = self.now,
            ["wait", count, took] => self.wait(count, self.now, span(took)),
            ["earlier-wait", count, age] => self.wait(count, self.now.before(span(age)), span("0")),
            ["distance", ms] => self.round_trip = span(ms),
            ["times", count, step @ ..] => (0..number(count)).for_each(|_| self.take(step)),
            ["pass", ms] => self.now = self.now + span(ms),
            _ => panic!("unknown step {step:?}"),
        }
    }

    fn look(&self, scope: Scope, sent: Timestamp) -> Look {
        let reply = if scope == Scope::Acknowledgements { &self.acknowledged } else { &self.info };
        Look { scope, sent, reply: reply.clone(), statistics: None }
    }

    fn record(&mut self, look: &Look) {
        let actions = self.primary.record_look(self.now, look, || self.witness);
        self.note(actions);
    }

    fn wait(&mut self, answer: &str, sent: Timestamp, took: Duration) {
        let next = self.primary.next_wait(span("1000"));
        let wait = Wait {
            asked: next.asked,
            timeout: next.timeout,
            sent,
            connected: self.primary.settings().is_at_single_address.then_some(self.connected),
            round_trip: self.round_trip,
            count: answer.parse().ok(),
        };
        self.now = self.now + took;
        let look = next.has_look.then(|| self.look(Scope::Replication, sent));
        let (verdict, actions) = self.primary.judge(self.now, wait, look.as_ref(), || self.witness);
        self.verdict = Some(verdict);
        self.note(actions);
    }

    fn note(&mut self, actions: Actions) {
        let Actions { leave, check_leases, check_address, refuse, warning, refusal } = actions;
        let flags = [
            (leave, "leave"),
            (check_leases, "check-leases"),
            (check_address, "check-address"),
            (refuse, "refuse"),
        ];
        self.actions.extend(flags.iter().filter(|(is_set, _)| *is_set).map(|it| it.1.to_owned()));
        self.warnings.extend(refusal.map(|_| "evicting".to_owned()));
        self.warnings.extend(warning.map(|warning| match warning {
            Warning::GaveUp(names) => format!("gave-up-{}", list(names.iter().map(word))),
            Warning::Stalled => "stalled".to_owned(),
            Warning::NoWait => "no-wait".to_owned(),
            Warning::Uncountable => "uncountable".to_owned(),
            Warning::Slow => "slow".to_owned(),
        }));
    }

    fn answer(&mut self, question: &str) -> String {
        let yes_or_no = |is_so| if is_so { "yes" } else { "no" }.to_owned();
        let standing = self.primary.standing();
        let next_wait = self.primary.next_wait(span("1000"));
        match question {
            "counted" => list(self.primary.replicas().counted().map(word)),
            "asks" => next_wait.asked.to_string(),
            "timeout" => next_wait.timeout.as_millis().to_string(),
            "verdict" => match self.verdict.unwrap() {
                Verdict::Confirmed => "confirmed".to_owned(),
                Verdict::Lagging => "lagging".to_owned(),
                Verdict::InDoubt => "in-doubt".to_owned(),
            },
            "warnings" => list(mem::take(&mut self.warnings)),
            "actions" => list(mem::take(&mut self.actions)),
            "wait" => yes_or_no(standing.must_confirm),
            "former-primary" => yes_or_no(standing.may_have_former_primary),
            "grace" => standing.grace_end.since(self.now).as_millis().to_string(),
            "locks" => yes_or_no(self.primary.pressure(self.now).is_none()),
            "heartbeat-look" => yes_or_no(self.primary.looks_with_heartbeats()),
            "look" => word_for_look(self.primary.take_due_look(self.now, false)),
            "look-for-job" => word_for_look(self.primary.take_due_look(self.now, true)),
            _ => panic!("unknown question {question:?}"),
        }
    }
}

fn info(role: &str, offset: &str, followers: &[&str]) -> LookReply {
    let mut text = format!("# Replication\r\nrole:{role}\r\nslave_priority:100\r\n");
    for (index, follower) in followers.iter().enumerate() {
        let state = if follower.ends_with('!') { "send_bulk" } else { "online" };
        let words: Vec<_> = follower.split([':', '=', '/', '!']).collect();
        let [ip, port, offset, lag, ..] = words[..] else { panic!("no follower: {follower}") };
        let fields = format!("ip={ip},port={port},state={state},offset={offset},lag={lag}");
        write!(text, "slave{index}:{fields}\r\n").unwrap();
    }
    LookReply::Text(format!("{text}master_repl_offset:{offset}\r\n"))
}

fn word_for_look(due: Option<DueLook>) -> String {
    let Some(DueLook { scope, has_statistics }) = due else { return "no".to_owned() };
    let scope = format!("{scope:?}").to_lowercase();
    if has_statistics { scope + "+statistics" } else { scope }
}

fn word(name: &Name) -> String {
    match name.to_string() {
        words if words.contains("unseen") => "?".to_owned(),
        words if words.contains("INFO") => "unnamed".to_owned(),
        address => address,
    }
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
