//! Random sequences: after each step, a server and the model have given the same replies and have
//! the same data.

use std::cell::{Cell, RefCell};
use std::fmt::Debug;

use proptest::strategy::Strategy;
use proptest::test_runner::{Config, RngAlgorithm, TestCaseError, TestError, TestRng, TestRunner};
use tenure_core::script::{Batch, Call};
use tenure_core::{LockKey, MARKER_KEY, Notification, Op, ServerIdentity};
use tenure_testkit::{ServerKind, Value, is_soak, scale, soak_seed};

use crate::denial;
use crate::forms::{FORMS, FORMS_OF_OVERLOAD, FORMS_OF_SHARES, FREE_BATCH, Forms};
use crate::listeners::{Listeners, Received};
use crate::model::Model;
use crate::node::{self, Calls, Command, Node};
use crate::share_paths::{self, FORMS_OF_QUIET_LOCKS, Snapshot};
use crate::steps::{Listen, MarkerStep, Part, Step, busy, locks, overload, sequences, shares};

/// Few enough for an unoptimized build. The long runs below also reach every rare form of reply.
#[test]
fn each_kind_of_server_matches_the_model() {
    for kind in ServerKind::ALL {
        compare(kind, &sequences(), 200);
    }
}

#[test]
fn shares_match_the_model_on_any_server() {
    compare(ServerKind::any(), &shares::sequences(), 60);
    compare(ServerKind::any(), &shares::busy_sequences(), 20);
    compare(ServerKind::any(), &shares::quiet_sequences(), 20);
}

#[test]
fn a_busy_lock_matches_the_model_on_any_server() {
    compare(ServerKind::any(), &busy::sequences(), 40);
}

#[test]
fn an_overloaded_lock_matches_the_model_on_any_server() {
    compare(ServerKind::any(), &overload::sequences(), 40);
}

/// The suite `rust:lua-long` selects these runs by the name of their module.
mod long {
    use super::*;

    #[test]
    fn every_form_of_reply_matches_the_model() {
        for kind in kinds_or(ServerKind::Valkey91) {
            let forms = compare(kind, &sequences(), scale(3_334, 10_000));
            forms.assert_often(&FORMS, kind);
            forms.assert_often(&[FREE_BATCH], kind);
        }
    }

    #[test]
    fn shares_match_the_model() {
        for kind in kinds_or(ServerKind::Redis70) {
            compare(kind, &shares::sequences(), scale(700, 3_000))
                .assert_often(&FORMS_OF_SHARES, kind);
        }
    }

    #[test]
    fn the_fast_paths_of_shares_match_the_model() {
        for kind in kinds_or(ServerKind::Redis88) {
            compare(kind, &shares::quiet_sequences(), scale(1_500, 6_000))
                .assert_often(&FORMS_OF_QUIET_LOCKS, kind);
        }
    }

    #[test]
    fn a_busy_semaphore_matches_the_model() {
        for kind in kinds_or(ServerKind::Valkey91) {
            compare(kind, &shares::busy_sequences(), scale(300, 3_000));
        }
    }

    #[test]
    fn a_busy_lock_matches_the_model() {
        for kind in kinds_or(ServerKind::Redis88) {
            compare(kind, &busy::sequences(), scale(400, 3_000));
        }
    }

    #[test]
    fn an_overloaded_lock_matches_the_model() {
        for kind in kinds_or(ServerKind::Valkey91) {
            compare(kind, &overload::sequences(), scale(200, 3_000))
                .assert_often(&FORMS_OF_OVERLOAD, kind);
        }
    }

    /// All kinds in the soak, and otherwise only this one.
    fn kinds_or(sample: ServerKind) -> Vec<ServerKind> {
        ServerKind::ALL.into_iter().filter(|kind| is_soak() || *kind == sample).collect()
    }
}

