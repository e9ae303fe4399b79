//! The command line of `tenure ping`.

use std::ffi::OsString;

use clap::{Arg, ArgMatches, Command, value_parser};

use super::{
    options::{self, ServerArgs},
    prefix::{self, Prefix},
    script::json,
};
use crate::{exit, failure::Failure};

/// The arguments of `tenure ping`.
#[derive(Debug)]
pub(crate) struct PingArgs {
    /// The addresses of the servers.
    pub(crate) server: ServerArgs,
    /// The key to try, if not the command's own.
    pub(crate) key: Option<OsString>,
    /// Applies only to a given key.
    pub(crate) prefix: Prefix,
    pub(crate) json: bool,
}

impl PingArgs {
    pub(super) fn read(matches: &ArgMatches) -> Result<Self, Failure> {
        Ok(Self {
            server: options::server(matches)?,
            key: matches.get_one("key").cloned(),
            prefix: Prefix::read(matches),
            json: matches.get_flag("json"),
        })
    }
}

pub(super) fn command() -> Command {
    Command::new("ping")
        .about("Check whether locks can be acquired at the servers now")
        .after_long_help(format!(
            "Acquires a lock for a moment at each server, and prints a line for each. In a\n\
             quorum, a majority of the servers must grant locks, and the trial starts the wait of\n\
             a restarted server. In a cluster, every shard must grant locks; a KEY with a hash\n\
             tag tries only its own. With ?replicas=N, that many replicas must acknowledge.\n\n\
             Name a KEY if this user may not use keys that begin with tenure:. It must be one\n\
             that nobody locks. A prefix is put only before such a KEY.\n\n\
             {}",
            exit::table_of("ping")
        ))
        .disable_help_flag(true)
        .args(options::servers())
        .arg(prefix::option())
        .arg(
            Arg::new("key")
                .value_name("KEY")
                .value_parser(value_parser!(OsString))
                .help("Key of the lock to try (default: tenure:{ping})"),
        )
        .arg(json("Print one line of JSON"))
        .arg(options::help())
}
