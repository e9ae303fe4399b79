//! Parses the addresses of servers: `[user[:password]@]place[?query]`.

use std::net::Ipv6Addr;

#[cfg(feature = "tls")]
use super::tls::Tls;
use super::{
    Endpoint, Login, ServerAddress, ServerSettings,
    credential::{self, Credential},
    decode,
    extent::Extent,
    file::NamedFile,
    settings::{ENCODE, Settings, names_file, pairs},
};

/// Where the server listens, and the database from the path.
type EndpointAndDatabase<'a> = (Endpoint, Option<&'a str>);

/// Parses `[user[:password]@]host[:port][/database][?query]`.
pub(super) fn tcp(rest: &str, common: &ServerSettings) -> Result<ServerAddress, String> {
    let (rest, settings) = plain(rest)?;
    server(rest, &settings, common, host_and_port)
}

/// Parses the address of a server with TLS, in the same format.
#[cfg(feature = "tls")]
pub(super) fn tls(rest: &str, common: &ServerSettings) -> Result<ServerAddress, String> {
    let (rest, settings) = with_settings(rest)?;
    let mut server = server(rest, &settings, common, host_and_port)?;
    if let Endpoint::Tcp { host, .. } = &server.place {
        let settings = settings.of_tls()?;
        server.tls = Some(Tls::new(&settings, host, common, &mut server.warnings)?.into());
    }
    Ok(server)
}

/// Parses `[user[:password]@]/path/to/socket[?query]`.
pub(super) fn unix(rest: &str, common: &ServerSettings) -> Result<ServerAddress, String> {
    let (rest, settings) = plain(rest)?;
    server(rest, &settings, common, socket)
}

/// Splits off the settings. Those of TLS are refused: their user expects an encrypted connection.
fn plain(rest: &str) -> Result<(&str, Settings<'_>), String> {
    let (rest, settings) = with_settings(rest)?;
    match settings.of_tls()?.first() {
        None => Ok((rest, settings)),
        Some((name, _)) => {
            Err(format!("`{name}` is a setting of TLS: write `rediss://` or leave it out"))
        }
    }
}

fn with_settings(rest: &str) -> Result<(&str, Settings<'_>), String> {
    let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
    // A path may have one, as the credentials of a templated systemd unit do.
    let is_stray = |(name, value): (&str, &str)| {
        name.contains('@') || value.contains('@') && !names_file(name)
    };
    if pairs(query).any(is_stray) {
        return Err(format!("an `@` after the `?`; {ENCODE}"));
    }
    Ok((rest, Settings::read(query)?))
}

/// The parent module's documentation says what errors may repeat.
fn server(
    rest: &str,
    settings: &Settings<'_>,
    common: &ServerSettings,
    read_place: fn(&str) -> Result<EndpointAndDatabase<'_>, String>,
) -> Result<ServerAddress, String> {
    // A password may contain a raw `@`, so the last one counts.
    let (login, place) = rest.rsplit_once('@').unwrap_or(("", rest));
    let (place, path_database) = read_place(place)?;
    let in_path = path_database.map(database).transpose()?;
    let in_setting = settings.get("db").map(database).transpose()?;
    let database = match (in_path, in_setting) {
        (Some(one), Some(other)) if one != other => {
            return Err("one database is in the path, and another one in `db`".into());
        }
        (one, other) => one.or(other).unwrap_or(0),
    };
    let durable = match settings.get("durable") {
        None | Some("no") => false,
        Some("yes") => true,
        Some(_) => return Err("`durable` must be `yes` or `no`".into()),
    };
    let mut warnings = Vec::new();
    let login = login_of(login, settings, common, &mut warnings)?;
    Ok(ServerAddress {
        place,
        login,
        database,
        durable,
        #[cfg(feature = "tls")]
        tls: None,
        warnings,
    })
}

