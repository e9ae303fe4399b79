//! The services of `docs/contributing/services.md`, each as a proxy in front of a real server.
//!
//! That page cites the source of each. Change an emulation only together with its row.

use std::sync::atomic::{AtomicBool, Ordering};

use crate::linter::{KEYLESS_SCRIPT, lint_strictly};
use crate::{Refusal, RefusingProxy, Restriction, Server, ServerKind};

/// A hosted service or another server, and how it differs from Redis.
#[derive(Debug)]
pub struct Service {
    /// The first cell of its row.
    pub name: &'static str,
    /// The letter of its level. If it grants no lock: a word that the error must contain.
    pub level: Result<char, &'static str>,
    /// A word that the error must contain, if only the Go client gets no lock.
    pub refusal_of_go: Option<&'static str>,
    /// Unknown commands, subcommands, or their first arguments.
    unknown: &'static str,
    quirks: &'static [Quirk],
}

/// A difference from Redis, other than an unknown command.
#[derive(Clone, Copy, Debug)]
enum Quirk {
    Restricted(Restriction),
    /// It refuses a script without keys, in these words.
    NeedsKey(&'static str),
    /// It refuses each script, in these words.
    RefusesScripts(&'static str),
    /// It accepts only `KEYS[1]`, `KEYS[2]` and so on as a key in a script.
    ChecksKeys,
    /// A script's call of the first command fails like one of the second, which no script may call.
    NotInScripts(&'static str, &'static str),
    /// It accepts tracking with `NOLOOP`, and then tracks no key.
    IgnoresTrackingWithNoloop,
}

/// A running emulation of a [`Service`].
#[derive(Debug)]
#[expect(clippy::exhaustive_structs, reason = "plain parts for tests")]
pub struct Emulation {
    /// What clients connect to.
    pub proxy: RefusingProxy,
    /// The server behind the proxy.
    pub server: Server,
}

impl Service {
    /// All emulated services.
    pub const ALL: &'static [Self] = SERVICES;

    /// Starts a server, and the service in front of it.
    #[must_use]
    pub fn start(&'static self) -> Emulation {
        let server = Server::start(ServerKind::any());
        // The clients of one test all ask for the same kind of tracking.
        let has_noloop = AtomicBool::new(false);
        let proxy = RefusingProxy::to(&server, move |command| {
            if self.unknown.split(", ").any(|name| begins_with(command, name)) {
                return Some(Refusal::unknown(command));
            }
            self.quirks.iter().find_map(|quirk| quirk.refusal(command, &has_noloop))
        });
        Emulation { proxy, server }
    }
}

impl Quirk {
    fn refusal(self, command: &[Vec<u8>], has_noloop: &AtomicBool) -> Option<Refusal> {
        let is_eval = begins_with(command, "EVAL");
        let is_script = is_eval || begins_with(command, "EVALSHA");
        let word = |index: usize| command.get(index).map(|word| String::from_utf8_lossy(word));
        match self {
            Self::Restricted(restriction) => restriction.refusal(command),
            Self::NeedsKey(error_text) if is_script && word(2)? == "0" => {
                Some(Refusal::Error(error_text.into()))
            }
            Self::RefusesScripts(error_text) if is_script => {
                Some(Refusal::Error(error_text.into()))
            }
            Self::ChecksKeys if is_eval => {
                lint_strictly(&word(1)?, word(2)?.parse().ok()?).err().map(Refusal::Error)
            }
            Self::NotInScripts(name, forbidden) if is_eval => {
                let call = |name| format!("call('{name}'");
                let mut changed = command.to_vec();
                *changed.get_mut(1)? = word(1)?.replace(&call(name), &call(forbidden)).into();
                Some(Refusal::Instead(changed))
            }
            Self::IgnoresTrackingWithNoloop => {
                if begins_with(command, "CLIENT TRACKING") {
                    let is_noloop = |word: &Vec<u8>| word.eq_ignore_ascii_case(b"NOLOOP");
                    has_noloop.store(command.iter().any(is_noloop), Ordering::SeqCst);
                } else if !begins_with(command, "CLIENT CACHING") {
                    return None;
                }
                // Its reply is OK, too.
                let off = ["CLIENT", "TRACKING", "OFF"].map(Vec::from);
                has_noloop.load(Ordering::SeqCst).then(|| Refusal::Instead(off.into()))
            }
            _ => None,
        }
    }
}

fn begins_with(command: &[Vec<u8>], words: &str) -> bool {
    let mut given = command.iter();
    words
        .split(' ')
        .all(|word| given.next().is_some_and(|given| given.eq_ignore_ascii_case(word.as_bytes())))
}

const fn service(
    name: &'static str,
    level: Result<char, &'static str>,
    unknown: &'static str,
    quirks: &'static [Quirk],
) -> Service {
    Service { name, level, refusal_of_go: None, unknown, quirks }
}

const SERVICES: &[Service] = &[
    service(
        "Amazon ElastiCache",
        Ok('A'),
        "BGREWRITEAOF, BGSAVE, CONFIG, DEBUG, MIGRATE, REPLICAOF, SAVE, SHUTDOWN, SLAVEOF, SYNC",
        &[],
    ),
    service(
        "ElastiCache Serverless",
        Err("TIME"),
        NOT_IN_SERVERLESS,
        &[SERVERLESS_NEEDS_KEY, Quirk::NotInScripts("TIME", "MULTI")],
    ),
    service(
        "ElastiCache Serverless, if it allows `TIME`",
        Ok('B'),
        NOT_IN_SERVERLESS,
        &[SERVERLESS_NEEDS_KEY],
    ),
    service(
        "Google Memorystore for Redis",
        Ok('A'),
        "ACL, BGREWRITEAOF, BGSAVE, CLIENT SETINFO, CLUSTER, COMMAND, CONFIG, DEBUG, LASTSAVE, \
         MIGRATE, MONITOR, OBJECT, REPLICAOF, SAVE, SHUTDOWN",
        &[],
    ),
    service(
        "OCI Cache",
        Ok('A'),
        "ACL, BGREWRITEAOF, BGSAVE, CLUSTER, CONFIG SET, DEBUG, MIGRATE, MODULE, PSYNC, REPLICAOF, \
         SAVE, SHUTDOWN, SYNC",
        &[],
    ),
    service(
        "OCI Cache, sharded",
        Err("EVAL"),
        "EVAL, EVAL_RO, EVALSHA, EVALSHA_RO, FCALL, FCALL_RO, FUNCTION, SCRIPT",
        &[],
    ),
    service("Upstash", Ok('B'), "CLIENT CACHING, CLIENT KILL, CLIENT TRACKING", &[]),
    service(
        "Tencent Cloud",
        Ok('B'),
        "CLIENT CACHING, CLIENT GETREDIR, CLIENT INFO, CLIENT LIST, CLIENT TRACKING, \
         CLIENT TRACKINGINFO, CLIENT UNPAUSE, RESET",
        &[Quirk::Restricted(Restriction::NoProto)],
    ),
    service(
        "Huawei Cloud (proxy)",
        Ok('B'),
        "CLIENT, HELLO, MONITOR, UNWATCH, WATCH",
        &[Quirk::NeedsKey(KEYLESS_SCRIPT)],
    ),
    service(
        "Alibaba Cloud (proxy)",
        Err("script_check_enable"),
        NOT_IN_ALIBABA,
        &[Quirk::ChecksKeys],
    ),
    service(
        "Alibaba Cloud (proxy), `script_check_enable=0`",
        Ok('B'),
        NOT_IN_ALIBABA,
        &[Quirk::NeedsKey(KEYLESS_SCRIPT)],
    ),
    service("Dragonfly", Ok('A'), "", &[Quirk::IgnoresTrackingWithNoloop]),
    service(
        "Garnet",
        Err("--lua-transaction-mode"),
        NOT_IN_GARNET,
        &[Quirk::RefusesScripts("ERR This instance has Lua scripting support disabled")],
    ),
    service("Garnet, `--lua --lua-transaction-mode`", Ok('B'), NOT_IN_GARNET, &[]),
    service(
        "Kvrocks 2.14",
        Ok('C'),
        "CLIENT CACHING, CLIENT TRACKING",
        &[Quirk::NotInScripts("PUBSUB", "WATCH")],
    ),
    Service {
        refusal_of_go: Some("twemproxy"),
        ..service("twemproxy", Ok('C'), "", &[Quirk::Restricted(Restriction::Closes)])
    },
];

const NOT_IN_SERVERLESS: &str = "CLIENT CACHING, CLIENT TRACKING, CONFIG, WAIT";
const NOT_IN_ALIBABA: &str = "CLIENT ID, CLIENT INFO, CLIENT KILL ID, HELLO, WAIT";
const NOT_IN_GARNET: &str = "CLIENT CACHING, CLIENT TRACKING, PUBSUB SHARDCHANNELS, \
    PUBSUB SHARDNUMSUB, SUNSUBSCRIBE, WAIT, WAITAOF";

const SERVERLESS_NEEDS_KEY: Quirk =
    Quirk::NeedsKey("ERR Lua scripts without any input keys are not supported.");
