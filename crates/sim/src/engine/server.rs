//! A server: real rows and the real marker rule, with its own clock.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use tenure_core::{
    Channel, LockKey, MarkerCheck, MarkerFound, MarkerMode, NodeTime, Op, RenewRequest,
    RenewalAnswer, Reply, Row, ServerIdentity, Stored, StoredValue, Table, Token, Ttl, wire,
};

use super::{
    arrivals::Arrivals,
    ops::{self, ScriptRequest},
    replies::{self, KeyValue},
    resp::{self, ServerValue},
    scenario::Scenario,
};

/// Identifies a connection, for both the server and its client.
pub(super) type ConnectionId = usize;

/// A server, with its data and the connections it knows.
#[derive(Debug)]
pub(super) struct SimulatedServer {
    index: usize,
    /// The difference between its wall clock and the true time.
    ahead_us: i64,
    /// The sum of all steps back of its wall clock. They make TTLs longer.
    stepped_back_us: i64,
    drift_ppm: i64,
    /// Whether users may run `CLIENT KILL`.
    permits_kill: bool,
    /// It knows `HELLO`.
    has_resp3: bool,
    pub(super) is_down: bool,
    pub(super) is_frozen: bool,
    /// How often the server was started.
    starts: u64,
    table: Table,
    marker: Option<String>,
    sessions: BTreeMap<ConnectionId, Session>,
    arrivals: Arrivals,
    /// The number of scripts that carried out several ops.
    pub(super) batches: usize,
}

/// What a server knows about one connection.
#[derive(Debug, Default)]
struct Session {
    is_resp3: bool,
    input: Vec<u8>,
    channels: BTreeSet<Vec<u8>>,
    tracked: BTreeSet<Vec<u8>>,
}

/// The data that a server sends, with the connection for each part.
pub(super) type Sent = Vec<(ConnectionId, Vec<u8>)>;

impl SimulatedServer {
    pub(super) fn new(index: usize, ahead_us: i64, drift_ppm: i64, scenario: &Scenario) -> Self {
        Self {
            index,
            ahead_us,
            stepped_back_us: 0,
            drift_ppm,
            permits_kill: scenario.permits_kill,
            has_resp3: scenario.has_resp3,
            is_down: false,
            is_frozen: false,
            starts: 1,
            table: Table::default(),
            marker: None,
            sessions: BTreeMap::new(),
            arrivals: Arrivals::default(),
            batches: 0,
        }
    }

    /// The server's clock at this true time.
    fn time(&self, now_ns: u64) -> NodeTime {
        let true_us = i64::try_from(now_ns / 1_000).expect("a short run");
        let drift = true_us / 1_000_000 * self.drift_ppm;
        let us = EPOCH_US + true_us + drift + self.ahead_us;
        let wall_us = u64::try_from(us).expect("after the epoch");
        NodeTime { ttl_ms: wall_us / 1_000, wall_us }
    }

    /// Steps its wall clock.
    pub(super) fn step_clock(&mut self, by_us: i64) {
        self.ahead_us += by_us;
        self.stepped_back_us += (-by_us).max(0);
    }

    /// Declares on behalf of an operator that the server has lost no lock.
    pub(super) fn open(&mut self, now_ns: u64) {
        let at = self.time(now_ns);
        let check = MarkerCheck {
            span_ms: 1,
            client_ms: at.ttl_ms,
            database: 0,
            is_durable: false,
            mode: MarkerMode::Open,
        };
        self.marker = check.judge(MarkerFound::Nothing, Some(&self.identity()), at.ttl_ms).1;
    }

    /// The value of a lock's key at this time.
    pub(super) fn value(&self, now_ns: u64, key: &LockKey) -> Option<Vec<u8>> {
        let mut row = self.table.row(key)?.clone();
        row.expire(self.time(now_ns));
        row.lock.map(|stored| bytes(&stored))
    }

    /// Whether the token holds the lock at this time, or a share of it.
    pub(super) fn has_lease(&self, now_ns: u64, key: &LockKey, token: &Token) -> bool {
        let Some(row) = self.table.row(key) else { return false };
        // A renewal of a copy shows it.
        let ttl = Ttl::new(Duration::from_secs(1)).expect("a TTL");
        let lease = RenewRequest { key: key.clone(), token: token.clone(), ttl, retention: None };
        let mut copy = Row { lock: row.lock.clone(), shares: row.shares.clone(), ..Row::default() };
        let (reply, _) = copy.apply(self.time(now_ns), &|_| false, &Op::Renew(vec![lease]));
        reply == Reply::Renewed(vec![RenewalAnswer::Renewed])
    }

