//! The options that tell a server how to treat a lock.

use std::time::Duration;

use clap::{
    Arg, ArgMatches,
    builder::{PossibleValuesParser, TypedValueParser as _},
};
use tenure::{LockOptions, OtherLibraries};

use super::{heading, options};

/// The values of `--fence-retention` and `--other-libraries`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PolicyArgs {
    fence_retention: Duration,
    other_libraries: OtherLibraries,
}

impl PolicyArgs {
    /// Reads the options. A command that does not have them gets their defaults.
    pub(super) fn read(matches: &ArgMatches) -> Self {
        let retention = matches.try_get_one("fence-retention").ok().flatten();
        let others = matches.try_get_one("other-libraries").ok().flatten();
        Self {
            fence_retention: retention.copied().unwrap_or(DEFAULT_RETENTION),
            other_libraries: others.copied().unwrap_or_default(),
        }
    }

    /// Returns the library's default lock options, with these two settings applied.
    pub(crate) fn lock_options(self) -> LockOptions {
        let options = LockOptions::new().fence_retention(self.fence_retention);
        options.other_libraries(self.other_libraries)
    }
}

/// The default of `--fence-retention`. It is longer than the library's, since commands lock few
/// distinct keys.
const DEFAULT_RETENTION: Duration = Duration::from_secs(24 * 60 * 60);

/// `--fence-retention`.
pub(super) fn fence_retention() -> Arg {
    options::span("fence-retention").help_heading(heading::LOCK).hide_short_help(true).help(
        "How long the server remembers the last fencing token after the lock has ended; fencing \
         tokens keep growing unless its clock steps back by more (default: 1d, minimum: 1s)",
    )
}

/// `--other-libraries`.
pub(super) fn other_libraries() -> Arg {
    let parser = PossibleValuesParser::new(["present", "absent", "unknown"]);
    Arg::new("other-libraries")
        .long("other-libraries")
        .help_heading(heading::LOCK)
        .value_name("WORD")
        .value_parser(parser.map(|word| match word.as_str() {
            "present" => OtherLibraries::Present,
            "absent" => OtherLibraries::Absent,
            _ => OtherLibraries::Unknown,
        }))
        .hide_possible_values(true)
        .hide_short_help(true)
        .help(
            "Whether other lock libraries poll for this key: if present, a busy queue leaves the \
             lock free for them at least every 2s; if absent, never; if unknown, every 20s until \
             one of them is seen (default: unknown)",
        )
}
