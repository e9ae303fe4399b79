//! The confirming options of commands that take a lock from its holder.

use clap::{Arg, ArgAction, ArgMatches};

use super::heading;

/// The confirmations that the user gave.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ForceArgs {
    /// Do not ask for confirmation.
    pub(crate) yes: bool,
    /// Delete even a value that no lock library writes.
    pub(crate) any_value: bool,
}

impl ForceArgs {
    pub(super) fn read(matches: &ArgMatches) -> Self {
        Self { yes: matches.get_flag("yes"), any_value: matches.get_flag("any-value") }
    }
}

/// `--yes` and `--any-value`.
pub(super) fn confirmation() -> [Arg; 2] {
    [
        Arg::new("yes")
            .long("yes")
            .help_heading(heading::FORCE)
            .short('y')
            .action(ArgAction::SetTrue)
            .help("Do not ask; needed without a terminal"),
        Arg::new("any-value")
            .long("any-value")
            .help_heading(heading::FORCE)
            .action(ArgAction::SetTrue)
            .help("Also delete a value that no lock library writes"),
    ]
}
