//! Random calls, each sent twice, get the same replies and leave the same data as with the script
//! of release 0.1.6. That script makes each check in advance, so it serves as the specification.

use std::collections::{BTreeMap, BTreeSet};
use std::net::TcpListener;

use tenure_testkit::{Rng, scale, soak_seed};

use super::*;

/// The script of release 0.1.6. Never edit this copy.
const RELEASED: &str = include_str!("guarded-0.1.6.lua");

const LOCKS: [&str; 3] = ["order:7", "order:8", "{order}:9"];

/// The data before each call: one key of each type.
const DATA: &str = "SET text 10, HSET hash a 1 b 2, RPUSH list a b a, SADD set 1 2, \
    ZADD zset 1 a 2 b, XADD stream 1-1 a 1, PEXPIRE hash 5000";

/// The keys of [`DATA`], a missing key, and keys that only resemble those of locks.
const DATA_KEYS: &str =
    "text, hash, list, set, zset, stream, none, order:70, a:tenure:queue:7, a:tenure.run";

/// The keys of [`LOCKS`], and a reserved key of each kind.
const LOCK_KEYS: &str = "order:7, order:8, {order}:9, {order:7}:tenure.fence, a:tenure:fence, \
    a:tenure.queue, a:tenure:shares, {job}:tenure.run.daily, a:tenure.commit.2";

/// Each read that the release can guard, and more of those whose replies have a nil.
const READS: &str = "GET text, GET none, GETBIT text 2, EXISTS text, TYPE list, TTL hash, \
    PTTL hash, HGET hash a, HGET hash z, HMGET hash z a z, HMGET none a, HGETALL hash, \
    HEXISTS hash a, HLEN hash, LINDEX list 9, LLEN list, LRANGE list 0 -1, SCARD set, \
    SISMEMBER set 1, SMEMBERS set, ZCARD zset, ZCOUNT zset 0 1, ZRANGE zset 0 -1 WITHSCORES, \
    ZRANGEBYSCORE zset 0 1, ZRANK zset z, ZSCORE zset a, XLEN stream, XRANGE stream - +";

/// Each write that can be guarded.
const WRITES: &str = "SET text 5, SET text 6 NX, SETEX text 9 7, PSETEX none 9 7, SETNX none 1, \
    APPEND text 1, SETBIT text 1 1, INCR text, DECR text, INCRBY text 2, DECRBY text 2, \
    INCRBYFLOAT text 0.5, DEL text, UNLINK list, EXPIRE text 9, PEXPIRE list 9, EXPIREAT set 1, \
    PEXPIREAT set 1, PERSIST hash, HSET hash c 3, HSETNX hash c 4, HMSET hash a 5 d 6, \
    HDEL hash a, HINCRBY hash a 1, HINCRBYFLOAT hash b 0.5, LPUSH list c, RPUSH list d e, \
    LPOP list, RPOP none, LREM list 1 a, LSET list 9 z, LTRIM list 0 0, SADD set 3, SREM set 1, \
    ZADD zset 3 c, ZINCRBY zset 1 a, ZREM zset a, ZREMRANGEBYRANK zset 0 0, \
    ZREMRANGEBYSCORE zset 0 1, XADD stream * a 2, XACK stream group 1-1, XDEL stream 1-1, \
    XTRIM stream MAXLEN 0";

/// Commands that neither a read nor a commit may have.
const UNKNOWN: &str = "MSET text 1 none 2, RENAME text none, NOSUCH text, GET\r\n+OK text";

/// A read and a write that the server lacks.
const RENAMED: [&str; 6] = ["--rename-command", "HLEN", "A", "--rename-command", "UNLINK", "B"];

/// ACL rules that take something from a user who may do everything.
const DENIALS: &str = "-get, -set, -@hash, -@list -@sortedset, -@read +get, -@write +set, \
    resetkeys ~*order* ~text ~hash";

/// Rules that permit a command for some keys only. Redis 6 lacks these selectors.
const SELECTORS: &str = "-get (+get ~*order*), -get (+get ~*:tenure*), \
    -get (+get ~*order:? ~text), -set (+set ~*:tenure*), -set (+set ~text), -@hash (+@hash ~hash)";

