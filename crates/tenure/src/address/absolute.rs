//! Rewrites addresses with absolute paths, for a process with another working directory.

use std::path;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::{
    ServerSettings, decode, dialect,
    pipes::Pipes,
    settings::{names_file, pairs},
    split,
};

/// Rewrites the addresses in `text` in tenure's own syntax, with absolute paths of files. A server
/// without a password gets the common password file. An address that cannot be translated stays as
/// it is.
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

/// Returns the percent-encoded absolute path, or for a pipe the path of its copy. The path stays
/// relative if the working directory's name is not UTF-8, since an address cannot contain such a
/// name.
fn encoded(path: &str, pipes: &Pipes) -> String {
    let absolute = path::absolute(path).ok().map(|path| pipes.path_for_others(path));
    let absolute = absolute.and_then(|path| path.into_os_string().into_string().ok());
    utf8_percent_encode(absolute.as_deref().unwrap_or(path), PATH).to_string()
}

/// The characters to percent-encode in a path, so that none is mistaken for the syntax of an
/// address.
pub(crate) const PATH: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'/').remove(b'.').remove(b'-').remove(b'_');
