//! Addresses for a process with another working directory.

use std::path;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::{
    ServerSettings, decode, dialect,
    pipes::Pipes,
    settings::{names_file, pairs},
    split,
};

/// The valid addresses in a text, in our form and with absolute paths of files. A server without a
/// password gets the common password file.
pub(crate) fn absolute(text: &str, common: &ServerSettings) -> String {
    let all: Vec<_> = split(text).iter().map(|address| one(address, common)).collect();
    all.join(",")
}

fn one(address: &str, common: &ServerSettings) -> String {
    let Ok((scheme, rest)) = dialect::translate(address) else { return address.to_owned() };
    if ["file", "memory"].contains(&scheme.as_str()) {
        return format!("{scheme}://{rest}");
    }
    let (place, query) = rest.split_once('?').unwrap_or((&rest, ""));
    let mut settings: Vec<_> = pairs(query)
        .map(|(name, value)| match decode(value) {
            Ok(path) if names_file(name) => format!("{name}={}", encoded(&path, &common.pipes)),
            _ => format!("{name}={value}"),
        })
        .collect();
    let has_password = place.rsplit_once('@').is_some_and(|(login, _)| login.contains(':'))
        || pairs(query).any(|(name, _)| matches!(name, "password" | "password_file"));
    if !has_password && let Some(path) = &common.password_file {
        settings.push(format!("password_file={}", encoded(path, &common.pipes)));
    }
    let separator = if settings.is_empty() { "" } else { "?" };
    format!("{scheme}://{place}{separator}{}", settings.join("&"))
}

/// The absolute path, or that of a pipe's copy. It stays relative if the working directory has no
/// name in UTF-8, since an address cannot contain it.
fn encoded(path: &str, pipes: &Pipes) -> String {
    let absolute = path::absolute(path).ok().map(|path| pipes.path_for_others(path));
    let absolute = absolute.and_then(|path| path.into_os_string().into_string().ok());
    utf8_percent_encode(absolute.as_deref().unwrap_or(path), PATH).to_string()
}

/// Everything that an address could take for something else than a part of a path.
pub(crate) const PATH: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'/').remove(b'.').remove(b'-').remove(b'_');
