//! The server used by the benchmarks.

use tenure_testkit::{Authority, Server, ServerKind};

use crate::{Trouble, options::BenchOptions, placement::start_apart};

/// A server that the benchmark has started, or that was named.
#[derive(Debug)]
pub(crate) struct Measured {
    /// Its address.
    pub(crate) url: String,
    /// `None` for a named server, whose process may be on another host.
    own: Option<Server>,
    /// Signed the certificate of the server, if it has one. Its files must remain.
    authority: Option<Authority>,
}

impl Measured {
    /// Starts or names the server according to the options.
    pub(crate) fn start(options: &mut BenchOptions) -> Result<Self, Trouble> {
        if let Some(url) = options.value("server")? {
            return Ok(Self { url, own: None, authority: None });
        }
        let authority = options.flag("tls").then(Authority::new);
        let builder = Server::builder(ServerKind::Redis70);
        let builder = match &authority {
            Some(authority) => builder.tcp().tls(&authority.sign(&["127.0.0.1"])),
            None if options.flag("tcp") => builder.tcp(),
            None => builder,
        };
        let anywhere = options.flag("anywhere");
        let own = start_apart(anywhere, || builder.start())?;
        Ok(Self { url: own.url(), own: Some(own), authority })
    }

    /// Its address over TLS, with the option `--tls`.
    pub(crate) fn tls_url(&self) -> Option<String> {
        let (port, authority) = (self.own.as_ref()?.tls_port()?, self.authority.as_ref()?);
        Some(format!("rediss://127.0.0.1:{port}?ca={}", authority.ca().display()))
    }

    /// The process id, if the benchmark has started the server.
    pub(crate) fn pid(&self) -> Option<u32> {
        self.own.as_ref().map(Server::pid)
    }

    /// Starts to count the server's commands.
    pub(crate) fn watch(&self) -> Result<ServerCounter, Trouble> {
        Ok(ServerCounter(connect(&self.url)?))
    }

    /// The number of script calls so far, and the server's time for them in microseconds.
    pub(crate) fn scripts(&self) -> Result<(u64, u64), Trouble> {
        let mut connection = connect(&self.url)?;
        let stats: String = redis::cmd("INFO").arg("commandstats").query(&mut connection)?;
        let of = |command, field| command_stat(&stats, command, field);
        let both = |field| of("evalsha", field) + of("eval", field);
        Ok((both("calls"), both("usec")))
    }
}

/// A field of one command in `INFO commandstats`; zero if the command was never called.
pub(crate) fn command_stat(stats: &str, command: &str, field: &str) -> u64 {
    let prefix = format!("cmdstat_{command}:");
    let line = stats.lines().find_map(|line| line.strip_prefix(&prefix));
    let fields = line.into_iter().flat_map(|line| line.split(','));
    let value = fields.filter_map(|one| one.split_once('=')).find(|(name, _)| *name == field);
    value.and_then(|(_, value)| value.trim().parse().ok()).unwrap_or(0)
}

/// Counts a server's commands over a permanent connection, since opening one sends commands too.
pub(crate) struct ServerCounter(redis::Connection);

/// The commands that a server has received, without those of [`ServerCounter`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ServerCounts {
    /// Commands from clients.
    pub(crate) commands: u64,
    /// Calls inside scripts.
    pub(crate) inner: u64,
}

impl ServerCounter {
    /// The current counts.
    ///
    /// A server counts both kinds of calls together, by name. So all of [`IN_SCRIPTS`] count as
    /// calls inside scripts, even the one `GETRANGE` that a client sends after a long wait.
    pub(crate) fn counts(&mut self) -> Result<ServerCounts, Trouble> {
        let stats: String = redis::cmd("INFO").arg("commandstats").query(&mut self.0)?;
        Ok(counts(&stats))
    }
}

fn counts(stats: &str) -> ServerCounts {
    let mut watched = ServerCounts { commands: 0, inner: 0 };
    for line in stats.lines() {
        let Some((name, rest)) =
            line.strip_prefix("cmdstat_").and_then(|line| line.split_once(":calls="))
        else {
            continue;
        };
        let calls = rest.split(',').next().and_then(|calls| calls.parse().ok()).unwrap_or(0);
        // Scripts for several nodes call it too. The counter's own call is not counted.
        if name == "info" {
            continue;
        }
        if IN_SCRIPTS.contains(&name) {
            watched.inner += calls;
        } else {
            watched.commands += calls;
        }
    }
    watched
}

/// The commands that scripts call.
const IN_SCRIPTS: [&str; 25] = [
    "get",
    "getrange",
    "set",
    "del",
    "exists",
    "type",
    "time",
    "pttl",
    "pexpire",
    "zadd",
    "zrem",
    "zscore",
    "zrank",
    "zrange",
    "zrangebyscore",
    "zrevrangebyscore",
    "zpopmin",
    "zcount",
    "zremrangebyscore",
    "zremrangebyrank",
    "publish",
    "spublish",
    "pubsub|numsub",
    "pubsub|shardnumsub",
    "info",
];

/// Opens a plain blocking connection.
pub(crate) fn connect(url: &str) -> Result<redis::Connection, Trouble> {
    Ok(redis::Client::open(url)?.get_connection()?)
}

#[cfg(test)]
mod tests {
    use tenure_core::script;

    use super::*;

    #[test]
    fn commands_and_calls_inside_scripts_are_counted_separately() {
        let stats = "# Commandstats\r\n\
             cmdstat_evalsha:calls=30,usec=1\r\ncmdstat_get:calls=4,usec=1\r\n\
             cmdstat_info:calls=9,usec=1\r\ncmdstat_pubsub|numsub:calls=2,usec=1\r\n\
             cmdstat_subscribe:calls=1,usec=1\r\n";
        assert_eq!(counts(stats), ServerCounts { commands: 31, inner: 6 });
    }

    #[test]
    fn every_call_of_a_script_is_known() {
        for script in script::ALL {
            for call in script.text.split("call('").skip(1) {
                let name = call.split('\'').next().unwrap().to_lowercase();
                let known = IN_SCRIPTS.iter().any(|known| known.split('|').next() == Some(&name));
                assert!(known, "{name} in {}", script.name);
            }
        }
    }
}
