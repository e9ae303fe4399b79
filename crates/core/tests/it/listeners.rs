//! Connections that subscribe to channels, as clients do, and one that subscribes to a pattern.

use std::collections::{BTreeMap, BTreeSet};

use tenure_core::Channel;
use tenure_testkit::{Raw, Server, Value};

use crate::node::Command;
use crate::steps::locks;

/// Messages by channel, in order.
pub(crate) type Received = BTreeMap<String, Vec<String>>;

/// The channels of these tests: first those of connections, then those of some locks.
pub(crate) fn channels() -> Vec<Channel> {
    let of_locks = locks().into_iter().step_by(2).map(|lock| Channel::of_lock(&lock));
    connections().into_iter().chain(of_locks).collect()
}

/// The channels of connections.
pub(crate) fn connections() -> Vec<Channel> {
    (1..=6).map(Channel::of_connection).collect()
}

/// The channels that have a subscriber when a sequence begins, by index.
pub(crate) const AT_FIRST: [usize; 5] = [0, 1, 2, 3, 6];

/// The number of subscribed connections. Each has every third channel.
pub(crate) const LINES: usize = 3;

/// The connections of one server.
pub(crate) struct Listeners {
    /// Receives everything through a pattern, and subscribes to no channel. Scripts must not take
    /// it for a waiter.
    watcher: Raw,
    lines: Vec<Line>,
    control: Raw,
    /// The channels that have a subscriber, by index.
    open: BTreeSet<usize>,
    marks: u64,
}

struct Line {
    raw: Raw,
    id: i64,
}

impl Line {
    fn new(server: &Server) -> Self {
        let mut raw = server.raw();
        let id = raw.cmd(&["CLIENT", "ID"]).int();
        Self { raw, id }
    }
}

impl Listeners {
    /// Connects, and subscribes to the initial channels.
    pub(crate) fn start(server: &Server) -> Self {
        let mut watcher = server.raw();
        watcher.cmd(&["PSUBSCRIBE", "tenure:*"]);
        let lines = (0..LINES).map(|_| Line::new(server)).collect();
        let control = server.raw();
        let mut new = Self { watcher, lines, control, open: BTreeSet::new(), marks: 0 };
        new.restore();
        new
    }

    /// Subscribes to the initial channels only. No message may be unread.
    pub(crate) fn restore(&mut self) {
        assert_eq!(self.received(), Received::new(), "nothing that the watcher did not receive");
        for index in 0..channels().len() {
            if AT_FIRST.contains(&index) { self.open(index) } else { self.close(index) }
        }
    }

    /// Subscribes to a channel.
    pub(crate) fn open(&mut self, index: usize) {
        if self.open.insert(index) {
            self.lines[index % LINES].raw.cmd(&[b"SUBSCRIBE", channels()[index].as_bytes()]);
        }
    }

    /// Unsubscribes from a channel.
    pub(crate) fn close(&mut self, index: usize) {
        if self.open.remove(&index) {
            self.lines[index % LINES].raw.cmd(&[b"UNSUBSCRIBE", channels()[index].as_bytes()]);
        }
    }

    /// Closes a connection with all its subscriptions, and waits until the server has noticed. A
    /// new connection without subscriptions replaces it.
    pub(crate) fn cut(&mut self, line: usize, server: &Server) {
        let id = self.lines[line].id.to_string();
        assert_eq!(self.control.cmd(&["CLIENT", "KILL", "ID", &id]).int(), 1);
        self.lines[line] = Line::new(server);
        self.open.retain(|index| index % LINES != line);
    }

    /// The command that marks the end of the messages for [`Listeners::published`].
    pub(crate) fn mark(&mut self) -> Command {
        self.marks += 1;
        ["PUBLISH", MARK, &self.marks.to_string()].map(|word| word.as_bytes().to_vec()).to_vec()
    }

    /// All messages before the last mark that were not returned yet: channel and text, in order.
    pub(crate) fn published(&mut self) -> Vec<(String, String)> {
        let mut messages = Vec::new();
        loop {
            let message = self.watcher.receive();
            let [_, _, channel, text] = message.array() else { panic!("no message: {message:?}") };
            let channel = words(channel);
            let text = words(text);
            if channel != MARK {
                messages.push((channel, text));
            } else if text == self.marks.to_string() {
                return messages;
            }
        }
    }

    /// The messages of each channel's subscriber that were not returned yet.
    pub(crate) fn received(&mut self) -> Received {
        // A server sends in order, so earlier messages precede the reply to PING.
        self.lines.iter_mut().for_each(|line| line.raw.send(&["PING", "x"]));
        let mut received = Received::new();
        for line in &mut self.lines {
            while let Value::Array(message) = line.raw.receive() {
                match (words(&message[0]).as_str(), &message[1..]) {
                    ("pong", _) => break,
                    ("message", [channel, text]) => {
                        received.entry(words(channel)).or_default().push(words(text));
                    }
                    _ => panic!("neither a message nor the answer to PING: {message:?}"),
                }
            }
        }
        received
    }
}

fn words(value: &Value) -> String {
    String::from_utf8_lossy(value.bytes().unwrap()).into_owned()
}

const MARK: &str = "tenure:mark";