    /// The remaining queues and locks at this time, but no lock that would have expired without a
    /// step back of the clock.
    pub(super) fn left_behind(&self, now_ns: u64) -> Vec<String> {
        let mut at = self.time(now_ns);
        at.ttl_ms += u64::try_from(self.stepped_back_us / 1_000).expect("steps back are summed");
        let mut left = Vec::new();
        // The other rows are the records of jobs.
        let locks = self.table.rows().filter(|(key, _)| LockKey::new(key.as_bytes()).is_ok());
        for (key, row) in locks {
            let is_released = row.lock.is_none();
            let mut row = row.clone();
            row.expire(at);
            if let Some(stored) = &row.lock {
                left.push(format!(
                    "the key {key} holds {}",
                    String::from_utf8_lossy(&bytes(stored))
                ));
            }
            if row.shares.is_some() {
                left.push(format!("{key} has shares"));
            }
            // Without a last release, the member of other libraries expires with the queue.
            let is_waiter = |(_, member): &&(u64, Vec<u8>)| {
                !member.starts_with(b"!") && (is_released || member != wire::OTHERS.as_bytes())
            };
            if let Some(Stored { value: StoredValue::Sorted(members), .. }) = &row.queue
                && let Some((_, member)) = members.iter().find(is_waiter)
            {
                left.push(format!("{} waits for {key}", String::from_utf8_lossy(member)));
            }
        }
        left
    }

    pub(super) fn arrivals(&self) -> &Arrivals {
        &self.arrivals
    }

    /// The tokens in a lock's queue, in the order of their first requests.
    pub(super) fn waiting(&self, key: &LockKey) -> Vec<usize> {
        let queue = self.table.row(key).and_then(|row| row.queue.as_ref());
        let Some(Stored { value: StoredValue::Sorted(members), .. }) = queue else {
            return Vec::new();
        };
        let tokens = members.iter().filter_map(|(_, member)| member.split(|b| *b == b' ').next());
        tokens.filter_map(|token| self.arrivals.promised_order_of(token)).collect()
    }

    /// Lets another library acquire a free lock. Returns whether it was free.
    pub(super) fn set_foreign(&mut self, now_ns: u64, key: &LockKey, ttl_ms: u64) -> bool {
        let at = self.time(now_ns);
        let row = self.table.row_mut(key);
        row.expire(at);
        let is_free = row.lock.is_none();
        if is_free {
            let value = StoredValue::Bytes(FOREIGN.to_vec());
            row.lock = Some(Stored { value, ends_ms: Some(at.ttl_ms + ttl_ms) });
        }
        is_free
    }

    /// Records a new connection.
    pub(super) fn accept(&mut self, connection: ConnectionId) {
        self.sessions.insert(connection, Session::default());
    }

    /// Removes a connection that has ended.
    pub(super) fn forget(&mut self, connection: ConnectionId) {
        self.sessions.remove(&connection);
    }

    /// Stops the server. `keeps` says whether it keeps its data for the restart.
    pub(super) fn stop(&mut self, keeps: bool) {
        self.is_down = true;
        self.is_frozen = false;
        self.sessions.clear();
        self.starts += 1;
        if !keeps {
            self.table = Table::default();
            self.marker = None;
        }
    }

    /// Receives data on a connection, and executes the complete commands.
    pub(super) fn receive(&mut self, now_ns: u64, from: ConnectionId, bytes: &[u8]) -> Sent {
        let Some(session) = self.sessions.get_mut(&from) else { return Vec::new() };
        session.input.extend_from_slice(bytes);
        let mut sent = Vec::new();
        while let Some(session) = self.sessions.get_mut(&from)
            && let Some(command) = resp::command(&mut session.input)
        {
            self.carry_out(now_ns, from, &command, &mut sent);
        }
        sent
    }

