//! Parses a cron expression as Debian's cron does, with the spellings that Kubernetes adds. This
//! module deals in wall-clock times, without a time zone.

use croner::{Cron, Weekday, parser::CronParser};
use jiff::civil::DateTime;
use tenure_core::Shown;

use crate::error::ConfigError;

/// A leap year, so that 29 February counts as a valid date.
const LEAP_YEAR: i32 = 2000;

pub(super) const WHOLE: &str = "the cron expression";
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

/// The advice for `L`, which other schedulers have. Released dashboards cannot read a schedule with
/// it, and would report no missed run.
const NO_LAST_DAY: &str = "L, the last day, is not supported; use the first day of the next month, \
                           as in '0 3 1 * *', or see docs/schedules.md";

/// The first and the last value of each field in Kubernetes, where the day of the week ends at 6,
/// not 7.
const RANGES: [(u8, u8); 5] = [(0, 59), (0, 23), (1, 31), (1, 12), (0, 6)];

/// The month, the day of the month and the weekday.
pub(super) type Day = (u32, u32, Weekday);

pub(super) struct Expression {
    /// The expression in plain crontab syntax, so that every client can parse it from a job's
    /// record.
    text: String,
    cron: Cron,
    has_every_hour: bool,
}

impl Expression {
    pub(super) fn parse(given: &str) -> Result<Self, ConfigError> {
        let fields: Vec<&str> = given.split_whitespace().collect();
        let (text, cron) = match *fields {
            ["@every", ..] => {
                let bound = "that names no fixed times, so use periods of that length, or five \
                             fields such as '*/5 * * * *'";
                return Err(refused(WHOLE, &fields.join(" "), bound));
            }
            [nickname] if nickname.starts_with('@') => {
                (nickname.to_owned(), parse_nickname(nickname)?)
            }
            [minute, hour, day, month, weekday] => {
                parse_fields([minute, hour, day, month, weekday])?
            }
            _ => return Err(not_five_fields(&fields)),
        };
        let has_every_hour = cron.pattern.hours.values().len() == 24;
        Ok(Self { text, cron, has_every_hour })
    }

    /// Returns a cron expression for the times at which Kubernetes would start a job with this
    /// expression. If a day field is `*/2`, cron needs both day fields to match, but Kubernetes
    /// only one. Writing the step as a range gives cron the same behaviour.
    pub(super) fn text_for_kubernetes(&self) -> String {
        let fields = self.text.split(' ').zip(RANGES).enumerate();
        let fields = fields.map(|(place, (field, (first, last)))| match field.strip_prefix("*/") {
            Some(step) if matches!(place, 2 | 4) && step != "1" => format!("{first}-{last}/{step}"),
            _ => field.to_owned(),
        });
        fields.collect::<Vec<_>>().join(" ")
    }

    pub(super) fn matches(&self, day: Day) -> bool {
        matches(&self.cron, day)
    }

    /// Returns a bit mask of the matching minutes for each hour of a matching day.
    pub(super) fn times_of_day(&self) -> [u64; 24] {
        let pattern = &self.cron.pattern;
        let minutes = pattern.minutes.values().into_iter().map(|minute| 1_u64 << minute).sum();
        let hours = pattern.hours.values();
        let mut times = [0; 24];
        for (hour, of_hour) in (0..).zip(&mut times) {
            if hours.contains(&hour) {
                *of_hour = minutes;
            }
        }
        times
    }

    pub(super) fn text(&self) -> &str {
        &self.text
    }

    pub(super) const fn has_every_hour(&self) -> bool {
        self.has_every_hour
    }

    /// Returns the first matching wall-clock time at or after `wall`.
    pub(super) fn first_from(&self, wall: DateTime) -> Option<DateTime> {
        self.cron.find_next_occurrence(&wall, true).ok()
    }

    pub(super) fn first_after(&self, wall: DateTime) -> Option<DateTime> {
        self.cron.find_next_occurrence(&wall, false).ok()
    }
}

