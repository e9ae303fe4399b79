//! Reads the schedule of `tenure once`: `--cron`, `--tz`, `--was` and `--tolerance`.

use std::env;

use clap::{ArgMatches, parser::ValueSource};
use tenure::{
    error::ConfigError,
    job::{Calendar, Period},
};

use crate::{
    exit,
    failure::{self, Failure, quoted},
};

/// The schedule of all `--cron` options.
pub(super) fn read(matches: &ArgMatches) -> Result<Calendar, Failure> {
    let expression = values(matches, "cron").join("; ");
    let is_default = matches.value_source("tz") != Some(ValueSource::CommandLine);
    let calendar = match matches.get_one::<String>("tz") {
        Some(_) if is_default && names_zone(&expression) => Calendar::local(&expression),
        Some(zone) => Calendar::new(&expression, zone),
        None => Calendar::local(&expression),
    };
    calendar.map_err(|error| match error {
        ConfigError::Setting { setting: "the host's time zone" | "CRON_TZ", .. } => {
            failure::of_config(&error).hint("name the zone with --tz, such as --tz Europe/Berlin")
        }
        ConfigError::Setting { setting: "the time zone", .. }
            if is_default && !names_zone(&expression) =>
        {
            failure::of_config(&error).hint(source_of_zone())
        }
        _ => match length_after_every(&expression) {
            Some(length) => {
                let what = format!("--cron {} names no fixed times", quoted(expression.as_bytes()));
                Failure::new(exit::USAGE, what).hint(&format!("use --every {length} instead"))
            }
            None => refused("--cron", &expression, &error),
        },
    })
}

/// The periods of this schedule.
pub(super) fn period(calendar: &Calendar, matches: &ArgMatches) -> Result<Period, Failure> {
    let mut period = Period::cron(calendar.clone());
    if let Some(early) = matches.get_one("tolerance") {
        period = period.tolerance(*early);
    }
    let former = |expression: &str| match names_zone(expression) {
        true => Calendar::local(expression),
        false => Calendar::new(expression, calendar.zone()),
    };
    let expressions = values(matches, "was");
    for expression in &expressions {
        let one = former(expression).map_err(|error| refused("--was", expression, &error));
        period = period.was(one.map_err(|failure| failure.hint("the value is from --was"))?);
    }
    // Several `--was` options may be the crontab lines of one former schedule, so also add them
    // combined. Combining fails, and is skipped, if they have different zones.
    if expressions.len() > 1
        && let Ok(together) = former(&expressions.join("; "))
    {
        period = period.was(together);
    }
    Ok(period)
}

fn values<'m>(matches: &'m ArgMatches, option: &str) -> Vec<&'m str> {
    matches.get_many::<String>(option).unwrap_or_default().map(String::as_str).collect()
}

fn names_zone(expression: &str) -> bool {
    ["CRON_TZ=", "TZ="].iter().any(|prefix| expression.trim_start().starts_with(prefix))
}

fn source_of_zone() -> &'static str {
    match env::var_os("TENURE_TZ").is_some_and(|value| !value.is_empty()) {
        true => "the value is from TENURE_TZ",
        false => "the value is from `tz` in a configuration file",
    }
}

/// Returns the duration in an `@every` expression, such as the `5m` of `@every 5m`.
fn length_after_every(expression: &str) -> Option<&str> {
    let length = expression.trim().strip_prefix("@every ")?.trim_start();
    length.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'.').then_some(length)
}

fn refused(option: &str, expression: &str, error: &ConfigError) -> Failure {
    let failure = failure::of_config(error);
    // A single field suggests missing quotes: the shell then passes only the expression's first
    // field as the option's value.
    if !expression.starts_with('@') && expression.split_whitespace().count() == 1 {
        return failure
            .hint(&format!("put the whole expression in quotes, as in {option} '30 7 * * *'"));
    }
    failure
}