/// The outcomes that must occur on each server, as parts of what [`outcome`] returns.
const OUTCOMES: &str = "read: value, read: nil, read: placeholder, read: list, reads: list, \
    read: NOTHELD, reads: NOLOCK, has failed: WRONGTYPE, not among the reads, \
    not among the writes, wrong number of arguments, more than 7000, a key of the lock itself, \
    NOPERM, first commit: applied, first commit: failed, first commit: NOTHELD, \
    first commit: NOLOCK, second commit: applied, second commit: failed, second commit: NOTHELD, \
    OOM, READONLY, receipt when late, receipt when Full, receipt when Replica, \
    names lock 1 of 1, names lock 1 of 3, names lock 2 of 2, names lock 2 of 3, names lock 3 of 3";

/// The further outcomes since Redis 7, which can check a permission in advance, and whose scripts
/// obey `min-replicas-to-write`.
const SINCE_7: &str = "read: NOTALLOWED the check needs, commit: NOTALLOWED the check needs, \
    read: denied, reads: denied, commit: denied, read: renamed, commit: renamed, NOREPLICAS";

#[test]
fn random_calls_have_the_same_effect_as_in_the_release() {
    for kind in ServerKind::ALL {
        let mut bench = Bench::start(kind);
        let mut rng = Rng::new(soak_seed() ^ kind as u64);
        let mut rules = items(DENIALS);
        let mut expected = items(OUTCOMES);
        if !run(&mut bench.node, "INFO server").text().unwrap().contains("redis_version:6.") {
            rules.extend(items(SELECTORS));
            expected.extend(items(SINCE_7));
        }
        let mut outcomes = BTreeSet::new();
        for number in 0..scale(1_500, 30_000) {
            let case = Case::random(&mut rng, &rules);
            let released = bench.play(&case, RELEASED);
            let today = bench.play(&case, GUARDED.text);
            for (copy, (released, today)) in released.iter().zip(&today).enumerate() {
                assert!(
                    today == released || differs_as_intended(&case, copy, released, today),
                    "{kind}: case {number}, copy {copy}: {}\n0.1.6: {released:?}\ntoday: {today:?}",
                    case.show(),
                );
                outcomes.insert(outcome(&case, copy, today));
            }
        }
        for part in expected {
            assert!(outcomes.iter().any(|it| it.contains(part)), "{kind}: no outcome has {part:?}");
        }
    }
}

/// A refusal would tell the client that nothing ran, although its first copy did.
#[test]
fn a_copy_that_finds_its_receipt_returns_it_and_writes_nothing() {
    for kind in ServerKind::ALL {
        let mut bench = Bench::start(kind);
        for (last, start) in [("INCR sold", ""), ("RPUSH stock 1", "2 WRONGTYPE")] {
            let node = &mut bench.node;
            hold(node);
            let commit = Guarded::commit(&["DECR stock", last]);
            let first = commit.run(node);
            assert!(first.text().is_some_and(|text| text.starts_with(start)), "{kind}: {first:?}");
            for elapsed_ms in [1, LEASE_MS + 1] {
                pass_ms(node, elapsed_ms);
                // Removes the expired lock now, since that counts as a write.
                digest(node);
                for state in State::ALL {
                    let [enter, leave] = state.commands(&bench.primary);
                    run(node, &enter);
                    let before = writes(node);
                    let copy = (commit.run(node), writes(node));
                    assert_eq!(copy, (first.clone(), before), "{kind}: {state:?}, {elapsed_ms} ms");
                    run(node, &leave);
                }
            }
        }
    }
}

/// The server's count of changes to its data.
fn writes(node: &mut Node) -> String {
    let info = run(node, "INFO persistence");
    let mut lines = info.text().unwrap().lines();
    lines.find(|line| line.starts_with("rdb_changes_since_last_save:")).unwrap().to_owned()
}

/// Whether two effects differ only as intended: in the list of reads that a refusal names, in the
/// reply to a call that lacks a permission, or in that a replica refuses a read.
fn differs_as_intended(case: &Case, copy: usize, released: &Effect, today: &Effect) -> bool {
    if today.data != released.data {
        return false;
    }
    let now = today.reply.error().unwrap_or_default();
    let Some(before) = released.reply.error() else {
        let is_at_replica = matches!(case.copies[copy].state, State::Replica);
        return case.call.id.is_none() && is_at_replica && now.contains("READONLY");
    };
    if now.replace("SMISMEMBER, ", "") == before {
        return true;
    }
    // The release took a lock's key that the user may not read for a lost grant.
    if now.contains("the check needs GET") && case.copies[copy].rules.starts_with("-get (") {
        return before.starts_with("NOTHELD") || before.starts_with("NOTALLOWED");
    }
    let lacks_get_or_set = before.contains("the check needs GET");
    if case.call.id.is_some() {
        // A commit looks for its receipt even if the user may not run SET.
        let receipt = &today.data[0];
        let is_of_receipt = today.reply == *receipt || now.starts_with("WRONGTYPE");
        return lacks_get_or_set && !receipt.is_nil() && is_of_receipt;
    }
    // A denied read may hear of a second fault instead.
    let is_denied = lacks_get_or_set || before.contains("is not permitted");
    let is_late = today.loss.as_ref() == Some(&today.reply);
    let may_have_two_faults = lacks_get_or_set || case.call.commands.len() > 1;
    is_denied && (is_late || may_have_two_faults && now.starts_with("NOTALLOWED command"))
}

