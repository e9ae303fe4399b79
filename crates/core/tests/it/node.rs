//! A real server with the scripts loaded. Its clock stands still until a test moves it.

use std::collections::BTreeMap;
use std::fmt;

use tenure_core::script::{self, Answer, Batch, Call, MemberReply, Script};
use tenure_core::{LockKey, NodeTime, Op, Reply, ServerIdentity, wire};
use tenure_testkit::{Raw, Server, ServerKind, Value};

use crate::steps::Part;

/// The time of a new node, in µs: not a whole second, not even a whole millisecond.
pub(crate) const START_US: u64 = 1_760_000_000_123_456;

/// One command.
pub(crate) type Command = Vec<Vec<u8>>;

/// The content of one key.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Seen {
    /// The reply to TYPE: `none` without a key.
    pub(crate) kind: String,
    /// The reply to GET, for a string.
    pub(crate) value: Option<Vec<u8>>,
    /// The reply to ZRANGE, for a sorted set at the key of the queue or of the shares.
    pub(crate) members: Vec<(u64, Vec<u8>)>,
    /// The reply to PTTL: -1 without an expiry, -2 without a key.
    pub(crate) pttl: i64,
}

impl fmt::Debug for Seen {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = self.value.as_ref().map(|value| value.escape_ascii().to_string());
        write!(f, "{} {value:?}, {} ms left", self.kind, self.pttl)?;
        for (score, member) in &self.members {
            write!(f, "\n    {score} {:?}", member.escape_ascii().to_string())?;
        }
        Ok(())
    }
}

/// The commands that scripts have called since the server's statistics were reset.
#[derive(Debug)]
pub(crate) struct Calls {
    by_name: BTreeMap<String, usize>,
    /// How many calls the server has refused to run.
    pub(crate) rejected: usize,
}

impl Calls {
    /// The commands to send before and after a script. [`Calls::read`] takes the second's reply.
    pub(crate) fn commands() -> [Command; 2] {
        [["CONFIG", "RESETSTAT"], ["INFO", "commandstats"]]
            .map(|words| words.map(Vec::from).to_vec())
    }

    pub(crate) fn read(statistics: &Value) -> Self {
        let mut calls = Self { by_name: BTreeMap::new(), rejected: 0 };
        for line in statistics.text().unwrap().lines() {
            let Some((name, fields)) =
                line.strip_prefix("cmdstat_").and_then(|it| it.split_once(':'))
            else {
                continue;
            };
            let field = |name| -> usize {
                fields
                    .split(',')
                    .find_map(|field| field.strip_prefix(name))
                    .unwrap()
                    .parse()
                    .unwrap()
            };
            if name != "evalsha" && !name.starts_with("config") {
                calls.by_name.insert(name.to_owned(), field("calls="));
                calls.rejected += field("rejected_calls=");
            }
        }
        calls
    }

    pub(crate) fn of(&self, command: &str) -> usize {
        self.by_name.get(command).copied().unwrap_or_default()
    }

    pub(crate) fn total(&self) -> usize {
        self.by_name.values().sum()
    }
}

/// A server, and a connection to it.
pub(crate) struct Node {
    pub(crate) server: Server,
    raw: Raw,
    shas: BTreeMap<&'static str, String>,
    request: u64,
}

impl Node {
    /// A server with the original scripts.
    pub(crate) fn start(kind: ServerKind) -> Self {
        Self::start_with(kind, &[])
    }

    /// The same with more arguments for the server.
    pub(crate) fn start_with(kind: ServerKind, arguments: &[&str]) -> Self {
        let server = Server::builder(kind).shim().args(arguments).start();
        let mut node = Self { raw: server.raw(), server, shas: BTreeMap::new(), request: 0 };
        node.load(|script| script.text.to_owned());
        for script in script::ALL {
            assert_eq!(node.shas[script.name], script.sha1, "{kind}: {}", script.name);
        }
        // Commands find a key until the last millisecond of its TTL has passed. Redis 8 may delete
        // it in the background before that.
        assert!(node.cmd(&["DEBUG", "SET-ACTIVE-EXPIRE", "0"]).is_ok());
        node.reset();
        node
    }

