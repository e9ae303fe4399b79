//! A cron expression as Debian's cron reads it. It knows wall-clock times, but no zone.

use croner::{Cron, Weekday, parser::CronParser};
use jiff::civil::DateTime;
use tenure_core::Shown;

use crate::error::ConfigError;

/// The record of a run carries the expression.
const MAX_BYTES: usize = 200;

/// A year that has every date.
const LEAP_YEAR: i32 = 2000;

const WHOLE: &str = "the cron expression";
const DAY_OF_MONTH: &str = "the cron expression's day of month";

/// The name of each field, and what it accepts.
const FIELDS: [(&str, &str); 5] = [
    ("the cron expression's minute", "use 0 to 59, as in 30, 0-29, */15 or 0,30"),
    ("the cron expression's hour", "use 0 to 23, as in 7, 9-17, */6 or 8,20"),
    (DAY_OF_MONTH, "use 1 to 31, as in 1, 1-7, */2 or 1,15"),
    ("the cron expression's month", "use 1 to 12 or jan to dec, as in 1, jan-mar, */3 or 6,12"),
    (
        "the cron expression's day of week",
        "use 0 to 7 (both are Sunday) or sun to sat, as in 1, mon-fri or sat,sun",
    ),
];

pub(super) struct Expression {
    text: String,
    cron: Cron,
    has_every_hour: bool,
}

impl Expression {
    pub(super) fn parse(given: &str) -> Result<Self, ConfigError> {
        let fields: Vec<&str> = given.split_ascii_whitespace().collect();
        let text = fields.join(" ");
        if text.len() > MAX_BYTES {
            let length = format!("{} bytes long", text.len());
            let bound = "it may have 200 bytes; shorten its lists with ranges and steps";
            return Err(ConfigError::setting(WHOLE, length, bound));
        }
        let cron = match *fields {
            [nickname] if nickname.starts_with('@') => parse_nickname(nickname)?,
            [minute, hour, day, month, weekday] => {
                parse_fields([minute, hour, day, month, weekday])?
            }
            _ => {
                let bound = "it needs five fields (minute, hour, day of month, month, day of \
                             week), as in '30 7 * * *'";
                return Err(refused(WHOLE, &text, bound));
            }
        };
        let has_every_hour = cron.pattern.hours.values().len() == 24;
        Ok(Self { text, cron, has_every_hour })
    }

    pub(super) fn text(&self) -> &str {
        &self.text
    }

    pub(super) const fn has_every_hour(&self) -> bool {
        self.has_every_hour
    }

    /// The first time that matches, this one included.
    pub(super) fn first_from(&self, wall: DateTime) -> Option<DateTime> {
        self.cron.find_next_occurrence(&wall, true).ok()
    }

    pub(super) fn first_after(&self, wall: DateTime) -> Option<DateTime> {
        self.cron.find_next_occurrence(&wall, false).ok()
    }
}

/// Expressions are equal if they match the same times.
impl PartialEq for Expression {
    fn eq(&self, other: &Self) -> bool {
        let ours = &self.cron.pattern;
        let theirs = &other.cron.pattern;
        ours.minutes.values() == theirs.minutes.values()
            && ours.hours.values() == theirs.hours.values()
            && days(&self.cron).eq(days(&other.cron))
    }
}

impl Eq for Expression {}

fn parse_nickname(nickname: &str) -> Result<Cron, ConfigError> {
    let bound = "use five fields, or @hourly, @daily, @midnight, @weekly, @monthly, @yearly or \
                 @annually";
    match CronParser::new().parse(nickname) {
        Ok(cron) if nickname.is_ascii() => Ok(cron),
        _ => Err(refused(WHOLE, nickname, bound)),
    }
}

fn parse_fields(fields: [&str; 5]) -> Result<Cron, ConfigError> {
    for (place, (field, (setting, bound))) in fields.into_iter().zip(FIELDS).enumerate() {
        if !is_valid(field, place) {
            return Err(refused(setting, field, bound));
        }
    }
    let [_, _, day, _, weekday] = fields;
    // For cron, `*/2` is a star too; for croner it is not.
    let needs_both = day.starts_with('*') || weekday.starts_with('*');
    match CronParser::builder().dom_and_dow(needs_both).build().parse(&fields.join(" ")) {
        Ok(cron) if days(&cron).next().is_some() => Ok(cron),
        _ => Err(refused(DAY_OF_MONTH, day, "that day never comes in the months given")),
    }
}

/// Whether cron accepts this field. It is tried alone, since croner's errors name no field.
fn is_valid(field: &str, place: usize) -> bool {
    let alone: [&str; 5] = std::array::from_fn(|other| if other == place { field } else { "*" });
    let Ok(Cron { pattern }) = CronParser::new().parse(&alone.join(" ")) else { return false };
    // croner also knows `?`, `+`, `#`, `L` and `W`, which no crontab of Debian can contain.
    field.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"*,-/".contains(&byte))
        && !pattern.days.has_modifiers()
        && !pattern.days_of_week.has_modifiers()
}

/// The month, day and weekday of all days that match. Each date falls on each weekday some year.
fn days(cron: &Cron) -> impl Iterator<Item = (u32, u32, Weekday)> {
    let months = cron.pattern.months.values().into_iter().map(u32::from);
    let dates = months.flat_map(|month| (1..=31).map(move |day| (month, day)));
    let days = dates.flat_map(|(month, day)| {
        (0..7).map(move |weekday| (month, day, Weekday::from_days_from_sunday(weekday)))
    });
    days.filter(|&(month, day, weekday)| {
        cron.pattern.day_match(LEAP_YEAR, month, day, weekday) == Ok(true)
    })
}

fn refused(setting: &'static str, value: &str, bound: &'static str) -> ConfigError {
    ConfigError::setting(setting, Shown::quoted(value.as_bytes()), bound)
}
