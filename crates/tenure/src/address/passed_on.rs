//! Rewrites addresses so that another process gets their passwords from files in memory.

use std::fs::File;

use percent_encoding::utf8_percent_encode;

use super::{absolute::PATH, decode, settings::pairs, split};
use crate::platform;

/// Replaces each password in `absolute`, which [`absolute`](super::absolute()) has returned, by a
/// password file in memory. Also returns these files, which others can read only while they are
/// open. An address stays as it is if its password cannot be put in such a file.
pub(crate) fn without_passwords(absolute: &str) -> (String, Vec<File>) {
    let mut files = Vec::new();
    let rewritten = |address: &str| one(address, &mut files).unwrap_or_else(|| address.to_owned());
    let addresses: Vec<_> = split(absolute).into_iter().map(rewritten).collect();
    (addresses.join(","), files)
}

fn one(address: &str, files: &mut Vec<File>) -> Option<String> {
    let (scheme, rest) = address.split_once("://")?;
    if ["file", "memory"].contains(&scheme) {
        return None;
    }
    let (place, query) = rest.split_once('?').unwrap_or((rest, ""));
    let (login, hosts) = place.rsplit_once('@').unwrap_or(("", place));
    let (user, in_login) = login.split_once(':').unwrap_or((login, ""));
    let (in_query, others): (Vec<_>, Vec<_>) =
        pairs(query).partition(|(name, _)| *name == "password");
    let password = in_query.first().map_or(in_login, |(_, password)| password);
    if password.is_empty() {
        return None;
    }
    let mut settings: Vec<_> =
        others.iter().map(|(name, value)| format!("{name}={value}")).collect();
    // A password file takes precedence, so beside one the password is merely left out.
    if others.iter().all(|(name, _)| *name != "password_file") {
        let path = in_memory(&decode(password).ok()?, files)?;
        settings.push(format!("password_file={path}"));
    }
    let separator = if user.is_empty() { "" } else { "@" };
    Some(format!("{scheme}://{user}{separator}{hosts}?{}", settings.join("&")))
}

/// Adds a file with this password to `files`, and returns its percent-encoded path.
fn in_memory(password: &str, files: &mut Vec<File>) -> Option<String> {
    // The reader of a password file takes only its first line, without a byte order mark.
    if password.contains('\n') || password.starts_with(tenure_core::BYTE_ORDER_MARK) {
        return None;
    }
    let (file, path) = platform::file_in_memory(password.as_bytes()).ok()?;
    files.push(file);
    Some(utf8_percent_encode(path.to_str()?, PATH).to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::address::{Address, ServerSettings, absolute, list};

    /// The name, the user and the password of each server.
    fn logins(text: &str) -> Vec<(String, Option<String>, String)> {
        let of_server = |address: Address| {
            let Address::Server(server) = address else { return None };
            let login = server.credentials()?;
            let user = login.user.as_ref().map(|user| user.expose().to_owned());
            Some((server.to_string(), user, login.password.expose().to_owned()))
        };
        list(text, &ServerSettings::default()).unwrap().into_iter().filter_map(of_server).collect()
    }

    #[test]
    #[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
    fn an_address_keeps_its_login_without_showing_the_password() {
        for text in [
            "redis://:S3CRET@h/2",
            "redis://u:S3CRET@%25:%20x@h?replicas=1",
            "redis://u@h?db=1&Pass=S3CRET",
            "redis://u:S3CRET@h?password=S3CRET",
            "redis://:S3CRET@h?password_file=Cargo.toml",
            "redis+unix://u:S3CRET@/run/redis.sock",
            "redis-sentinel://:S3CRET@a,b?master_name=m",
            "redis://:S3CRET@a,redis://b,redis://:S3CRET2@c",
        ] {
            let (passed, _files) = without_passwords(&absolute(text, &ServerSettings::default()));
            assert!(!passed.contains("S3CRET"), "{passed}");
            assert_eq!(logins(&passed), logins(text), "{passed}");
        }
    }

    #[test]
    fn an_address_stays_if_no_file_can_replace_a_password() {
        for text in ["redis://h", "redis://:@h", "redis://:a%0Ab@h", "file:///a:b@c", "local:"] {
            assert_eq!(without_passwords(text).0, text);
        }
    }
}
