//! The settings after the `?` of a server's address.

use super::decode;

/// The settings of one address, each at most once.
pub(super) struct Settings<'a>(Vec<(&'static str, &'a str)>);

impl<'a> Settings<'a> {
    /// # Errors
    ///
    /// If a setting is unknown, or has two values.
    pub(super) fn read(query: &'a str) -> Result<Self, String> {
        let mut settings = Self(Vec::new());
        for (given, value) in pairs(query) {
            let mut known = OF_SERVER.iter().chain(&OF_SENTINELS).chain(&OF_TLS);
            let Some(name) = known.find(|known| **known == given) else {
                return Err(format!(
                    "an unknown setting after the `?`; the settings are {}, and for TLS {}; \
                     {ENCODE}",
                    OF_SERVER.map(|name| format!("`{name}`")).join(", "),
                    OF_TLS.map(|name| format!("`{name}`")).join(", ")
                ));
            };
            match settings.get(name) {
                None => settings.0.push((name, value)),
                Some(earlier) if earlier == value => {}
                Some(_) => return Err(format!("`{name}` is given twice, with different values")),
            }
        }
        Ok(settings)
    }

    /// The value as it is written.
    pub(super) fn get(&self, name: &str) -> Option<&'a str> {
        self.0.iter().find(|(given, _)| *given == name).map(|(_, value)| *value)
    }

    /// The settings of TLS, decoded.
    pub(super) fn of_tls(&self) -> Result<Vec<(&'static str, String)>, String> {
        let given = self.0.iter().filter(|(name, _)| OF_TLS.contains(name));
        given.map(|(name, value)| Ok((*name, decode(value)?))).collect()
    }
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

const OF_SERVER: [&str; 6] =
    ["batch", "db", "durable", "password_file", "replicas", "username_file"];

pub(super) const OF_SENTINELS: [&str; 3] =
    ["master_name", "sentinel_username", "sentinel_password_file"];

const OF_TLS: [&str; 5] = ["ca", "cert", "key", "server_name", "insecure"];

/// The advice if a login may have broken the address.
pub(super) const ENCODE: &str = "in a user name or password, percent-encode ? # / @ : %";
