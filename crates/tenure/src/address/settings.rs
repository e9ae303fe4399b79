//! The settings after the `?` of a server's address.

use super::decode;

/// The settings of one address, each at most once.
pub(super) struct Settings<'a>(Vec<(&'static str, &'a str)>);

impl<'a> Settings<'a> {
    /// Parses the text after the `?`. `follows_place` says whether a valid host or socket precedes
    /// the `?`. If not, the `?` may be in a password.
    ///
    /// # Errors
    ///
    /// If a setting is unknown, or has two values.
    pub(super) fn read(query: &'a str, follows_place: bool) -> Result<Self, String> {
        let mut settings = Self(Vec::new());
        for (given, value) in pairs(query) {
            let Some(name) = all().find(|known| *known == given) else {
                // Show the unknown name only if it cannot be part of a password. After the setting
                // `password`, for example, it may be the rest of a password that contains a raw
                // `&`.
                let is_no_secret = follows_place
                    && settings.get("password").is_none()
                    && looks_like_setting(given, value);
                return Err(unknown(is_no_secret.then_some(given)));
            };
            match settings.get(name) {
                None => settings.0.push((name, value)),
                Some(earlier) if earlier == value => {}
                Some(_) => return Err(format!("`{name}` is given twice, with different values")),
            }
        }
        Ok(settings)
    }

    /// Returns the value of a setting, still percent-encoded.
    pub(super) fn get(&self, name: &str) -> Option<&'a str> {
        self.0.iter().find(|(given, _)| *given == name).map(|(_, value)| *value)
    }

    /// The settings of TLS, decoded.
    pub(super) fn of_tls(&self) -> Result<Vec<(&'static str, String)>, String> {
        let given = self.0.iter().filter(|(name, _)| OF_TLS.contains(name));
        given.map(|(name, value)| Ok((*name, decode(value)?))).collect()
    }
}

/// Whether `name=value` looks like a setting and not like a piece of a password. Generated
/// passwords contain digits or symbols, and have `=` only at their end.
fn looks_like_setting(name: &str, value: &str) -> bool {
    let is_word = name.chars().all(|c| c.is_ascii_alphabetic() || "_-.".contains(c));
    is_word && (1..=MAX_NAME).contains(&name.len()) && !value.trim_matches('=').is_empty()
}

/// The greatest length of a name that is taken for a setting. No Redis client has a longer one.
const MAX_NAME: usize = 40;

fn unknown(name: Option<&str>) -> String {
    let known = format!(
        "the settings are {}, and for TLS {}",
        OF_SERVER.map(|name| format!("`{name}`")).join(", "),
        OF_TLS.map(|name| format!("`{name}`")).join(", ")
    );
    match name {
        Some(name) => format!("an unknown setting `{name}`; {known}"),
        None => format!(
            "an unknown setting after the `?`, which may be a part of a password; {known}; {ENCODE}"
        ),
    }
}

/// Returns the error for a TLS setting in an address without TLS. Such a setting is refused because
/// the user evidently expects encryption.
pub(super) fn needs_tls(name: &str) -> String {
    format!("`{name}` is a setting of TLS: write `rediss://` or leave it out")
}

/// The names of all settings that tenure knows.
pub(super) fn all() -> impl Iterator<Item = &'static str> {
    OF_SERVER.into_iter().chain(OF_SENTINELS).chain(OF_TLS)
}

/// The names and values after the `?`.
pub(super) fn pairs(query: &str) -> impl Iterator<Item = (&str, &str)> {
    let pairs = query.split('&').filter(|pair| !pair.is_empty());
    pairs.map(|pair| pair.split_once('=').unwrap_or((pair, "")))
}

/// Whether the value of this setting is the path of a file.
pub(super) fn names_file(setting: &str) -> bool {
    ["password_file", "username_file", "sentinel_password_file", "ca", "cert", "key"]
        .contains(&setting)
}

const OF_SERVER: [&str; 10] = [
    "batch",
    "db",
    "durable",
    "eviction",
    "max_guarded_calls",
    "password",
    "password_file",
    "replicas",
    "username",
    "username_file",
];

pub(super) const OF_SENTINELS: [&str; 3] =
    ["master_name", "sentinel_username", "sentinel_password_file"];

const OF_TLS: [&str; 5] = ["ca", "cert", "key", "server_name", "insecure"];

/// The only value of `insecure`. It is long on purpose, so that nobody uses it by accident.
pub(super) const INSECURE: &str = "accept_any_certificate";

/// The advice to add to an error that a special character in the login may have caused.
pub(super) const ENCODE: &str = "in a user name or password, percent-encode ? # / @ : % &";
