//! Converts the connection settings of the crate `redis` 1.x.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use redis::{ConnectionAddr, ConnectionInfo, io::tcp::TcpSettings};

use super::ClientBuilder;
use crate::{address::PATH, error::ConfigError};

/// With the feature `redis-1`: address, database, user name, password and TLS of a client of the
/// crate [`redis`](https://docs.rs/redis/1) 1.x.
///
/// The protocol version is not needed: the client finds out what the server supports.
///
/// ```
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use redis::IntoConnectionInfo as _;
///
/// let info = "redis://app:secret@127.0.0.1:6379/2".into_connection_info()?;
/// let client = tenure::options::ClientBuilder::try_from(info)?.connect()?;
/// # Ok(())
/// # }
/// ```
impl TryFrom<ConnectionInfo> for ClientBuilder {
    type Error = ConfigError;

    /// # Errors
    ///
    /// [`ConfigError::Address`] with the name of a field that has no equivalent here.
    fn try_from(info: ConnectionInfo) -> Result<Self, ConfigError> {
        let no_equivalent = |field: &str, instead: &str| {
            let reason = format!("`{field}` of redis::ConnectionInfo is set; {instead}");
            Err(ConfigError::Address { reason })
        };
        let settings = info.redis_settings();
        if settings.lib_name().is_some() || settings.lib_ver().is_some() {
            return no_equivalent("lib_name", "the connections have the name `tenure`");
        }
        if !is_default(info.tcp_settings()) {
            return no_equivalent("tcp_settings", "the client sets these options itself");
        }
        let (scheme, place, separator) = match info.addr() {
            ConnectionAddr::Tcp(host, port) => ("redis", at(host, *port), '?'),
            ConnectionAddr::TcpTls { tls_params: Some(_), .. } => {
                return no_equivalent("tls_params", "use ClientBuilder::tls for certificates");
            }
            ConnectionAddr::TcpTls { host, port, insecure, .. } => {
                let place = at(host, *port);
                match insecure {
                    true => ("rediss", place + "?insecure=accept_any_certificate", '&'),
                    false => ("rediss", place, '?'),
                }
            }
            ConnectionAddr::Unix(path) => match path.to_str() {
                Some(path) => ("redis+unix", utf8_percent_encode(path, PATH).to_string(), '?'),
                None => return no_equivalent("addr", "the path of its socket is not UTF-8"),
            },
            _ => return no_equivalent("addr", "this kind of address is unknown"),
        };
        let encoded = |text: &str| utf8_percent_encode(text, NON_ALPHANUMERIC).to_string();
        let user = settings.username().map(encoded).unwrap_or_default();
        let login = match settings.password() {
            Some(password) => format!("{user}:{}@", encoded(password)),
            None if user.is_empty() => String::new(),
            None => format!("{user}@"),
        };
        let database = settings.db();
        Ok(Self::default().address(format!("{scheme}://{login}{place}{separator}db={database}")))
    }
}

/// Whether all options but `nodelay` have their defaults. It compares the `Debug` output, since
/// some options exist only on some systems.
fn is_default(settings: &TcpSettings) -> bool {
    let others = settings.clone().set_nodelay(false);
    format!("{others:?}") == format!("{:?}", TcpSettings::default())
}

fn at(host: &str, port: u16) -> String {
    let encoded = utf8_percent_encode(host, HOST);
    if host.contains(':') { format!("[{encoded}]:{port}") } else { format!("{encoded}:{port}") }
}

/// The characters to percent-encode in a host name or an IPv6 address, so that none is mistaken for
/// the syntax of an address.
const HOST: &AsciiSet = &NON_ALPHANUMERIC.remove(b':').remove(b'.').remove(b'-').remove(b'_');

#[cfg(test)]
mod tests {
    use std::{path::Path, time::Duration};

    use redis::{IntoConnectionInfo as _, RedisConnectionInfo};

    use super::*;
    use crate::address::{self, ServerSettings};

    /// The server that the builder connects to, with its login.
    fn read(addr: ConnectionAddr, settings: RedisConnectionInfo) -> Result<String, ConfigError> {
        let info = addr.into_connection_info().unwrap().set_redis_settings(settings);
        let builder = ClientBuilder::try_from(info)?;
        let addresses = address::list(&builder.addresses[0], &ServerSettings::default())?;
        let address::Address::Server(server) = &addresses[0] else { panic!("a server") };
        let login = server.credentials().map(|login| {
            let user = login.user.as_ref().map_or("", |user| user.expose());
            format!("{user} {}", login.password.expose())
        });
        let warnings = server.warnings.len();
        Ok(format!("{server} {} {login:?} {warnings}", server.is_encrypted()))
    }

    fn tls(insecure: bool) -> ConnectionAddr {
        ConnectionAddr::TcpTls { host: "h".into(), port: 1, insecure, tls_params: None }
    }

    #[test]
    fn each_field_is_carried_over() {
        let none = RedisConnectionInfo::default;
        let all = || none().set_db(3).set_username("u, redis://").set_password("p@/:?#%\u{e9}");
        let tcp = |host: &str| ConnectionAddr::Tcp(host.into(), 7);
        let socket = ConnectionAddr::Unix("/run/a b?.sock".into());
        for (addr, settings, means) in [
            (tcp("h-1.example"), none(), "h-1.example:7 false None 0"),
            (tcp("::1"), all(), "[::1]:7/3 false Some(\"u, redis:// p@/:?#%\u{e9}\") 0"),
            (tcp("h"), none().set_password("p"), "h:7 false Some(\" p\") 0"),
            (socket, all().set_db(0), "/run/a b?.sock false Some(\"u, redis:// p@/:?#%\u{e9}\") 0"),
            #[cfg(feature = "tls")]
            (tls(false), none(), "h:1 true None 0"),
            #[cfg(feature = "tls")]
            (tls(true), none().set_db(2), "h:1/2 true None 1"),
        ] {
            assert_eq!(read(addr, settings).unwrap(), means);
        }
    }

    #[test]
    fn a_field_without_an_equivalent_is_named() {
        use std::os::unix::ffi::OsStrExt as _;

        let none = RedisConnectionInfo::default;
        let odd = Path::new(std::ffi::OsStr::from_bytes(b"/run/\xff")).to_owned();
        for (addr, settings, error_text) in [
            (ConnectionAddr::Unix(odd), none(), "`addr`"),
            (tls(false), none().set_lib_name("app", "1"), "`lib_name`"),
            (ConnectionAddr::Tcp("h".into(), 1), none().set_db(-1), "the database is not a number"),
            (ConnectionAddr::Tcp("h".into(), 1), none().set_username("u"), "without a password"),
        ] {
            let error = read(addr, settings).unwrap_err().to_string();
            assert!(error.contains(error_text), "{error}");
        }
        let tcp = TcpSettings::default().set_nodelay(true);
        let info = |tcp| "redis://h".into_connection_info().unwrap().set_tcp_settings(tcp);
        assert!(ClientBuilder::try_from(info(tcp.clone())).is_ok());
        let tcp = tcp.set_linger_time(Duration::from_secs(1));
        let error = ClientBuilder::try_from(info(tcp)).unwrap_err().to_string();
        assert!(error.contains("`tcp_settings`"), "{error}");
    }
}