    /// Loads other texts of scripts. [`Node::ask`] runs those from now on.
    pub(crate) fn load(&mut self, text_of: impl Fn(&Script) -> String) {
        for script in script::ALL {
            let sha = self.raw.cmd(&["SCRIPT", "LOAD", &text_of(script)]);
            let sha = sha.text().unwrap_or_else(|| panic!("{}: {sha:?}", script.name));
            self.shas.insert(script.name, sha.to_owned());
        }
    }

    /// Deletes all data and resets the clock.
    pub(crate) fn reset(&mut self) {
        self.set_clock(START_US);
        assert!(self.cmd(&["FLUSHALL"]).is_ok());
    }

    /// The identity of the server.
    pub(crate) fn identity(&mut self) -> ServerIdentity {
        let info = self.cmd(&["INFO"]);
        let field = |name: &str| {
            let line = info.text().unwrap().lines().find_map(|line| line.strip_prefix(name));
            line.unwrap().trim().to_owned()
        };
        ServerIdentity {
            replid: field("master_replid:"),
            has_second_replid: field("master_replid2:").bytes().any(|b| b != b'0'),
            run_id: field("run_id:"),
        }
    }

    /// Asks the server, since a kind may stand for any version that is close to it.
    pub(crate) fn is_older_than_7_2(&mut self) -> bool {
        let info = self.cmd(&["INFO", "server"]);
        ["redis_version:6.", "redis_version:7.0."]
            .iter()
            .any(|old| info.text().unwrap().contains(old))
    }

    /// Sets the clock to a time, in µs.
    pub(crate) fn set_clock(&self, at_us: u64) {
        self.server.clock().freeze_at_us(i64::try_from(at_us).unwrap());
    }

    /// The time on the clock.
    pub(crate) fn now(&self) -> NodeTime {
        let wall_us = u64::try_from(self.server.clock().now_us()).unwrap();
        NodeTime { ttl_ms: wall_us / 1_000, wall_us }
    }

    /// Sends one command that is not a script.
    pub(crate) fn cmd<A: AsRef<[u8]>>(&mut self, args: &[A]) -> Value {
        self.raw.cmd(args)
    }

    /// Sends the commands in one write, and receives their replies.
    pub(crate) fn pipeline(&mut self, commands: &[Command]) -> Vec<Value> {
        let mut bytes = Vec::new();
        for command in commands {
            bytes.extend(format!("*{}\r\n", command.len()).bytes());
            for arg in command {
                bytes.extend(format!("${}\r\n", arg.len()).bytes());
                bytes.extend(arg);
                bytes.extend(b"\r\n");
            }
        }
        self.raw.send_bytes(&bytes);
        commands.iter().map(|_| self.raw.receive()).collect()
    }

    /// Sends one op. The error is the server's error reply.
    pub(crate) fn ask(&mut self, op: &Op) -> Result<Reply, String> {
        let (request, command) = self.request(op);
        let reply = self.pipeline(&[command]).remove(0);
        read(op, request, reply)
    }

    /// The command of an op, and the request number.
    pub(crate) fn request(&mut self, op: &Op) -> (u64, Command) {
        self.request += 1;
        (self.request, self.command(&Call::new(op, self.request)))
    }

    /// The command of a call.
    pub(crate) fn command(&self, call: &Call<'_>) -> Command {
        let head = ["EVALSHA", &self.shas[call.script.name]].map(|word| word.as_bytes().to_vec());
        head.into_iter().chain(call.to_words()).collect()
    }

    /// The contents of the lock and fence key of each lock, and the number of keys.
    pub(crate) fn read_keys(&mut self, locks: &[LockKey]) -> (Vec<Seen>, i64) {
        let (seen, size) = self.read_all_keys(locks);
        let of_two = |three: &[Seen]| [three[0].clone(), three[1].clone()];
        (seen.chunks(3).flat_map(of_two).collect(), size)
    }