fn compare(kind: ServerKind, steps: &impl Strategy<Value = Vec<Step>>, sequences: usize) -> Forms {
    let mut node = Node::start(kind);
    let runner = seeded(kind as u8, config(sequences));
    let tried = try_sequences(&mut node, steps, runner);
    if let Some(difference) = tried.difference {
        panic!("{kind}: {difference}");
    }
    assert_eq!(tried.sequences, sequences, "{kind}");
    tried.forms
}

/// The result of a number of sequences.
pub(crate) struct Tries {
    /// The first difference, shrunk.
    pub(crate) difference: Option<String>,
    /// The number of sequences until then, or all of them.
    sequences: usize,
    /// How often each form of reply and of message occurred.
    forms: Forms,
}

/// This many sequences.
pub(crate) fn config(sequences: usize) -> Config {
    let cases = u32::try_from(sequences).unwrap();
    // Writes no file beside the sources. The test prints a difference in full instead.
    Config { cases, failure_persistence: None, max_shrink_iters: 3_000, ..Config::default() }
}

/// The same sequences on every run, and new ones in each pass of the soak.
pub(crate) fn seeded(seed: u8, config: Config) -> TestRunner {
    let mut bytes = [seed; 32];
    for (byte, of_soak) in bytes.iter_mut().zip(soak_seed().to_le_bytes()) {
        *byte ^= of_soak;
    }
    TestRunner::new_with_rng(config, TestRng::from_seed(RngAlgorithm::ChaCha, &bytes))
}

/// Tries random sequences until there is a difference.
pub(crate) fn try_sequences(
    node: &mut Node,
    sequences: &impl Strategy<Value = Vec<Step>>,
    mut runner: TestRunner,
) -> Tries {
    let pair = RefCell::new(Pair::new(node));
    let tried = Cell::new(0);
    let failed = Cell::new(false);
    let outcome = runner.run(sequences, |steps| {
        // After the first difference, the runner shrinks it.
        if !failed.get() {
            tried.set(tried.get() + 1);
        }
        pair.borrow_mut().run(&steps).map_err(|difference| {
            failed.set(true);
            TestCaseError::fail(difference)
        })
    });
    let difference = outcome.err().map(|error| match error {
        TestError::Fail(reason, steps) => {
            let lines: Vec<_> = steps.iter().map(|step| format!("  {step:?}")).collect();
            format!("{reason}\nafter\n{}", lines.join("\n"))
        }
        TestError::Abort(reason) => format!("gave up: {reason}"),
    });
    Tries { difference, sequences: tried.get(), forms: pair.into_inner().forms }
}

/// A node with its listeners, and the model that it must match.
struct Pair<'a> {
    node: &'a mut Node,
    listeners: Listeners,
    locks: Vec<LockKey>,
    identity: ServerIdentity,
    model: Model,
    forms: Forms,
    /// Whether a script was denied a command, after which the server may differ from the model.
    has_diverged: bool,
}

impl<'a> Pair<'a> {
    fn new(node: &'a mut Node) -> Self {
        let listeners = Listeners::start(&node.server);
        let locks = locks();
        let identity = node.identity();
        let model = Model::new(&locks, identity.clone());
        Self {
            node,
            listeners,
            locks,
            identity,
            model,
            forms: Forms::default(),
            has_diverged: false,
        }
    }

    /// Runs the steps on a new node and on a new model.
    fn run(&mut self, steps: &[Step]) -> Result<(), String> {
        self.node.reset();
        self.model = Model::new(&self.locks, self.identity.clone());
        self.listeners.restore();
        self.has_diverged = false;
        for (number, step) in (1..).zip(steps) {
            self.take(step)
                .map_err(|difference| format!("step {number}, {step:?}: {difference}"))?;
            if self.has_diverged {
                break;
            }
        }
        Ok(())
    }

