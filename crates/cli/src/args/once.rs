//! The command line of `tenure once`.

use std::{ffi::OsString, time::Duration};

use clap::{Arg, ArgGroup, ArgMatches, Command, value_parser};
use tenure::{Period, Wait};

use super::{
    options,
    run::{self, JobArgs, RunArgs},
};
use crate::{exit, failure::Failure};

/// Reads the parser's result for this command line.
pub(super) fn read(matches: &ArgMatches, line: &[OsString]) -> Result<RunArgs, Failure> {
    let period = match (matches.get_one::<Duration>("every"), matches.get_one::<String>("period")) {
        (Some(length), _) => Period::every(*length),
        (None, name) => {
            let period = Period::named(name.map_or("", String::as_str));
            match matches.get_one("keep") {
                Some(keep) => period.keep(*keep),
                None => period,
            }
        }
    };
    let retries = matches.get_one("retry").copied().unwrap_or_default();
    let wanted = RunArgs::waiting(matches, line, Wait::Within(Duration::ZERO))?;
    let job =
        JobArgs { period: period.retries(retries), length: matches.get_one("every").copied() };
    Ok(RunArgs { period: Some(job), ..wanted })
}

pub(super) fn command() -> Command {
    let once = Command::new("once")
        .override_usage("tenure once [OPTIONS] <--every D|--period NAME> KEY [--] CMD [ARGS]...")
        .about("Run a command once per period, on one of many hosts")
        .after_long_help(format!("{NOTES}\n{}\n{}", options::DURATIONS, exit::table_of("once")))
        .group(ArgGroup::new("periods").args(["every", "period"]).required(true));
    let [_, _, busy] = options::waiting();
    run::under_lock(once, periods().map(|arg| arg.display_order(0)).into_iter().chain([busy]))
}

fn periods() -> [Arg; 4] {
    [
        options::span("every").help("Run CMD once in each period of this length").long_help(
            "Run CMD once in each period of this length, by the server's clock; periods are \
                 centered on its multiples since 1970-01-01 00:00 UTC",
        ),
        Arg::new("period")
            .long("period")
            .value_name("NAME")
            .help("Run CMD once in the period with this name, such as a date")
            .long_help("Run CMD once in the period with this name, such as a date or a release"),
        options::span("keep")
            .conflicts_with("every")
            .help("How long the servers remember the named period (default: 24h)"),
        Arg::new("retry")
            .long("retry")
            .value_name("N")
            .allow_negative_numbers(true)
            .value_parser(value_parser!(u32))
            .help("Run CMD up to N more times in a period if it fails (default: 0)")
            .long_help(
                "Run CMD up to N more times in a period if it fails or its host dies: each call \
                 on any host is one try (default: 0)",
            ),
    ]
}

/// Additional notes in the long help.
const NOTES: &str = "\
Start the same command on every host, from cron for example. The first to come runs CMD, under
the lock KEY, as tenure run does. The others exit: with 0 if CMD has succeeded in this period,
and with 75 if it is still running, or if it has failed and may not run again. A host that cannot
run CMD leaves the period to the others.

A period is remembered until the end of the next one, so a host that is late does not run CMD
again. Hosts' clocks do not matter. Periods are centered on the multiples of their length: a job
that cron starts at 10:00 belongs to 10:00, on hosts that are a little early, too. A call belongs
to the period in which it began, whatever --jitter adds. A call that is skipped shortly before the
end of its period says so, unless it has --quiet: periods of a day end at noon UTC.

A CMD that runs longer than its period is not started a second time: the next period's run is
skipped until it has ended.

See the last run of a job with tenure status KEY.
";
