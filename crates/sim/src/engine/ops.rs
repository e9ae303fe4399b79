//! Translates script calls back into ops.

use std::time::Duration;

use tenure_core::{
    Channel, Entry, HolderLabel, JobRecord, LockKey, MarkerCheck, MarkerMode, Op, OtherLibraries,
    Place, Policy, Poll, RecordName, RenewRequest, Retention, Token, Ttl, script, wire,
};

/// The name of the period of every job.
pub(super) const PERIOD: &str = "today";

/// The request in a script call.
pub(super) struct ScriptRequest {
    /// The request number, which begins the reply.
    pub(super) request: Vec<u8>,
    /// One, unless it is a batch.
    pub(super) ops: Vec<Op>,
    pub(super) is_batch: bool,
}

/// Parses a call: a script by its text or SHA-1, its keys, and its arguments.
pub(super) fn read(script: &[u8], keys: &[Vec<u8>], args: &[Vec<u8>]) -> Option<ScriptRequest> {
    let is_meant = |known: &&script::Script| {
        script == known.text.as_bytes() || script == known.sha1.as_bytes()
    };
    let name = script::ALL.iter().copied().find(is_meant)?.name;
    let (request, mut args) = args.split_first()?;
    let mut check = None;
    let name = match name.strip_prefix("checked ") {
        Some(name) => {
            let (own, of_check) = args.split_at(args.len() - 5);
            (args, check) = (own, Some(marker_check(of_check)));
            name
        }
        None => name,
    };
    let is_batch = name.ends_with("_batch");
    let mut ops = if is_batch { batch(name, keys, args) } else { vec![op(name, keys, args)] };
    if let Some(check) = check {
        ops = ops.into_iter().map(|op| op.checked(check)).collect();
    }
    Some(ScriptRequest { request: request.clone(), ops, is_batch })
}

/// The ops of a batch. Each is parsed from the arguments that its own script would get.
fn batch(name: &str, keys: &[Vec<u8>], args: &[Vec<u8>]) -> Vec<Op> {
    let count = usize::try_from(number(&args[0])).expect("a count");
    let (shared, own) = args[1..].split_at(if name == "acquire_batch" { 4 } else { 3 });
    let member = |index: usize| {
        let token = own[index].clone();
        let number = own.get(count + index).cloned().unwrap_or_default();
        let entry = |end: &[u8]| (!end.is_empty()).then(|| [&token, end].concat());
        match shared.to_vec().as_slice() {
            [ttl, fence_ttl, end, others] => {
                let entry = entry(end).unwrap_or_default();
                let args = [&token, ttl, fence_ttl, &entry, &number, others].map(Vec::clone);
                op("acquire", &keys[index..], &args)
            }
            [retention, end, others] => {
                let mut args = [&token, &number, retention, others].map(Vec::clone).to_vec();
                args.resize(7, Vec::new());
                args.extend(entry(end));
                op("release", &keys[index..], &args)
            }
            _ => unreachable!("a batch has three or four shared arguments"),
        }
    };
    (0..count).map(member).collect()
}

fn op(name: &str, keys: &[Vec<u8>], args: &[Vec<u8>]) -> Op {
    let key = || key(&keys[0]);
    // Empty arguments at the end may be missing.
    let arg = |index: usize| args.get(index).map_or(&[][..], Vec::as_slice);
    match name {
        "acquire" | "share_acquire" => Op::Acquire {
            key: key(),
            token: token(&args[0]),
            policy: policy(Some(number(&args[2]) - number(&args[1])), arg(5)),
            ttl: ttl(number(&args[1])),
            proposal: optional(arg(4)).and_then(tenure_core::FencingToken::new),
            place: (!arg(3).is_empty()).then(|| place([3, 6, 7, 8].map(arg))),
        },
        "resume" | "share_resume" => Op::Resume {
            key: key(),
            token: token(&args[0]),
            policy: policy(optional(arg(2)), b""),
            ttl: ttl(number(&args[1])),
        },
        "steal" => Op::Steal {
            key: key(),
            token: token(&args[0]),
            policy: policy(optional(arg(2)), b""),
            ttl: ttl(number(&args[1])),
            any: args[3] == b"1",
        },
        "confirm" => Op::Confirm {
            key: key(),
            token: token(&args[0]),
            policy: policy(optional(arg(3)), b""),
            number: tenure_core::FencingToken::new(number(&args[1])).expect("a number"),
            ttl: ttl(number(&args[2])),
        },
        "release" | "share_release" => Op::Release {
            key: key(),
            token: token(&args[0]),
            policy: policy(optional(arg(2)), arg(3)),
            leave_tombstone: arg(4) == b"1",
            cool_down: optional(arg(6))
                .map(|ms| tenure_core::CoolDown { token: token(arg(5)), ms }),
            number: optional(arg(1)).and_then(tenure_core::FencingToken::new),
            entries: args.iter().skip(7).map(|member| entry(member)).collect(),
        },
        "force_release" => Op::ForceRelease {
            key: key(),
            token: token(&args[0]),
            policy: policy(optional(arg(2)), arg(3)),
            any: args[1] == b"1",
        },
        "inspect" => Op::Inspect { key: key(), allow_stale: args[1] == b"1" },
        "clock" => Op::Clock,
        "read_record" => Op::ReadRecord { key: key(), name: record_name(&key(), &keys[1]) },
        "write_record" => Op::WriteRecord {
            key: key(),
            token: token(&args[0]),
            name: record_name(&key(), &keys[1]),
            record: JobRecord::read(&args[1]).expect("a record"),
            keep: ttl(number(&args[2])),
            keep_last: ttl(number(&args[3])),
        },
        "renew" => Op::Renew(renewals(keys, args)),
        "share_renew" => Op::Renew(
            args[1..]
                .chunks(2)
                .map(|share| RenewRequest {
                    key: key(),
                    token: token(&share[0]),
                    ttl: ttl(number(&share[1])),
                    retention: optional(&args[0]).map(retention),
                })
                .collect(),
        ),
        "poll" => Op::Poll(
            keys.chunks(2)
                .zip(args.chunks(2))
                .map(|(keys, args)| Poll {
                    key: self::key(&keys[0]),
                    token: token(&args[0]),
                    entry: entry(&args[1]),
                })
                .collect(),
        ),
        name => unreachable!("no scenario runs the script {name}"),
    }
}