    /// Runs one step on both, and compares replies, notifications and data.
    fn take(&mut self, step: &Step) -> Result<(), String> {
        let at = self.node.now();
        let mut commands = Vec::new();
        match step {
            Step::Ask(op) => return self.ask(op),
            Step::Denied(command, op) => return self.ask_without(command, op),
            Step::Batch(ops) => return self.ask_all(ops),
            Step::Again(op) => return self.ask(&self.model.again(op)),
            Step::Listen(change) => self.listen(*change),
            Step::Clock(to) => {
                if let Some(target) = self.model.target(at, to) {
                    self.node.set_clock(target);
                }
            }
            Step::Foreign(key, part, write) => {
                if self.model.foreign(at, key, *part, write) {
                    commands = write.commands(&part.of(key));
                }
            }
            Step::Marker(change) => {
                let text = self.model.mark(at, change);
                commands = change.commands(text.as_deref());
            }
            Step::Flush => {
                self.model.flush();
                commands.push(vec![b"FLUSHALL".to_vec()]);
            }
        }
        let (replies, looked) = self.send(commands);
        if let Some(error) = replies.iter().find_map(|reply| reply.error()) {
            return Err(format!("refused: {error}"));
        }
        if let Step::Marker(MarkerStep::Renamed) = step {
            self.identity = self.node.identity();
            self.model.identify(self.identity.clone());
        }
        self.compare_keys(&looked)
    }

    fn ask(&mut self, op: &Op) -> Result<(), String> {
        let at = self.node.now();
        let before = self.model.before(at, op);
        let snapshot = op.is_of_share().then(|| self.snapshot());
        let (expected, notifications) = self.model.ask(at, op);
        let (request, command) = self.node.request(op);
        let [reset, statistics] = Calls::commands();
        let mut commands = vec![command, self.listeners.mark()];
        if snapshot.is_some() {
            commands.insert(1, statistics);
            commands.insert(0, reset);
        }
        let (mut replies, looked) = self.send(commands);
        let published = self.listeners.published();
        let reply = node::read(op, request, replies.remove(usize::from(snapshot.is_some())))?;
        if let Some(snapshot) = snapshot {
            let calls = Calls::read(&replies[1]);
            share_paths::states_met(op, &snapshot, &calls)
                .iter()
                .for_each(|form| self.forms.add(form));
            share_paths::fast_path(op, &reply, &calls)
                .into_iter()
                .for_each(|form| self.forms.add(form));
        }
        if reply != expected {
            return Err(differ("reply", &reply, &expected));
        }
        self.compare_messages(&published, &notifications)?;
        self.compare_keys(&looked)?;
        if let Some(passed) =
            before.and_then(|before| before.passed_over(op, &reply, &notifications))
        {
            return Err(format!("passed over: {passed}"));
        }
        self.forms.count(op, &reply, &notifications);
        Ok(())
    }

    /// Sends an op for shares while the user lacks a command. If the script calls that command, the
    /// sequence ends here.
    fn ask_without(&mut self, denied: &str, op: &Op) -> Result<(), String> {
        let before = self.snapshot();
        let (expected, notifications) = self.model.ask(before.at, op);
        let (request, command) = self.node.request(op);
        let [reset, statistics] = Calls::commands();
        let [deny, permit] = [&format!("-{denied}"), "+@all"]
            .map(|rule| ["ACL", "SETUSER", "default", rule].map(Vec::from).to_vec());
        let mark = self.listeners.mark();
        let (mut replies, looked) = self.send(vec![deny, reset, command, statistics, permit, mark]);
        let published = self.listeners.published();
        let calls = Calls::read(&replies[3]);
        let reply = node::read(op, request, replies.remove(2));
        share_paths::states_met(op, &before, &calls).iter().for_each(|form| self.forms.add(form));
        if calls.rejected == 0 {
            if reply.as_ref() != Ok(&expected) {
                return Err(differ("reply", &reply, &expected));
            }
            self.compare_messages(&published, &notifications)?;
            return self.compare_keys(&looked);
        }
        self.has_diverged = true;
        self.listeners.received();
        let (keys, _) = node::seen(&looked[2..]);
        let after = Snapshot { at: before.at, locks: self.locks.clone(), keys };
        denial::broken_rule(op, reply.as_ref().ok(), &expected, &before, &after).map_or(Ok(()), Err)
    }