    /// The contents of the lock, fence and queue key of each lock, and the number of keys.
    pub(crate) fn read_all_keys(&mut self, locks: &[LockKey]) -> (Vec<Seen>, i64) {
        let (seen, size) = seen(&self.pipeline(&read_keys(locks)));
        (seen.chunks(Part::ALL.len()).flat_map(|parts| parts[..3].to_vec()).collect(), size)
    }
}

/// The commands whose replies [`seen`] reads.
pub(crate) fn read_keys(locks: &[LockKey]) -> Vec<Command> {
    let keys: Command = locks.iter().flat_map(|lock| Part::ALL.map(|part| part.of(lock))).collect();
    // Looks up each key before it counts them, so that no expired key is counted. MGET returns nil
    // for values of other types, unlike GET.
    let mut commands = vec![[vec![b"MGET".to_vec()], keys.clone()].concat()];
    for key in &keys {
        commands.push(vec![b"TYPE".to_vec(), key.clone()]);
        commands.push(vec![b"PTTL".to_vec(), key.clone()]);
    }
    for set in locks.iter().flat_map(|lock| [wire::queue_key(lock), wire::shares_key(lock)]) {
        let [zrange, first, last] = ["ZRANGE", "0", "-1"].map(|word| word.as_bytes().to_vec());
        commands.push(vec![zrange, set, first, last, b"WITHSCORES".to_vec()]);
    }
    commands.push(vec![b"DBSIZE".to_vec()]);
    commands
}

/// Reads the replies to [`read_keys`].
pub(crate) fn seen(replies: &[Value]) -> (Vec<Seen>, i64) {
    let [values, keys @ .., size] = replies else { panic!("too few replies: {replies:?}") };
    let values = values.array();
    let (keys, sets) = keys.split_at(2 * values.len());
    let mut sets = sets.iter();
    let parts = Part::ALL.into_iter().cycle();
    let seen = values.iter().zip(keys.chunks(2)).zip(parts).map(|((value, key), part)| Seen {
        kind: key[0].text().unwrap().to_owned(),
        value: value.bytes().map(<[u8]>::to_vec),
        members: match part {
            Part::Lock | Part::Fence => Vec::new(),
            Part::Queue | Part::Shares => members(sets.next().unwrap()),
        },
        pttl: key[1].int(),
    });
    (seen.collect(), size.int())
}

/// Members with their scores. Empty for a value of another type.
fn members(reply: &Value) -> Vec<(u64, Vec<u8>)> {
    if reply.error().is_some() {
        return Vec::new();
    }
    let member = |pair: &[Value]| {
        (pair[1].text().unwrap().parse().unwrap(), pair[0].bytes().unwrap().to_vec())
    };
    reply.array().chunks(2).map(member).collect()
}

/// Reads the reply to a request.
pub(crate) fn read(op: &Op, request: u64, reply: Value) -> Result<Reply, String> {
    if let Value::Error(error_text) = reply {
        return Err(error_text);
    }
    let shown = format!("{reply:?}");
    script::read(op, request, answer(reply)).map_err(|misread| format!("{misread}: {shown}"))
}

/// Reads the reply to a batch.
pub(crate) fn read_batch(
    batch: &Batch<'_>,
    request: u64,
    reply: Value,
) -> Result<Vec<MemberReply>, String> {
    let shown = format!("{reply:?}");
    batch.read(request, answer(reply)).map_err(|misread| format!("{misread}: {shown}"))
}

pub(crate) fn answer(value: Value) -> Answer {
    match value {
        Value::Int(number) => Answer::Int(number),
        Value::Bulk(bytes) => Answer::Bytes(bytes),
        Value::Status(text) => Answer::Bytes(text.into_bytes()),
        Value::Array(items) => Answer::Array(items.into_iter().map(answer).collect()),
        Value::Nil | Value::Error(_) => Answer::Other,
    }
}
