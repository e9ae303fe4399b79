//! A server that carries out its commands, and sends wrong, late, shifted or broken replies, or
//! none: to the greeting, an acquisition, a renewal and a release, alone and as one of three.
//!
//! In all cases, a guard exists only if the key does, no holder is reported if there is none, no
//! lock is reported as released if it is not, and a loss is reported before the key can expire.

use std::{cell::Cell, mem, rc::Rc, time::Duration};

use tenure::{
    LockGuard, LossReason,
    error::{AcquireError, ReleaseError},
};
use tenure_world::{Client, Instead, Quorum, Received, Server, World};

use super::{Parts, at_once, byte_by_byte, last_words};
use crate::{ms, secs};

#[test]
fn a_hostile_server_neither_delays_a_loss_nor_is_believed() {
    TRICKS.iter().for_each(|trick| play(*trick, 1));
}

#[test]
fn a_hostile_server_among_three_counts_as_silent() {
    TRICKS.iter().for_each(|trick| play(*trick, 3));
}

fn play(trick: Trick, servers: usize) {
    let world = World::new();
    let scene = Scene::new(&world, trick, servers);
    scene.acquire_during(Stage::Greeting);
    scene.acquire_during(Stage::Acquisition);
    scene.renew();
    scene.release();
}

/// What becomes of a reply.
#[derive(Clone, Copy, Debug)]
enum Trick {
    Silent,
    Late(Duration),
    AByteASecond,
    CutInTheMiddle,
    /// The previous reply is sent instead.
    Shifted,
    Twice,
    Behind(&'static str),
    /// These are sent instead, in turn.
    Instead(&'static [&'static str]),
    /// The first text is sent instead, and then the second many times. Streams that really have
    /// no end are tested on sockets, where memory can be measured.
    Unfinished(&'static str, &'static str),
}

const TRICKS: &[Trick] = &[
    Trick::Silent,
    Trick::Late(ms(100)),
    Trick::Late(ms(700)),
    Trick::AByteASecond,
    Trick::CutInTheMiddle,
    Trick::Shifted,
    Trick::Twice,
    Trick::Behind("|1\r\n+ttl\r\n*1\r\n:3\r\n"),
    Trick::Behind(">2\r\n+a\r\n~1\r\n+b\r\n"),
    Trick::Instead(&["+OK\r\n", ":1\r\n", "$7\r\ngranted\r\n", "=5\r\ntxt:1\r\n"]),
    Trick::Instead(&["_\r\n", "$-1\r\n", "*-1\r\n", "*0\r\n", "%0\r\n", "~0\r\n"]),
    Trick::Instead(&[",1.5\r\n", "#t\r\n", "(12\r\n", "%1\r\n+a\r\n:1\r\n", "~1\r\n:1\r\n"]),
    Trick::Instead(&[">1\r\n+x\r\n"]),
    Trick::Instead(&["-ERR no\r\n", "!6\r\nERR no\r\n", "-NOSCRIPT no\r\n", "-\r\n"]),
    Trick::Instead(&["HTTP/1.1 400 Bad Request\r\n\r\n", "\0\0\0\u{1}", "\r\n"]),
    Trick::Unfinished("+", "x"),
    Trick::Unfinished("-ERR ", "x"),
    Trick::Unfinished(":", "1"),
    Trick::Unfinished(">536870912\r\n", ":1\r\n"),
    Trick::Unfinished("*536870912\r\n", ":1\r\n"),
    Trick::Unfinished("%536870912\r\n", ":1\r\n"),
    Trick::Unfinished("~9223372036854775807\r\n", ":1\r\n"),
    Trick::Unfinished("", "*1\r\n"),
    Trick::Unfinished("", "|1\r\n+a\r\n:1\r\n"),
    Trick::Unfinished("$536870912\r\n", "x"),
    Trick::Unfinished("*1000\r\n", "$1\r\nx\r\n"),
    Trick::Unfinished("", ">3\r\n+message\r\n+c\r\n+x\r\n"),
    Trick::Unfinished("", ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n"),
    Trick::Unfinished("", ":1\r\n"),
];

impl Trick {
    fn corrupt(self, turn: usize, previous: Vec<u8>, reply: Vec<u8>) -> Parts {
        match self {
            Self::Silent => Vec::new(),
            Self::Late(by) => vec![(by, Instead::Bytes(reply))],
            Self::AByteASecond => byte_by_byte(&reply, secs(1)),
            Self::CutInTheMiddle => last_words(&reply[..reply.len() / 2]),
            Self::Shifted => at_once(previous),
            Self::Twice => at_once(reply.repeat(2)),
            Self::Behind(text) => at_once([text.as_bytes(), &reply].concat()),
            Self::Instead(replies) => at_once(replies[turn % replies.len()]),
            Self::Unfinished(first, again) => at_once(first.to_owned() + &again.repeat(40)),
        }
    }
}

/// Which replies are corrupted.
#[derive(Clone, Copy, Debug)]
enum Stage {
    Greeting,
    Acquisition,
    Renewal,
    Release,
}

impl Stage {
    fn includes(self, command: &Received) -> bool {
        match self {
            Self::Greeting => command.command == "hello" || command.command == "info",
            Self::Acquisition => command.runs("acquire") || command.runs("confirm"),
            Self::Renewal => command.runs("renew"),
            Self::Release => command.runs("release"),
        }
    }
}

const TTL: Duration = secs(1);

/// One server or three, of which the first is hostile.
struct Scene<'a> {
    world: &'a World,
    servers: Quorum,
    trick: Trick,
    stage: Rc<Cell<Option<Stage>>>,
    corrupted: Rc<Cell<usize>>,
}

