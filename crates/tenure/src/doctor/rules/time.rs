//! The rules about clock offsets and expiring certificates.

use std::time::Duration;

use crate::{
    doctor::{
        Finding,
        facts::{Certificate, Readings},
        text::counted,
    },
    phrase::{Phrase, phrase},
};

/// Warns if a server's clock differs from this host's. An offset does no harm by itself, but
/// somebody is likely to correct it with a sudden step, which does.
pub(super) fn clock_offset(readings: &Readings) -> Option<Finding> {
    let offset = match &readings.clock {
        Ok(offset) => offset,
        Err(reason) => {
            let question = phrase!("whether_clock_is_right", "whether its clock is right");
            let remedy =
                phrase!("check_clock", "permit TIME, or check yourself that NTP slews its clock");
            return Some(Finding::unknown("clock_offset", question, reason, remedy));
        }
    };
    let distance = offset.ms.unsigned_abs();
    if distance.saturating_sub(offset.error_ms) <= MAX_OFFSET_MS {
        return None;
    }
    let direction = direction(offset.ms);
    let meaning = phrase!(
        "clock_offset",
        "its clock is {distance} {direction} this host's; a step forward ends locks early, and a \
         clock that is behind may repeat fencing tokens after a loss of data",
        distance = Duration::from_millis(distance),
        direction
    );
    let remedy = phrase!(
        "slew_clocks",
        "let NTP slew both clocks, and step the server's only while no lock is held"
    );
    Some(Finding::warning("clock_offset", meaning, remedy).number("offset_ms", offset.ms))
}

/// Says whether a clock with this lead is ahead of another, or behind it.
pub(super) fn direction(lead_ms: i64) -> Phrase {
    if lead_ms > 0 { phrase!("ahead", "ahead of") } else { phrase!("behind", "behind") }
}

pub(super) fn certificate_expiry(certificate: &Certificate) -> Option<Finding> {
    let whose = match certificate.owner {
        "server" => phrase!("server_certificate", "the server's certificate"),
        "client" => phrase!("client_certificate", "the client's certificate"),
        _ => phrase!("authority_certificate", "the authority's certificate"),
    };
    let finding = match &certificate.time_left {
        Ok(left) if *left > NOTICE => return None,
        Ok(left) => {
            let days = left.as_secs() / DAY_SECS;
            let when = match days {
                _ if left.is_zero() => phrase!("expired", "has expired"),
                0 => phrase!("expires_today", "expires within a day"),
                _ => phrase!("expires_in", "expires in {days}", days = counted(days, "day")),
            };
            let meaning = phrase!(
                "certificate_expiry",
                "{whose} {when}; without a valid one, new connections fail and holders lose their \
                 locks",
                whose,
                when
            );
            let remedy = phrase!(
                "replace_certificate",
                "replace it; clients read their files again for each connection"
            );
            Finding::warning("certificate_expiry", meaning, remedy).number("days_left", days)
        }
        Err(reason) => {
            let question = phrase!("when_certificate_expires", "when {whose} expires", whose);
            let remedy = phrase!("check_certificate", "check it with `openssl x509 -enddate`");
            Finding::unknown("certificate_expiry", question, reason, remedy)
        }
    };
    Some(finding.text("certificate", certificate.owner))
}

/// The greatest offset from this host's clock that causes no warning. Clocks under NTP are much
/// closer than this.
const MAX_OFFSET_MS: u64 = 1_000;

const DAY_SECS: u64 = 24 * 60 * 60;

const NOTICE: Duration = Duration::from_secs(30 * DAY_SECS);
