//! Recognizes the configured servers in the `TENURE_SERVERS` that an outer run has set.
//!
//! The outer run passes their passwords in its memory, which is gone when it ends. A service that
//! its command has started may call tenure much later, so such a call reads the passwords from the
//! configuration file instead.

use std::ffi::OsStr;

use tenure::Client;

/// Whether `variable` is what an outer run would pass on for the `configured` addresses.
pub(super) fn are_copy_of(variable: &OsStr, configured: &[String]) -> bool {
    let Some(variable) = variable.to_str().filter(|text| text.contains(IN_MEMORY)) else {
        return false;
    };
    let builder = Client::builder().address(configured.join(","));
    let (own, _) = builder.addresses_without_passwords();
    around_paths(variable).eq(around_paths(&own))
}

/// The parts of the text around the paths in memory, which differ from process to process.
fn around_paths(addresses: &str) -> impl Iterator<Item = &str> {
    let is_of_path = |letter: char| letter.is_ascii_digit() || "/fd".contains(letter);
    let mut parts = addresses.split(IN_MEMORY);
    parts.next().into_iter().chain(parts.map(move |part| part.trim_start_matches(is_of_path)))
}

/// The beginning of a setting such as `password_file=/proc/4711/fd/7`.
const IN_MEMORY: &str = "password_file=/proc/";