impl<'a> Scene<'a> {
    fn new(world: &'a World, trick: Trick, servers: usize) -> Self {
        let servers = world.quorum(servers);
        let scene = Self { world, servers, trick, stage: Rc::default(), corrupted: Rc::default() };
        let stage = Rc::clone(&scene.stage);
        let corrupted = Rc::clone(&scene.corrupted);
        let mut last = Vec::new();
        scene.servers[0].corrupt_replies(move |command, reply| {
            let previous = mem::replace(&mut last, reply.clone());
            if !stage.get().is_some_and(|stage| stage.includes(command)) {
                return at_once(reply);
            }
            trick.corrupt(corrupted.replace(corrupted.get() + 1), previous, reply)
        });
        scene
    }

    fn during<T>(&self, stage: Stage, act: impl FnOnce() -> T) -> T {
        self.world.note(&format!("** replies in the stage {stage:?} are {:?}", self.trick));
        let before = self.corrupted.get();
        self.stage.set(Some(stage));
        let result = act();
        self.stage.set(None);
        assert!(self.corrupted.get() > before, "no reply was corrupted");
        result
    }

    /// Each stage has a new client, and so new connections.
    fn client(&self) -> Client {
        self.world.client("alice", &self.servers.url())
    }

    fn hold(&self) -> LockGuard {
        self.world.finish(self.client().lock("k").ttl(TTL).acquire()).unwrap()
    }

    fn is_alone(&self) -> bool {
        self.servers.len() == 1
    }

    fn majority_has(&self, token: &str) -> bool {
        self.servers.having("k", token) > self.servers.len() / 2
    }

    fn await_free(&self) {
        self.world.within(TTL + ms(1), "nothing is left of it", || self.servers.is_free("k"));
    }

    /// With three servers this must work, whatever the first one does.
    fn acquire_during(&self, stage: Stage) {
        let lock = self.client().lock("k").ttl(TTL);
        let began = self.world.now();
        match self.during(stage, || self.world.finish(lock.acquire_within(TTL / 2))) {
            Ok(guard) => assert!(self.majority_has(guard.token().as_str())),
            Err(AcquireError::NoQuorum(_)) => assert!(self.is_alone()),
            Err(error) => panic!("nobody holds it: {error}"),
        }
        // The last attempt of a wait has 250 ms.
        assert!(self.world.now() - began <= TTL / 2 + ms(250));
        self.await_free();
    }

    /// She holds the lock, or learns in time that she has lost it.
    fn renew(&self) {
        let guard = self.hold();
        let lease = guard.lease();
        let lost = self.world.start(async move { lease.lost().await });
        let is_right = || {
            let knows_of_loss = lost.is_finished();
            assert_eq!(guard.ensure_held().is_err(), knows_of_loss);
            knows_of_loss || self.majority_has(guard.token().as_str())
        };
        self.during(Stage::Renewal, || {
            self.world.throughout(TTL * 3 / 2, "she has the key, or knows of the loss", is_right);
            if !self.is_alone() {
                assert!(!lost.is_finished(), "two of three renew it");
                self.servers[1..].iter().for_each(Server::freeze);
                self.world.throughout(TTL, "she has the key, or knows of the loss", is_right);
                assert!(lost.is_finished(), "one of three is no majority");
                self.servers[1..].iter().for_each(Server::thaw);
            }
        });
        if lost.is_finished() {
            assert_eq!(self.world.finish(lost), LossReason::Expired, "nobody took it");
        }
        drop(guard);
        self.await_free();
    }

    fn release(&self) {
        let guard = self.hold();
        let token = guard.token().clone();
        let began = self.world.now();
        match self.during(Stage::Release, || self.world.finish(guard.release())) {
            Ok(()) => assert!(!self.majority_has(token.as_str())),
            Err(ReleaseError::Unconfirmed(_)) => assert!(self.is_alone()),
            Err(error) => panic!("it was held until then: {error}"),
        }
        assert!(self.world.now() - began <= secs(2), "the limit of a release");
        self.await_free();
    }
}
