//! A time zone, with a name by which other hosts find it.

use std::{env, path::Path, sync::Arc};

use jiff::{
    Timestamp,
    civil::DateTime,
    fmt::temporal::DateTimeParser,
    tz::{self, AmbiguousOffset, Offset, TimeZone},
};
use tenure_core::Shown;

use crate::error::ConfigError;

/// Zones are compared from 2026 to 2060. Their history does not matter to a job, and fixed bounds
/// give every host the same answer.
const COMPARED_FROM: Timestamp = Timestamp::constant(1_767_225_600, 0);
const COMPARED_UNTIL: Timestamp = Timestamp::constant(2_840_140_800, 0);

#[derive(Clone)]
pub(super) struct Zone {
    name: Arc<str>,
    rules: TimeZone,
}

impl Zone {
    pub(super) fn named(name: &str) -> Result<Self, ConfigError> {
        let refused = || unknown("the time zone", name.as_bytes());
        // The database answers to these, but neither names a zone that other hosts could find.
        if ["Etc/Unknown", "localtime"].iter().any(|other| name.eq_ignore_ascii_case(other)) {
            return Err(refused());
        }
        let rules = if name.eq_ignore_ascii_case("UTC") || name == "Etc/UTC" {
            // The default of most hosts works in an image without tzdata too.
            Ok(TimeZone::UTC)
        } else if name.starts_with(['+', '-']) {
            DateTimeParser::new().parse_time_zone(name)
        } else {
            TimeZone::get(name)
        };
        rules.ok().and_then(Self::with_name).ok_or_else(refused)
    }

    pub(super) fn of_host() -> Result<Self, ConfigError> {
        const SETTING: &str = "the host's time zone";
        let variable = env::var_os("TZ");
        let default = if cfg!(unix) { "/etc/localtime" } else { "the zone in Windows' settings" };
        let source = variable.as_deref().unwrap_or_else(|| default.as_ref());
        match TimeZone::try_system() {
            Ok(rules) => Self::with_name(rules).ok_or_else(|| {
                let bound = "it has summer time but no name, and other hosts need a named zone";
                ConfigError::setting(SETTING, Shown::quoted(source.as_encoded_bytes()), bound)
            }),
            // The C library, and so cron, takes UTC where no zone is set.
            Err(_) if cfg!(unix) && variable.is_none() && !Path::new(source).exists() => {
                Self::named("UTC")
            }
            Err(_) => {
                let named = source.to_str().and_then(|name| Self::named(name).ok());
                named.ok_or_else(|| unknown(SETTING, source.as_encoded_bytes()))
            }
        }
    }

    /// These rules under their own name, or under their offset if that never changes.
    pub(super) fn with_name(rules: TimeZone) -> Option<Self> {
        if let Some(name) = rules.iana_name() {
            return Some(Self { name: name.into(), rules });
        }
        let [(_, offset)] = *offsets(&rules) else { return None };
        let name = match offset.is_zero() {
            true => "UTC".into(),
            false => offset.to_string().into(),
        };
        Some(Self { name, rules: TimeZone::fixed(offset) })
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    pub(super) fn offset_at(&self, time: Timestamp) -> Offset {
        self.rules.to_offset(time)
    }

    pub(super) fn next_change(&self, after: Timestamp) -> Option<Timestamp> {
        self.rules.following(after).next().map(|change| change.timestamp())
    }

    /// When the clocks first show this time, or jump over it.
    pub(super) fn first_reaches(&self, wall: DateTime) -> Option<Timestamp> {
        let candidates = self.rules.to_ambiguous_timestamp(wall);
        let is_skipped = matches!(candidates.offset(), AmbiguousOffset::Gap { .. });
        let earlier = candidates.earlier().ok()?;
        if is_skipped { self.next_change(earlier) } else { Some(earlier) }
    }
}

/// Zones are equal if their clocks show the same times.
impl PartialEq for Zone {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name || offsets(&self.rules) == offsets(&other.rules)
    }
}

impl Eq for Zone {}

/// Each offset in the years that are compared, and when it begins.
fn offsets(rules: &TimeZone) -> Vec<(Timestamp, Offset)> {
    let mut offsets = vec![(COMPARED_FROM, rules.to_offset(COMPARED_FROM))];
    let changes = rules.following(COMPARED_FROM).map(|to| (to.timestamp(), to.offset()));
    offsets.extend(changes.take_while(|(time, _)| *time < COMPARED_UNTIL));
    offsets.dedup_by_key(|(_, offset)| *offset);
    offsets
}

fn unknown(setting: &'static str, name: &[u8]) -> ConfigError {
    let bound = match tz::db().is_definitively_empty() {
        true => "this host has no time zones; install tzdata, or use UTC or an offset like +05:30",
        false => "use a name from /usr/share/zoneinfo like Asia/Kolkata, or an offset like +05:30",
    };
    ConfigError::setting(setting, Shown::quoted(name), bound)
}