/// How to log in: as the address says, or else as the program says for all servers.
fn login_of(
    text: &str,
    settings: &Settings<'_>,
    common: &ServerSettings,
    warnings: &mut Vec<String>,
) -> Result<Option<Login>, String> {
    let (user, password) = text.split_once(':').map_or((text, None), |(u, p)| (u, Some(p)));
    let user = Some(user).filter(|user| !user.is_empty());
    let (user_file, password_file) = (settings.get("username_file"), settings.get("password_file"));
    if user.is_some() && user_file.is_some() {
        return Err("a user name before the `@`, and another one in `username_file`".into());
    }
    let fixed = |text| decode(text).map(Credential::fixed);
    let find = |what, path: &str| NamedFile::find(what, path, Extent::FirstLine, &common.pipes);
    let user = match user_file {
        // Everybody may know a name, so its file needs no warning.
        Some(path) => Some(Credential::InFile(find("the user name file", &decode(path)?)?)),
        None => user.map(fixed).transpose()?,
    };
    let file = match (password_file, password) {
        (Some(path), None | Some("")) => Some(decode(path)?),
        (Some(path), Some(_)) => {
            warnings.push(UNUSED_PASSWORD.into());
            Some(decode(path)?)
        }
        (None, Some(_)) => None,
        (None, None) => common.password_file.clone(),
    };
    let password = match file {
        Some(path) => {
            let file = find("the password file", &path)?;
            warnings.extend(file.warning());
            Some(Credential::InFile(file))
        }
        None => password.map(fixed).transpose()?,
    };
    match (user, password) {
        (user, Some(password)) => credential::login(user, password).map(Some),
        (Some(_), None) => {
            Err("a user without a password; write `user:password@` or `?password_file=`".into())
        }
        (None, None) => Ok(common.credentials.clone().map(|source| Login::new(None, Some(source)))),
    }
}

fn host_and_port(place: &str) -> Result<EndpointAndDatabase<'_>, String> {
    let (authority, database) = place.split_once('/').unwrap_or((place, ""));
    let (host, port, also) = match authority.strip_prefix('[') {
        Some(rest) => {
            let (host, tail) = rest.split_once(']').ok_or("a `[` without its `]`")?;
            if !tail.is_empty() && !tail.starts_with(':') {
                return Err("something other than `:port` after the `]`".into());
            }
            // An IPv6 address, perhaps with a zone.
            (host, tail.strip_prefix(':'), ":%")
        }
        None => {
            let (host, port) =
                authority.split_once(':').map_or((authority, None), |(h, p)| (h, Some(p)));
            (host, port, "")
        }
    };
    if host.is_empty() {
        return Err(format!("no host; write `redis://HOST[:PORT][/DATABASE]`; {ENCODE}"));
    }
    let host = decode(host)?;
    let is_of_host = |c: char| c.is_alphanumeric() || "-._".contains(c) || also.contains(c);
    if !host.chars().all(is_of_host) && host.parse::<Ipv6Addr>().is_err() {
        return Err(format!(
            "the host has a character that is not allowed in host names; {ENCODE}"
        ));
    }
    let port = match port {
        None => DEFAULT_PORT,
        Some(text) => match text.parse() {
            Ok(port) if port != 0 => port,
            _ => {
                return Err(format!(
                    "the port after the host's colon is not a number from 1 to 65535; a login must \
                     be followed by `@host`; {ENCODE}"
                ));
            }
        },
    };
    Ok((Endpoint::Tcp { host, port }, Some(database).filter(|d| !d.is_empty())))
}

fn socket(place: &str) -> Result<EndpointAndDatabase<'_>, String> {
    if !place.starts_with('/') {
        return Err(format!(
            "the socket needs an absolute path: `redis+unix:///run/redis.sock`; {ENCODE}"
        ));
    }
    Ok((Endpoint::Unix(decode(place)?.into()), None))
}

fn database(text: &str) -> Result<u32, String> {
    match text.parse() {
        Ok(number) if number <= MAX_DATABASE => Ok(number),
        _ => Err(format!("the database is not a number from 0 to {MAX_DATABASE}; {ENCODE}")),
    }
}

const UNUSED_PASSWORD: &str =
    "an address has `password_file`, so the password before its `@` is not used: remove that one";

const DEFAULT_PORT: u16 = 6379;

/// Servers have 16 databases by default, and at most as many as an `int` can count.
const MAX_DATABASE: u32 = i32::MAX.unsigned_abs();
