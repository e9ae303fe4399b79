//! The arguments that select the locks of `tenure list` and `tenure dashboard`.

use std::ffi::OsString;

use clap::{Arg, ArgAction, ArgMatches, value_parser};
use tenure::{LockKey, list::ListOptions};

use super::{
    heading,
    prefix::{self, Prefix},
};

/// Which locks are wanted.
#[derive(Clone, Debug)]
pub(crate) struct Selection {
    /// The glob that keys match after the prefix.
    pub(crate) pattern: Option<OsString>,
    pub(crate) prefix: Prefix,
    /// Whether a pattern also finds the locks of other libraries.
    finds_foreign: bool,
}

impl Selection {
    pub(super) fn read(matches: &ArgMatches) -> Self {
        Self {
            pattern: matches.get_one("pattern").cloned(),
            prefix: Prefix::read(matches),
            finds_foreign: !matches.get_flag("no-foreign"),
        }
    }

    /// Returns this selection as the library's `ListOptions`, for a client that already has the
    /// prefix.
    pub(crate) fn list_options(&self) -> ListOptions {
        let options = ListOptions::new().unknown_locks(true);
        let Some(pattern) = &self.pattern else { return options };
        options.pattern(pattern.as_encoded_bytes()).other_libraries(self.finds_foreign)
    }

    /// Returns the key without the prefix, as the user would pass it to other commands. Returns
    /// `None` if the key does not begin with the prefix.
    pub(crate) fn name_of<'a>(&self, key: &'a LockKey) -> Option<&'a [u8]> {
        key.as_bytes().strip_prefix(self.prefix.as_str().as_bytes())
    }
}

/// `--prefix`, `--no-foreign` and the positional argument PATTERN.
pub(super) fn options() -> [Arg; 3] {
    [
        prefix::option()
            .help_heading(heading::SELECTION)
            .help("Only keys that begin with this (default: TENURE_PREFIX)")
            .long_help(
                "Only keys that begin with this; PATTERN and the keys in the output leave it out \
             (default: TENURE_PREFIX)",
            ),
        Arg::new("no-foreign")
            .long("no-foreign")
            .help_heading(heading::SELECTION)
            .action(ArgAction::SetTrue)
            .help("Do not search for the locks of other libraries by PATTERN"),
        Arg::new("pattern")
            .value_name("PATTERN")
            .value_parser(value_parser!(OsString))
            .help("Only keys that match this glob, also those of other libraries")
            .long_help(
                "Only keys that match this glob of Redis (* ? [a-z] \\), such as 'order:*'. It \
                 also finds the locks of other libraries, \
                 which are any matching keys that have a TTL or hold a short string",
            ),
    ]
}
