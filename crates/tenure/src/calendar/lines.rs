//! The expressions of a job, one for each of its crontab lines, and the zone that they name.

use super::expression::{Expression, WHOLE, all_days, refused};
use crate::error::ConfigError;

/// The greatest length of a job's expressions together. It is limited because the record of each
/// run contains their text.
const MAX_BYTES: usize = 200;

pub(super) struct Lines {
    text: String,
    expressions: Vec<Expression>,
}

impl Lines {
    /// Parses expressions with `;` between them. Also returns the zone in their prefix.
    pub(super) fn parse(given: &str) -> Result<(Self, Option<&str>), ConfigError> {
        let (zone, _) = split_zone(given);
        let mut expressions = Vec::new();
        let mut least_bytes = 0;
        for line in given.split(';') {
            let (own_zone, expression) = split_zone(line);
            if own_zone != zone {
                let bound = "a job has one time zone, so give each expression the same prefix";
                return Err(refused(WHOLE, given, bound));
            }
            // Parsing is slow, so refuse a huge schedule before that. The recorded text has at
            // least a byte for each character of the fields.
            least_bytes +=
                expression.chars().filter(|c| !c.is_whitespace()).take(MAX_BYTES + 1).count();
            if least_bytes > MAX_BYTES {
                return Err(too_long(given));
            }
            expressions.push(Expression::parse(expression)?);
        }
        let text = expressions.iter().map(Expression::text).collect::<Vec<_>>().join("; ");
        if text.len() > MAX_BYTES {
            return Err(too_long(&text));
        }
        Ok((Self { text, expressions }, zone))
    }

    pub(super) fn text(&self) -> &str {
        &self.text
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Expression> {
        self.expressions.iter()
    }

    /// Returns these lines as Kubernetes reads them, or `None` if it schedules the same times.
    pub(super) fn in_kubernetes(&self) -> Option<Self> {
        let text = self.iter().map(Expression::text_for_kubernetes).collect::<Vec<_>>().join("; ");
        if text == self.text {
            return None;
        }
        let expressions = text.split(';').map(Expression::parse).collect::<Result<_, _>>().ok()?;
        let theirs = Self { text, expressions };
        (theirs != *self).then_some(theirs)
    }

    /// Returns the matching times of each day in `all_days`, as one bit mask of minutes for each
    /// hour.
    fn times(&self) -> impl Iterator<Item = [u64; 24]> {
        let of_lines: Vec<_> = self.iter().map(|line| (line, line.times_of_day())).collect();
        all_days().map(move |day| {
            let mut all = [0; 24];
            for (_, times) in of_lines.iter().filter(|(line, _)| line.matches(day)) {
                for (minutes, more) in all.iter_mut().zip(times) {
                    *minutes |= more;
                }
            }
            all
        })
    }

    /// Whether any line matches all 24 hours. When daylight saving time changes, such a line runs
    /// in each hour that really passes, unlike other lines.
    fn has_hourly_line(&self) -> bool {
        self.iter().any(Expression::has_every_hour)
    }
}

/// Lines are equal if they match the same times.
impl PartialEq for Lines {
    fn eq(&self, other: &Self) -> bool {
        self.has_hourly_line() == other.has_hourly_line() && self.times().eq(other.times())
    }
}

impl Eq for Lines {}

fn too_long(text: &str) -> ConfigError {
    let bound = "it may have 200 bytes; shorten its lists with ranges and steps";
    ConfigError::setting(WHOLE, format!("{} bytes long", text.len()), bound)
}

/// The zone in a prefix such as `CRON_TZ=Asia/Tokyo`, and the rest of the line.
fn split_zone(line: &str) -> (Option<&str>, &str) {
    let line = line.trim_start();
    let Some(rest) = line.strip_prefix("CRON_TZ=").or_else(|| line.strip_prefix("TZ=")) else {
        return (None, line);
    };
    let (zone, expression) = rest.split_once(char::is_whitespace).unwrap_or((rest, ""));
    (Some(zone), expression)
}
