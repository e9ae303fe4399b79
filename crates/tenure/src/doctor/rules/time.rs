//! The rules about clock offsets and expiring certificates.

use std::time::Duration;

use crate::doctor::{
    Finding,
    facts::{Certificate, Readings},
    text::counted,
};

/// Warns if a server's clock differs from this host's. An offset does no harm by itself, but
/// somebody is likely to correct it with a sudden step, which does.
pub(super) fn clock_offset(readings: &Readings) -> Option<Finding> {
    let offset = match &readings.clock {
        Ok(offset) => offset,
        Err(reason) => {
            let question = "whether its clock is right";
            let remedy = "permit TIME, or check yourself that NTP slews its clock";
            return Some(Finding::unknown("clock_offset", question, reason, remedy));
        }
    };
    let distance = offset.ms.unsigned_abs();
    if distance.saturating_sub(offset.error_ms) <= MAX_OFFSET_MS {
        return None;
    }
    let direction = if offset.ms > 0 { "ahead of" } else { "behind" };
    let meaning = format!(
        "its clock is {:?} {direction} this host's; a step forward ends locks early, and a clock \
         that is behind may repeat fencing tokens after a loss of data",
        Duration::from_millis(distance)
    );
    let remedy = "let NTP slew both clocks, and step the server's only while no lock is held";
    Some(Finding::warning("clock_offset", meaning, remedy).number("offset_ms", offset.ms))
}

pub(super) fn certificate_expiry(certificate: &Certificate) -> Option<Finding> {
    let owner = certificate.owner;
    let finding = match &certificate.time_left {
        Ok(left) if *left > NOTICE => return None,
        Ok(left) => {
            let days = left.as_secs() / DAY_SECS;
            let when = match days {
                _ if left.is_zero() => "has expired".to_owned(),
                0 => "expires within a day".to_owned(),
                _ => format!("expires in {}", counted(days, "day")),
            };
            let meaning = format!(
                "the {owner}'s certificate {when}; without a valid one, new connections fail and \
                 holders lose their locks"
            );
            let remedy = "replace it; clients read their files again for each connection";
            Finding::warning("certificate_expiry", meaning, remedy).number("days_left", days)
        }
        Err(reason) => {
            let question = format!("when the {owner}'s certificate expires");
            let remedy = "check it with `openssl x509 -enddate`";
            Finding::unknown("certificate_expiry", &question, reason, remedy)
        }
    };
    Some(finding.text("certificate", owner))
}

/// The greatest offset from this host's clock that causes no warning. Clocks under NTP are much
/// closer than this.
const MAX_OFFSET_MS: u64 = 1_000;

const DAY_SECS: u64 = 24 * 60 * 60;

const NOTICE: Duration = Duration::from_secs(30 * DAY_SECS);