    fn carry_out(&mut self, now_ns: u64, from: ConnectionId, command: &[Vec<u8>], sent: &mut Sent) {
        let words: Vec<&str> =
            command.iter().map(|word| std::str::from_utf8(word).unwrap_or("")).collect();
        let session = self.sessions.get_mut(&from).expect("it has just sent this");
        let only_listens = !session.is_resp3 && !session.channels.is_empty();
        let reply = match words.as_slice() {
            [name, ..] if only_listens && !name.ends_with("SUBSCRIBE") => {
                ServerValue::Error("ERR only (P|S)SUBSCRIBE is allowed in this context")
            }
            ["HELLO", ..] if !self.has_resp3 => ServerValue::Error("ERR unknown command 'HELLO'"),
            ["HELLO", ..] => {
                session.is_resp3 = true;
                ServerValue::Map(vec![
                    ("server", ServerValue::text("redis")),
                    ("proto", ServerValue::Int(3)),
                    ("id", ServerValue::Int(client_number(from))),
                    ("mode", ServerValue::text("standalone")),
                    ("role", ServerValue::text("master")),
                ])
            }
            ["PING"] => ServerValue::text("PONG"),
            ["INFO", ..] => {
                ServerValue::text(format!("# Server\r\nrun_id:{}\r\n", self.identity().run_id))
            }
            ["CLIENT", "KILL", ..] if !self.permits_kill => {
                ServerValue::Error("NOPERM this user has no permissions to run 'client|kill'")
            }
            ["CLIENT", "KILL", "ID", number] => {
                let killed = |id: &ConnectionId| client_number(*id).to_string() == *number;
                let killed = self.sessions.keys().copied().find(killed);
                let is_known = killed.is_some_and(|id| self.sessions.remove(&id).is_some());
                ServerValue::Int(i64::from(is_known))
            }
            ["CLIENT", ..] => ServerValue::text("OK"),
            ["GETRANGE", key, ..] if key.ends_with("tenure.fence") => {
                let row = self.table.rows().find(|(lock, _)| wire::fence_key(lock) == command[1]);
                let fence = row.and_then(|(_, row)| row.fence.as_ref());
                ServerValue::Bytes(fence.map(bytes).unwrap_or_default())
            }
            ["GETRANGE", ..] => {
                session.tracked.insert(command[1].clone());
                let key = LockKey::new(&command[1]).expect("a key");
                ServerValue::Bytes(self.value(now_ns, &key).unwrap_or_default())
            }
            ["EXISTS", ..] => {
                session.tracked.extend(command[1..].iter().cloned());
                let keys = command[1..].iter().map(|key| LockKey::new(key).expect("a key"));
                let exists = |key| i64::from(self.value(now_ns, &key).is_some());
                ServerValue::Int(keys.map(exists).sum())
            }
            ["SUBSCRIBE", channel] => {
                session.channels.insert(command[1].clone());
                let words = ["subscribe", channel].map(ServerValue::text);
                ServerValue::Push([&words[..], &[ServerValue::Int(1)]].concat())
            }
            ["UNSUBSCRIBE", channel] => {
                session.channels.remove(&command[1]);
                let words = ["unsubscribe", channel].map(ServerValue::text);
                ServerValue::Push([&words[..], &[ServerValue::Int(0)]].concat())
            }
            ["EVAL" | "EVALSHA", _, count, ..] => {
                let count: usize = count.parse().expect("a count of keys");
                let (keys, args) = command[3..].split_at(count);
                match ops::read(&command[1], keys, args) {
                    Some(request) => self.run(now_ns, from, &request, sent),
                    // Proves that notifications arrive.
                    None => {
                        let to = self.publish(&args[0], "", sent);
                        ServerValue::Array([to, 0].map(ServerValue::Int).to_vec())
                    }
                }
            }
            other => unreachable!("no client sends {other:?}"),
        };
        self.send(sent, from, &reply);
    }

    fn run(
        &mut self,
        now_ns: u64,
        from: ConnectionId,
        request: &ScriptRequest,
        sent: &mut Sent,
    ) -> ServerValue {
        let ScriptRequest { request, ops, is_batch } = request;
        let at = self.time(now_ns);
        let eligibility = ops[0].check().map(|check| {
            let found = self.marker.as_ref();
            let found =
                found.map_or(MarkerFound::Nothing, |text| MarkerFound::Text(text.as_bytes()));
            let (eligibility, written) = check.judge(found, Some(&self.identity()), at.ttl_ms);
            self.marker = written.or_else(|| self.marker.take());
            eligibility
        });
        let mut fields = vec![ServerValue::Bytes(request.clone())];
        if *is_batch {
            self.batches += 1;
            if matches!(ops[0].unchecked(), Op::Acquire { .. }) {
                fields.push(ServerValue::text(at.wall_us.to_string()));
            }
            for (position, op) in (1..).zip(ops) {
                let mut own = vec![ServerValue::text(format!("{position}"))];
                own.extend(self.apply(now_ns, from, op.unchecked(), sent));
                fields.push(ServerValue::Array(own));
            }
        } else {
            fields.extend(self.apply(now_ns, from, ops[0].unchecked(), sent));
        }
        fields.extend(eligibility.into_iter().flat_map(replies::eligible));
        ServerValue::Array(fields)
    }