    /// The model's keys, which the last step has compared with the server's.
    fn snapshot(&mut self) -> Snapshot {
        let at = self.node.now();
        let (keys, _) = self.model.read_keys(at, &self.locks);
        Snapshot { at, locks: self.locks.clone(), keys }
    }

    fn ask_all(&mut self, ops: &[Op]) -> Result<(), String> {
        let (expected, notifications) = self.model.ask_all(self.node.now(), ops);
        let batch = Batch::new(ops).unwrap();
        let command = self.node.command(&Call::of_batch(&batch, 7));
        let mark = self.listeners.mark();
        let [reset, statistics] = Calls::commands();
        let (mut replies, looked) = self.send(vec![reset, command, statistics, mark]);
        let published = self.listeners.published();
        if ops.len() > 1 {
            self.forms.count_batch(&Calls::read(&replies[2]));
        }
        let replies = node::read_batch(&batch, 7, replies.remove(1))?;
        let expected: Vec<_> = expected.into_iter().map(Ok).collect();
        if replies != expected {
            return Err(differ("replies", &replies, &expected));
        }
        self.compare_messages(&published, &notifications)?;
        self.compare_keys(&looked)
    }

    /// Sends the commands and reads the keys afterwards, in one write.
    fn send(&mut self, mut commands: Vec<Command>) -> (Vec<Value>, Vec<Value>) {
        let own = commands.len();
        commands.extend(["MGET", "TYPE"].map(|word| vec![word.into(), MARKER_KEY.to_vec()]));
        commands.extend(node::read_keys(&self.locks));
        let mut replies = self.node.pipeline(&commands);
        let looked = replies.split_off(own);
        (replies, looked)
    }

    fn listen(&mut self, change: Listen) {
        self.model.listen(change);
        match change {
            Listen::Open(index) => self.listeners.open(index),
            Listen::Close(index) => self.listeners.close(index),
            Listen::Cut(line) => self.listeners.cut(line, &self.node.server),
        }
    }

    fn compare_messages(
        &mut self,
        published: &[(String, String)],
        notifications: &[Notification],
    ) -> Result<(), String> {
        let message =
            |notification: &Notification| (notification.to().to_string(), notification.text());
        let expected: Vec<_> = notifications.iter().map(message).collect();
        if published != expected {
            return Err(differ("publishes", &published, &expected));
        }
        for (notification, (_, text)) in notifications.iter().zip(published) {
            assert_eq!(
                Notification::read(notification.to(), text).as_ref(),
                Some(notification),
                "read as it was meant"
            );
        }
        if expected.is_empty() {
            return Ok(());
        }
        let mut by_channel = Received::new();
        for (channel, text) in expected {
            by_channel.entry(channel).or_default().push(text);
        }
        let received = self.listeners.received();
        if received == by_channel {
            Ok(())
        } else {
            Err(differ("notifications", &received, &by_channel))
        }
    }

    fn compare_keys(&mut self, looked: &[Value]) -> Result<(), String> {
        let (of_marker, looked) = looked.split_at(2);
        let marker = (of_marker[1].text(), of_marker[0].array()[0].text());
        if marker != self.model.marker() {
            return Err(differ("has as its marker", &marker, &self.model.marker()));
        }
        let (seen, size) = node::seen(looked);
        let (expected, expected_size) = self.model.read_keys(self.node.now(), &self.locks);
        let keys = self.locks.iter().flat_map(|lock| Part::ALL.map(|part| (lock, part)));
        for ((key, seen), expected) in keys.zip(seen).zip(expected) {
            if seen != expected {
                return Err(format!("at {key:?} {}", differ("has", &seen, &expected)));
            }
        }
        if size == expected_size { Ok(()) } else { Err(differ("counts", &size, &expected_size)) }
    }
}

fn differ(what: &str, server: &dyn Debug, model: &dyn Debug) -> String {
    format!("the server {what}\n  {server:?}\nand the model\n  {model:?}")
}