/// Describes a copy and its reply, for [`OUTCOMES`].
fn outcome(case: &Case, copy: usize, effect: &Effect) -> String {
    let call = match (case.call.id, case.call.commands.len()) {
        (Some(_), _) => ["first commit", "second commit"][copy],
        (None, 1) => "read",
        (None, _) => "reads",
    };
    let state = case.copies[copy].state;
    let reply = match &effect.reply {
        Value::Error(error) if !error.contains("is not permitted") => error,
        Value::Error(error) if error.contains("(HLEN)") || error.contains("(UNLINK)") => "renamed",
        Value::Error(_) => "denied",
        Value::Nil => "nil",
        Value::Array(_) => "list",
        reply if reply.text() == Some(PLACEHOLDER) => "placeholder",
        _ if case.call.id.is_none() => "value",
        _ if effect.loss.is_some() => "receipt when late",
        _ if state != State::Normal => &format!("receipt when {state:?}"),
        reply if *reply == COMMITTED => "applied",
        _ => "failed",
    };
    match effect.reply.error().and_then(|error| named_lock(&case.call, error)) {
        Some(lock) => format!("{call}: {reply}; names lock {lock} of {}", case.call.grants.len()),
        None => format!("{call}: {reply}"),
    }
}

/// The number of the lock whose own key a command names, if that is what `error` refuses.
fn named_lock(call: &Guarded, error: &str) -> Option<usize> {
    let (command, why) = error.strip_prefix("NOTALLOWED command ")?.split_once(' ')?;
    let key = &call.commands[command.parse::<usize>().ok()? - 1][1];
    let index = call.grants.iter().position(|(lock, ..)| lock.as_bytes() == key)?;
    why.contains("a key of the lock itself").then_some(index + 1)
}

/// Whether the server accepts writes, or why not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Normal,
    Full,
    Replica,
    LacksReplicas,
}

impl State {
    const ALL: [Self; 4] = [Self::Normal, Self::Full, Self::Replica, Self::LacksReplicas];

    /// The commands that enter this state, and that leave it.
    fn commands(self, primary: &TcpListener) -> [String; 2] {
        let port = primary.local_addr().unwrap().port();
        let setting = |name| [1, 0].map(|value| format!("CONFIG SET {name} {value}"));
        match self {
            Self::Normal => ["PING".into(), "PING".into()],
            Self::Full => setting("maxmemory"),
            Self::Replica => [format!("REPLICAOF 127.0.0.1 {port}"), "REPLICAOF NO ONE".into()],
            Self::LacksReplicas => setting("min-replicas-to-write"),
        }
    }
}

/// The text that stands for nil in the reply to a single read.
const PLACEHOLDER: &str = "(nil)";

/// A call, and what each of its two copies meets.
struct Case {
    call: Guarded,
    has_placeholder: bool,
    copies: [Conditions; 2],
}

/// What one copy of a call meets.
struct Conditions {
    /// The commands of other clients, just before the copy.
    changes: Vec<String>,
    /// The ACL rules that restrict the caller.
    rules: &'static str,
    state: State,
}

