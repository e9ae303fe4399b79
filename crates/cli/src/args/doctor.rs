//! The command line of `tenure doctor`.

use std::{ffi::OsString, time::Duration};

use clap::{Arg, ArgMatches, Command, value_parser};

use super::{heading, options, ping::PingArgs, prefix, run::DEFAULT_TTL, script::json};
use crate::{exit, failure::Failure};

/// The arguments of `tenure doctor`.
#[derive(Debug)]
pub(crate) struct DoctorArgs {
    /// The servers, the key to try and the format, as for `tenure ping`.
    pub(crate) trial: PingArgs,
    /// The TTL of the user's locks.
    pub(crate) ttl: Duration,
}

impl DoctorArgs {
    pub(super) fn read(matches: &ArgMatches) -> Result<Self, Failure> {
        Ok(Self {
            trial: PingArgs::read(matches)?,
            ttl: matches.get_one("ttl").copied().unwrap_or(DEFAULT_TTL),
        })
    }
}

pub(super) fn command() -> Command {
    let key = Arg::new("key").value_name("KEY").value_parser(value_parser!(OsString));
    Command::new("doctor")
        .about("Say what this setup guarantees, and what threatens that")
        .after_long_help(format!(
            "Acquires a lock for a moment at each server, and checks eviction, persistence,\n\
             replicas, failover times, clocks, permissions, certificates and memory. It\n\
             examines every shard, replica and sentinel. Each finding says what to do. What\n\
             a server hides is reported as unknown.\n\n\
             Name a KEY to check this user's permissions for keys like it. It must be one that\n\
             nobody locks. A prefix is put only before such a KEY.\n\n\
             {}",
            exit::table_of("doctor")
        ))
        .disable_help_flag(true)
        .args(options::servers())
        .arg(prefix::option())
        .arg(
            options::span("ttl")
                .help_heading(heading::LOCK)
                .help("TTL that must outlast a failover (default: 30s)"),
        )
        .arg(key.help("Key of the lock to try (default: tenure:{doctor})"))
        .arg(json("Print one line of JSON"))
        .arg(options::help())
}