/// Returns the error for an expression without exactly five fields. It suggests the five that are
/// probably meant.
fn not_five_fields(fields: &[&str]) -> ConfigError {
    let bound = "it needs five fields (minute, hour, day of month, month, day of week), as in \
                 '30 7 * * *'";
    let given = Shown::quoted(fields.join(" ").as_bytes()).to_string();
    let five_from = |first: usize| {
        let five = fields.get(first..first + 5)?.try_into().ok()?;
        parse_fields(five).ok().map(|(text, _)| text)
    };
    let meant = match fields {
        // Guess which field is extra: Amazon EventBridge ends with a year, and Quartz and Spring
        // begin with seconds.
        [_, _, _, _, "?", _] => five_from(0).map(|five| (five, "its year")),
        [_, _, _, _, _, _] => match five_from(1) {
            Some(five) => Some((five, "its seconds")),
            None => five_from(0).map(|five| (five, "its last word")),
        },
        [_, _, _, _, _, _, _] => five_from(1).map(|five| (five, "its seconds and year")),
        _ => None,
    };
    let value = match meant {
        Some((five, rest)) => format!("{given}, which is '{five}' without {rest}"),
        None => given,
    };
    ConfigError::setting(WHOLE, value, bound)
}

fn parse_nickname(nickname: &str) -> Result<Cron, ConfigError> {
    let bound = "use five fields, or @hourly, @daily, @midnight, @weekly, @monthly, @yearly or \
                 @annually";
    match CronParser::new().parse(nickname) {
        Ok(cron) if nickname.is_ascii() => Ok(cron),
        _ => Err(refused(WHOLE, nickname, bound)),
    }
}

/// Parses the five fields. Returns them in crontab syntax, and in parsed form.
fn parse_fields(given: [&str; 5]) -> Result<(String, Cron), ConfigError> {
    let mut fields: [String; 5] = Default::default();
    for (field, (given, range)) in fields.iter_mut().zip(given.into_iter().zip(RANGES)) {
        *field = respelled(given, range);
    }
    let both = fields.iter().zip(given);
    for (place, ((field, given), (setting, bound))) in both.zip(FIELDS).enumerate() {
        if !is_valid(field, place) {
            let wants_last_day = setting == DAY_OF_MONTH
                && given.split(',').any(|item| item.eq_ignore_ascii_case("L"));
            return Err(refused(setting, given, if wants_last_day { NO_LAST_DAY } else { bound }));
        }
    }
    let [_, _, day, _, weekday] = &fields;
    // In cron, a day must match both day fields if either starts with `*`, even as in `*/2`. The
    // crate `croner` does not apply that rule to `*/2`, so tell it explicitly.
    let needs_both = day.starts_with('*') || weekday.starts_with('*');
    let text = fields.join(" ");
    match CronParser::builder().dom_and_dow(needs_both).build().parse(&text) {
        Ok(cron) if all_days().any(|day| matches(&cron, day)) => Ok((text, cron)),
        _ => Err(refused(DAY_OF_MONTH, day, "that day never comes in the months given")),
    }
}

/// Rewrites the forms that only Kubernetes knows in crontab syntax: `?` becomes `*`, and `5/15`
/// becomes `5-59/15`.
fn respelled(field: &str, (first, last): (u8, u8)) -> String {
    let items = field.split(',').map(|item| match item.split_once('/') {
        Some(("?", step)) => format!("{first}-{last}/{step}"),
        Some((from, step)) if from != "*" && !from.contains('-') => format!("{from}-{last}/{step}"),
        None if item == "?" => "*".to_owned(),
        _ => item.to_owned(),
    });
    items.collect::<Vec<_>>().join(",")
}

/// Whether cron accepts `field` at the position `place`. It is parsed with `*` in all other fields,
/// since the errors of `croner` do not say which field is wrong.
fn is_valid(field: &str, place: usize) -> bool {
    let alone: [&str; 5] = std::array::from_fn(|other| if other == place { field } else { "*" });
    let Ok(Cron { pattern }) = CronParser::new().parse(&alone.join(" ")) else { return false };
    // Refuse `+`, `#`, `L` and `W`, which `croner` accepts but Debian's cron does not.
    field.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"*,-/".contains(&byte))
        && !pattern.days.has_modifiers()
        && !pattern.days_of_week.has_modifiers()
}

/// Returns every combination of month, day of the month and weekday.
pub(super) fn all_days() -> impl Iterator<Item = Day> {
    let dates = (1..=12).flat_map(|month| (1..=31).map(move |day| (month, day)));
    dates.flat_map(|(month, day)| {
        (0..7).map(move |weekday| (month, day, Weekday::from_days_from_sunday(weekday)))
    })
}

fn matches(cron: &Cron, (month, day, weekday): Day) -> bool {
    cron.pattern.month_match(month) == Ok(true)
        && cron.pattern.day_match(LEAP_YEAR, month, day, weekday) == Ok(true)
}

pub(super) fn refused(setting: &'static str, value: &str, bound: &'static str) -> ConfigError {
    ConfigError::setting(setting, Shown::quoted(value.as_bytes()), bound)
}