impl Case {
    fn random(rng: &mut Rng, rules: &[&'static str]) -> Self {
        let id = rng.one_in(2).then_some(1);
        let locks = &LOCKS[..rng.one_of(&[1, 1, 2, 3])];
        let grant = |(name, fencing_token)| (LockKey::new(name).unwrap(), ours(), fencing_token);
        let grants = locks.iter().copied().zip(NOW..).map(grant).collect();
        let count = rng.one_of(&[1, 1, 1, 2, 3, 4]);
        let mut commands: Vec<_> = (0..count).map(|_| random_command(rng, id.is_some())).collect();
        if rng.one_in(15) {
            commands[count - 1][1] = rng.one_of(&LOCKS).into();
        }
        let call = Guarded { grants, commands, id };
        let has_placeholder = id.is_none() && count == 1 && rng.one_in(2);
        let copies = [(); 2].map(|()| Conditions {
            changes: random_changes(rng, &call),
            rules: if rng.one_in(4) { rng.one_of(rules) } else { "+@all" },
            state: if rng.one_in(3) { rng.one_of(&State::ALL) } else { State::Normal },
        });
        Self { call, has_placeholder, copies }
    }

    fn show(&self) -> String {
        let command = self.call.to_command();
        let mut text = command[2..].join(&b' ').escape_ascii().to_string();
        text.truncate(600);
        let copies = self.copies.each_ref().map(|it| (&it.changes, it.rules, it.state));
        format!("{text}\nplaceholder: {}, {copies:?}", self.has_placeholder)
    }
}

/// A read or a write, which sometimes has one or more flaws.
fn random_command(rng: &mut Rng, is_write: bool) -> Command {
    let mut list = if is_write { WRITES } else { READS };
    if rng.one_in(20) {
        list = rng.one_of(&[UNKNOWN, READS, WRITES]);
    }
    let mut command = words(rng.one_of(&items(list)));
    if rng.one_in(200) {
        command = words(if is_write { "RPUSH list" } else { "HMGET hash" });
        // Around the script's limit, and beyond that of Lua's `unpack`.
        command.resize(2 + rng.one_of(&[7_000, 7_001, 8_001]), b"a".to_vec());
    }
    match rng.below(40) {
        0 => command.push(b"1".to_vec()),
        1 => command.truncate(2.max(command.len() - 1)),
        _ => {}
    }
    match rng.below(20) {
        0 => command[1] = rng.one_of(&items(LOCK_KEYS)).into(),
        1..4 => command[1] = rng.one_of(&items(DATA_KEYS)).into(),
        _ => {}
    }
    match rng.below(3) {
        0 => command[0].make_ascii_lowercase(),
        1 => command[0][1..].make_ascii_lowercase(),
        _ => {}
    }
    command
}

/// Commands that sometimes end or damage a grant, and sometimes change the receipt.
fn random_changes(rng: &mut Rng, call: &Guarded) -> Vec<String> {
    let mut changes = Vec::new();
    for (lock, ..) in &call.grants {
        let fence = wire::fence_key(lock).escape_ascii().to_string();
        let lock = lock.as_bytes().escape_ascii();
        changes.extend(match rng.below(50) {
            0 => vec![format!("DEL {lock}")],
            1 => vec![format!("DEL {fence}")],
            2 => vec![format!("DEL {lock} {fence}")],
            3 => vec![format!("SET {lock} theirs")],
            4 => vec![format!("SET {fence} 1")],
            5 => vec![format!("SET {lock} theirs"), format!("DEL {fence}")],
            6 => vec![format!("DEL {lock}"), format!("HSET {lock} a 1")],
            7 => vec![format!("DEL {fence}"), format!("HSET {fence} a 1")],
            _ => vec![],
        });
    }
    if let Some(receipt) = call.receipt() {
        let receipt = receipt.escape_ascii();
        changes.extend(match rng.below(40) {
            0 => vec![format!("DEL {receipt}")],
            1 => vec![format!("DEL {receipt}"), format!("HSET {receipt} a 1")],
            // The clock stands still, so only another TTL shows whether a copy sets it again.
            2..10 => vec![format!("PEXPIRE {receipt} 777")],
            _ => vec![],
        });
    }
    changes
}

/// What one copy of a call got and left.
#[derive(Debug, PartialEq, Eq)]
struct Effect {
    reply: Value,
    /// The released script's error for a faultless read under the same grants, if one is lost.
    loss: Option<Value>,
    /// The receipt, the other keys' digests, the number of keys, and the TTLs of the call's keys.
    data: Vec<Value>,
}

/// A server on which both scripts run in turn, from the same data.
struct Bench {
    node: Node,
    /// A primary that never answers, so that its replica keeps its data.
    primary: TcpListener,
    /// The SHA-1 of each script, by its text.
    shas: BTreeMap<&'static str, String>,
}

impl Bench {
    fn start(kind: ServerKind) -> Self {
        let mut node = Node::start_with(kind, &RENAMED);
        let load = |text| (text, node.cmd(&["SCRIPT", "LOAD", text]).text().unwrap().to_owned());
        let shas = [RELEASED, GUARDED.text].map(load).into();
        Self { node, primary: TcpListener::bind("127.0.0.1:0").unwrap(), shas }
    }

