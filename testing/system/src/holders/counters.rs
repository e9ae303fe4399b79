//! The resource that a lock protects: two counters for each key.
//!
//! A holder reads both at the beginning of its hold, and writes them at its end. The plain counter
//! is on a server that no fault concerns. It accepts every write, and so loses an update in each
//! overlap. The fenced counter is on the lock's own servers, behind the public `read` and `commit`.
//! A quorum and the command lack those, so there it is beside the plain one, behind a check of the
//! fencing token.
//!
//! In an audited turn, the commit also adds the hold's fencing token to a set. Unlike a count, that
//! shows which commits a failover has undone.

use tenure_testkit::{Server, ServerKind, Value};

use crate::history::{Event, Recorder};

/// The counters of all keys of a run.
#[derive(Debug)]
pub struct Counters {
    pub(super) server: Server,
    pub(super) script: String,
    pub(super) guarded_ports: Vec<u16>,
}

impl Counters {
    /// Starts the server of the plain counters. `guarded_ports` are those of all servers that may
    /// have the locks, or none if the holders cannot use `read` and `commit`.
    #[must_use]
    pub fn start(guarded_ports: Vec<u16>) -> Self {
        let server = Server::builder(ServerKind::any()).tcp().start();
        let check = if guarded_ports.is_empty() { TOKEN_CHECK } else { "" };
        let source = format!("{PLAIN}{check}\nreturn 1");
        let script = server.cmd(&["SCRIPT", "LOAD", &source]).text().expect("a digest").to_owned();
        Self { server, script, guarded_ports }
    }

    /// Records the values, after the holders have ended. `primary` finds the server of the locks.
    pub fn record<'a>(&self, recorder: &Recorder, primary: impl Fn() -> &'a Server) {
        for key in self.server.cmd(&["SMEMBERS", "keys"]).array().iter().filter_map(Value::text) {
            let of_fenced = if self.guarded_ports.is_empty() { &self.server } else { primary() };
            let [writes, plain] = read(&self.server, key, ["writes", "plain"]);
            let [accepted, fenced] = read(of_fenced, key, ["accepted", "fenced"]);
            recorder.record(Event::Counters { key: key.into(), writes, plain, accepted, fenced });
            let commits = of_fenced.cmd(&["SMEMBERS", &format!("{key}:commits")]);
            let tokens = commits.array().iter().filter_map(|token| token.text()?.parse().ok());
            recorder.record(Event::Stored { key: key.into(), tokens: tokens.collect() });
        }
    }
}

fn read(server: &Server, key: &str, names: [&str; 2]) -> [usize; 2] {
    names.map(|name| {
        let count = server.cmd(&["GET", &format!("{key}:{name}")]);
        assert!(count.error().is_none(), "GET {key}:{name}: {count:?}");
        count.text().unwrap_or("0").parse().expect("a count")
    })
}

/// The server remembers what each worker has read, so a holder needs no client for it.
const PLAIN: &str = "
    local step, key, token, worker = unpack(ARGV)
    local function read(name)
        redis.call('HSET', worker, name, redis.call('GET', key .. name) or 0)
    end
    local function write(name, total)
        redis.call('SET', key .. name, redis.call('HGET', worker, name) + 1)
        redis.call('INCR', key .. total)
    end
    if step == 'read' then
        redis.call('SADD', 'keys', key)
        read(':plain')
    else
        write(':plain', ':writes')
    end";

/// Only the first reader with the largest token may write.
const TOKEN_CHECK: &str = "
    local largest, owner = unpack(redis.call('HMGET', key, 'token', 'owner'))
    if step == 'read' then
        if tonumber(token) > tonumber(largest or 0) then
            redis.call('HSET', key, 'token', token, 'owner', worker)
        end
        read(':fenced')
    elseif token == largest and worker == owner then
        write(':fenced', ':accepted')
    end";