    /// Carries out one op, and returns the fields of its reply.
    fn apply(
        &mut self,
        now_ns: u64,
        from: ConnectionId,
        op: &Op,
        sent: &mut Sent,
    ) -> Vec<ServerValue> {
        let at = self.time(now_ns);
        let keys = op.keys();
        let values = |server: &Self| -> Vec<_> {
            keys.iter().map(|key| server.value(now_ns, key).unwrap_or_default()).collect()
        };
        let before = values(self);
        let channels: BTreeSet<Vec<u8>> =
            self.sessions.values().flat_map(|session| session.channels.iter().cloned()).collect();
        let present = |channel: &Channel| channels.contains(channel.as_bytes());
        let (reply, notifications) = self.table.apply(at, &present, op);
        self.arrivals.record(op, &reply, present);
        let after = values(self);
        for (key, _) in keys.iter().zip(before.iter().zip(&after)).filter(|(_, (a, b))| a != b) {
            self.invalidate(key, from, sent);
        }
        for notification in notifications {
            self.publish(notification.to().as_bytes(), &notification.text(), sent);
        }
        let values = before.into_iter().zip(after);
        let mut values: Vec<_> = values.map(|(before, after)| KeyValue { before, after }).collect();
        if let Op::Release { token, .. } = op
            && op.is_of_share()
        {
            values[0].before = token.as_bytes().to_vec();
        }
        replies::encode(&reply, &values)
    }

    /// Publishes a message. Returns the number of subscribers.
    fn publish(&self, channel: &[u8], text: &str, sent: &mut Sent) -> i64 {
        let message = ServerValue::Push(vec![
            ServerValue::text("message"),
            ServerValue::Bytes(channel.to_vec()),
            ServerValue::text(text),
        ]);
        let subscribed =
            self.sessions.iter().filter(|(_, session)| session.channels.contains(channel));
        let mut count = 0;
        for (id, _) in subscribed {
            self.send(sent, *id, &message);
            count += 1;
        }
        count
    }

    /// Notifies the clients that track a key of a change by another client.
    fn invalidate(&mut self, key: &LockKey, by: ConnectionId, sent: &mut Sent) {
        let keys = ServerValue::Array(vec![ServerValue::Bytes(key.as_bytes().to_vec())]);
        let message = ServerValue::Push(vec![ServerValue::text("invalidate"), keys]);
        let mut to = Vec::new();
        for (id, session) in &mut self.sessions {
            if session.tracked.remove(key.as_bytes()) && *id != by {
                to.push(*id);
            }
        }
        to.into_iter().for_each(|id| self.send(sent, id, &message));
    }

    /// Sends a value over a connection, in the protocol that is spoken there.
    fn send(&self, sent: &mut Sent, to: ConnectionId, value: &ServerValue) {
        let mut bytes = Vec::new();
        let is_resp3 = self.sessions.get(&to).is_some_and(|session| session.is_resp3);
        match value {
            ServerValue::Push(fields) if !is_resp3 => {
                ServerValue::Array(fields.clone()).encode(&mut bytes);
            }
            value => value.encode(&mut bytes),
        }
        sent.push((to, bytes));
    }

    fn identity(&self) -> ServerIdentity {
        let Self { index, starts, .. } = self;
        let replid = format!("{:040x}", (index + 1) as u64 * 1_000_000 + starts);
        let run_id = format!("{:040x}", (index + 1) as u64 * 2_000_000 + starts);
        ServerIdentity { replid, has_second_replid: false, run_id }
    }
}

/// The value that another library writes.
pub(super) const FOREIGN: &[u8] = b"another-library";

/// The wall clock at the beginning of the run, in microseconds.
pub(super) const EPOCH_US: i64 = 1_760_000_000_000_000;

fn client_number(connection: ConnectionId) -> i64 {
    i64::try_from(connection).expect("few") + 1
}

fn bytes(stored: &Stored) -> Vec<u8> {
    match &stored.value {
        StoredValue::Bytes(bytes) => bytes.clone(),
        other => unreachable!("nobody writes {other:?} at a lock"),
    }
}