    /// Sends both copies of a call to this script.
    fn play(&mut self, case: &Case, script: &str) -> [Effect; 2] {
        let mut setup = vec![words("FLUSHALL")];
        setup.extend(items(DATA).into_iter().map(words));
        for (lock, token, fencing_token) in &case.call.grants {
            let fencing_token = fencing_token.to_string().into_bytes();
            setup.push(vec!["SET".into(), lock.as_bytes().into(), token.as_bytes().into()]);
            setup.push(vec!["SET".into(), wire::fence_key(lock), fencing_token]);
        }
        self.run_all(&setup);
        case.copies.each_ref().map(|conditions| self.send(case, conditions, script))
    }

    /// Sends one copy of a call as the user `shop`.
    fn send(&mut self, case: &Case, conditions: &Conditions, script: &str) -> Effect {
        let [enter, leave] = conditions.state.commands(&self.primary);
        let user = format!("ACL SETUSER shop reset on nopass ~* +@all {}", conditions.rules);
        let lines = conditions.changes.iter().chain([&user, &enter]);
        self.run_all(&lines.map(|line| words(line)).collect::<Vec<_>>());

        let mut call = self.evalsha(&case.call, script);
        call.extend(case.has_placeholder.then(|| PLACEHOLDER.into()));
        let probe = Guarded { grants: case.call.grants.clone(), ..Guarded::read("EXISTS text") };
        let mut commands = vec![words("AUTH shop any"), call, words("AUTH default any")];
        commands.extend([words(&leave), self.evalsha(&probe, RELEASED)]);
        commands.extend(read_data(&case.call));
        let replies = self.node.pipeline(&commands);
        let replies: Vec<_> =
            replies.into_iter().map(|it| self.without_place(it, script)).collect();
        let [login, reply, logout, left, probed, data @ ..] = &replies[..] else { unreachable!() };
        assert_eq!([login, logout, left].map(Value::error), [None; 3]);
        let loss = probed.error().map(|_| probed.clone());
        Effect { reply: reply.clone(), loss, data: data.to_vec() }
    }

    fn run_all(&mut self, commands: &[Command]) {
        let replies = self.node.pipeline(commands);
        assert_eq!(replies.iter().find_map(Value::error), None);
    }

    fn evalsha(&self, call: &Guarded, script: &str) -> Command {
        let mut command = call.to_command();
        command.splice(..2, ["EVALSHA".into(), self.shas[script].clone().into()]);
        command
    }

    /// Removes the script's SHA-1 and line numbers from an error, or from a commit's outcome.
    fn without_place(&self, reply: Value, script: &str) -> Value {
        let clean = |text: &str| {
            let text = text.replace(&self.shas[script], "");
            let mut parts = text.split("user_script:");
            let start = parts.next().unwrap().to_owned();
            let is_line = |letter: char| letter == ' ' || letter.is_ascii_digit();
            parts.fold(start, |text, part| text + part.trim_start_matches(is_line))
        };
        match (&reply, reply.text()) {
            (Value::Error(error), _) => Value::Error(clean(error)),
            (Value::Bulk(_), Some(text)) => Value::Bulk(clean(text).into()),
            _ => reply,
        }
    }
}

/// The commands whose replies are [`Effect::data`].
fn read_data(call: &Guarded) -> Vec<Command> {
    let mut keys: Command = call.commands.iter().map(|command| command[1].clone()).collect();
    for (lock, ..) in &call.grants {
        keys.extend([lock.as_bytes().to_vec(), wire::fence_key(lock)]);
    }
    // A digest also says whether its key has a TTL.
    let mut digests = [words("DEBUG DIGEST-VALUE"), keys.clone()].concat();
    digests.extend(items(DATA_KEYS).into_iter().map(Vec::from));
    let receipt = wire::receipt_key(&call.grants[0].0, 1);
    let mut commands = vec![vec!["GET".into(), receipt.clone()], digests, words("DBSIZE")];
    keys.push(receipt);
    commands.extend(keys.into_iter().map(|key| vec!["PTTL".into(), key]));
    commands
}

/// The items of a list with commas.
fn items(list: &str) -> Vec<&str> {
    list.split(", ").collect()
}