fn record_name(lock: &LockKey, key: &[u8]) -> RecordName {
    let period = RecordName::period(&HolderLabel::new(PERIOD).expect("a name"));
    let is_meant = |name: &RecordName| wire::record_key(lock, name).as_bytes() == key;
    [period, RecordName::last()].into_iter().find(is_meant).expect("the record of a job")
}

/// Each group of leases begins with three arguments: its size, its TTL, and that of the fence keys.
fn renewals(keys: &[Vec<u8>], args: &[Vec<u8>]) -> Vec<RenewRequest> {
    let mut leases = Vec::new();
    let mut keys = keys.iter();
    let mut args = args;
    while let [size, ms, fence_ttl, rest @ ..] = args {
        let ttl = ttl(number(ms));
        let retention = optional(fence_ttl).map(|fence_ms| retention(fence_ms - number(ms)));
        let (tokens, later) = rest.split_at(usize::try_from(number(size)).expect("a size"));
        for text in tokens {
            let key = key(keys.next().expect("a key for each token"));
            if retention.is_some() {
                keys.next();
            }
            leases.push(RenewRequest { key, token: token(text), ttl, retention });
        }
        args = later;
    }
    leases
}

fn policy(retention_ms: Option<u64>, others: &[u8]) -> Policy {
    let other_libraries = match others {
        b"yes" => OtherLibraries::Present,
        b"no" => OtherLibraries::Absent,
        _ => OtherLibraries::Unknown,
    };
    Policy { retention: retention_ms.map(retention).unwrap_or_default(), other_libraries }
}

fn retention(ms: u64) -> Retention {
    Retention::new(Duration::from_millis(ms)).expect("a retention")
}

fn marker_check(args: &[Vec<u8>]) -> MarkerCheck {
    MarkerCheck {
        span_ms: number(&args[0]),
        client_ms: number(&args[1]),
        database: number(&args[2]),
        is_durable: args[3] == b"1",
        mode: match args[4].as_slice() {
            b"check" => MarkerMode::Check,
            b"peek" => MarkerMode::Peek,
            _ => MarkerMode::Open,
        },
    }
}

fn place([member, ticket, previous, suspect]: [&[u8]; 4]) -> Place {
    Place {
        entry: entry(member),
        ticket: optional(ticket).and_then(wire::ticket),
        previous: (!previous.is_empty()).then(|| entry(previous)),
        suspect: (!suspect.is_empty()).then(|| Channel::named(text(suspect))),
    }
}

/// Parses a member of a queue: token, channel, and the TTL of a provisional grant.
fn entry(member: &[u8]) -> Entry {
    let mut parts = text(member).split(' ').skip(1);
    let channel = Channel::named(parts.next().expect("a channel"));
    let grant_ttl = parts.next().and_then(|digits| digits.parse().ok());
    Entry { channel, grant_ttl: ttl(grant_ttl.expect("a TTL")) }
}

fn key(bytes: &[u8]) -> LockKey {
    LockKey::new(bytes).expect("a key")
}

fn token(bytes: &[u8]) -> Token {
    text(bytes).parse().expect("a token")
}

fn ttl(ms: u64) -> Ttl {
    Ttl::new(Duration::from_millis(ms)).expect("a TTL")
}

fn number(bytes: &[u8]) -> u64 {
    text(bytes).parse().expect("a number")
}

fn optional(bytes: &[u8]) -> Option<u64> {
    (!bytes.is_empty()).then(|| number(bytes))
}

fn text(bytes: &[u8]) -> &str {
    std::str::from_utf8(bytes).expect("text")
}
