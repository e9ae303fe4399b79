//! The options that ask for a share of a lock: `--shared`, `--limit` and `--permits`.

use clap::{Arg, ArgAction, ArgMatches};
use tenure::Share;

use super::heading;
use crate::{exit, failure::Failure};

/// The share that the options ask for; `None` for the whole lock, or a command without them.
///
/// # Errors
///
/// A [`Failure`] if the permits exceed the limit.
pub(super) fn read(matches: &ArgMatches) -> Result<Option<Share>, Failure> {
    if matches.try_get_one("shared").ok().flatten() == Some(&true) {
        return Ok(Some(Share::READER));
    }
    let Some(&limit) = matches.try_get_one::<u32>("limit").ok().flatten() else {
        return Ok(None);
    };
    let permits = matches.get_one("permits").copied().unwrap_or(1);
    match Share::new(permits, limit) {
        Some(share) => Ok(Some(share)),
        None => {
            let what = format!("--permits is {permits}; it must be at most --limit, {limit}");
            Err(Failure::new(exit::USAGE, what))
        }
    }
}

pub(super) fn options() -> [Arg; 4] {
    [
        // flock's name for the default mode. As in flock, the last of `-s` and `-x` counts.
        Arg::new("exclusive")
            .long("exclusive")
            .help_heading(heading::SHARES)
            .short('x')
            .short_alias('e')
            .action(ArgAction::SetTrue)
            .overrides_with("shared")
            .conflicts_with_all(["limit", "permits"])
            .help("Hold the lock alone (the default)"),
        Arg::new("shared")
            .long("shared")
            .help_heading(heading::SHARES)
            .short('s')
            .action(ArgAction::SetTrue)
            .conflicts_with_all(["limit", "permits"])
            .help("Hold the lock as a reader, together with other readers")
            .long_help(
                "Hold the lock as a reader, together with other readers; a holder without this \
                 option is a writer. Not for a quorum",
            ),
        Arg::new("limit")
            .long("limit")
            .help_heading(heading::SHARES)
            .value_name("N")
            .allow_negative_numbers(true)
            .value_parser(|text: &str| count(text, u32::MAX))
            .help("Hold one of N permits of the lock, which is then a semaphore")
            .long_help(
                "Hold one of N permits of the lock, which is then a semaphore; if holders name \
                 different limits, the smallest applies. Not for a quorum",
            ),
        Arg::new("permits")
            .long("permits")
            .help_heading(heading::SHARES)
            .value_name("K")
            .requires("limit")
            .allow_negative_numbers(true)
            .value_parser(|text: &str| count(text, Share::MAX_PERMITS))
            .help("With --limit: hold K permits (default: 1)")
            .long_help("With --limit: hold K permits, all or none (default: 1, maximum: 100)"),
    ]
}

fn count(text: &str, most: u32) -> Result<u32, String> {
    match text.parse() {
        Ok(count) if (1..=most).contains(&count) => Ok(count),
        _ => Err(format!("it must be a whole number from 1 to {most}")),
    }
}
