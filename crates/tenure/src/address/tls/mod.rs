//! How to encrypt connections, and which certificates to trust.
//!
//! The files that an address names are read when the address is parsed, so that a bad file is
//! refused before anything is sent. They are read again for each connection.

mod authorities;
mod expiry;
mod identity;
mod options;
mod pem;
mod renewal;
mod verifier;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio_rustls::rustls::{
    ClientConfig,
    client::Resumption,
    crypto::{CryptoProvider, aws_lc_rs},
    pki_types::ServerName,
    sign::{CertifiedKey, SingleCertAndKey},
};

pub use self::options::TlsOptions;
use self::{authorities::Authorities, identity::Identity, renewal::Renewal, verifier::Verifier};
use super::{ServerSettings, extent::Extent, file::NamedFile, settings::INSECURE};
use crate::phrase::{Phrase, phrase};

/// A setting of an address: its name and its value.
type Setting = (&'static str, String);

/// The TLS settings of one server. Its connections share them, so a new one can resume the
/// session of the last.
pub(crate) struct Tls {
    /// The name that the server's certificate must have.
    pub(crate) server_name: ServerName<'static>,
    /// Whether the address has the setting `server_name`.
    pub(crate) sets_server_name: bool,
    /// The certificates and key that the configuration is built from; `None` if the program has
    /// supplied its own configuration.
    files: Option<Files>,
    config: Mutex<Arc<ClientConfig>>,
    renewal: Renewal,
}

/// Who decides which certificates of servers are trusted.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Trust {
    /// The authorities of this host.
    Host,
    /// The file in `ca`.
    File,
    /// Every certificate is accepted, because of the setting `insecure`.
    Any,
    /// The program's own configuration, or its TLS options.
    Program,
}

impl Tls {
    /// Reads the TLS settings of an address, or uses the program's own configuration.
    pub(super) fn new(
        settings: &[Setting],
        host: &str,
        common: &ServerSettings,
        warnings: &mut Vec<Phrase>,
    ) -> Result<Self, String> {
        let settings = &common.tls_options.added_to(settings)?;
        let given_name = value(settings, "server_name");
        let server_name = match given_name {
            Some(name) => ServerName::try_from(name.to_owned())
                .map_err(|_| "`server_name` is neither a host name nor an IP address")?,
            // Certificates do not contain the zone of an IPv6 address.
            None => ServerName::try_from(host.split('%').next().unwrap_or_default().to_owned())
                .map_err(|_| "no certificate can have this host name: add `server_name=NAME`")?,
        };
        let (config, files) = match &common.tls {
            None => {
                let files = Files::new(settings, common, warnings)?;
                let config = files.last().config()?;
                (config, Some(files))
            }
            Some(own) => match settings.iter().find(|(name, _)| *name != "server_name") {
                None => (Arc::clone(own), None),
                Some((name, _)) => {
                    return Err(format!(
                        "`{name}` has no effect with the program's own TLS configuration"
                    ));
                }
            },
        };
        // Warm up the random generator: its first use may take 50 ms, for which the engine's thread
        // must not wait.
        let randomness = config.crypto_provider().secure_random.fill(&mut [0]);
        randomness.map_err(|_| "the provider of TLS has no randomness")?;
        Ok(Self {
            server_name,
            sets_server_name: given_name.is_some(),
            files,
            config: Mutex::new(config),
            renewal: Renewal::default(),
        })
    }

    /// The configuration of the next connection.
    pub(crate) fn config(&self) -> Arc<ClientConfig> {
        Arc::clone(&lock(&self.config))
    }

    pub(crate) fn trust(&self) -> Trust {
        match self.files.as_ref().map(|files| &files.authorities) {
            Some(Authorities::OfHost(_)) => Trust::Host,
            Some(Authorities::InFile(_)) => Trust::File,
            Some(Authorities::Any) => Trust::Any,
            Some(Authorities::InOptions(_)) | None => Trust::Program,
        }
    }

    /// Whether the address names a file that may be replaced.
    fn has_changing_files(&self) -> bool {
        self.files.as_ref().is_some_and(|files| {
            files.authorities.may_change()
                || files.identity.as_ref().is_some_and(Identity::may_change)
        })
    }

    /// Reads the files again, which blocks if the file system hangs. The host's authorities take
    /// milliseconds to read, so they are read only if `includes_host` is set.
    ///
    /// If a file has changed, the configuration is rebuilt, and no earlier TLS session is resumed.
    ///
    /// # Errors
    ///
    /// If the authorities or the client's certificate cannot be reloaded, as in the middle of a
    /// rotation. That part keeps its old content, but the other part is still reloaded.
    fn read_again(&self, includes_host: bool) -> Result<(), String> {
        let Some(files) = &self.files else { return Ok(()) };
        let mut content = files.last();
        let verifier = files.authorities.changed(&content.verifier, includes_host);
        let identity = match (&files.identity, &content.identity) {
            (Some(identity), Some(last)) => identity.changed(last),
            _ => Ok(None),
        };
        let mut has_changed = false;
        if let Ok(Some(verifier)) = &verifier {
            content.verifier = Arc::clone(verifier);
            has_changed = true;
        }
        if let Ok(Some(identity)) = &identity {
            content.identity = Some(Arc::clone(identity));
            has_changed = true;
        }
        if has_changed {
            let config = content.config()?;
            *lock(&self.config) = config;
            *lock(&files.last) = content;
        }
        verifier.and(identity).map(drop)
    }

    /// Makes all further connections begin a new session, until a file changes.
    pub(crate) fn stop_resuming(&self) {
        let mut config = lock(&self.config);
        *config = without_resumption(&config);
    }
}

/// Returns a copy of `config` with session resumption turned off.
pub(crate) fn without_resumption(config: &ClientConfig) -> Arc<ClientConfig> {
    let mut config = config.clone();
    config.resumption = Resumption::disabled();
    Arc::new(config)
}

/// The sources of an address's trusted authorities and client certificate.
struct Files {
    authorities: Authorities,
    identity: Option<Identity>,
    /// The last usable content of the files. This mutex is never locked while a file is read.
    last: Mutex<Content>,
}

/// What was in the files when they could last be used.
#[derive(Clone)]
struct Content {
    verifier: Arc<Verifier>,
    identity: Option<Arc<CertifiedKey>>,
}

impl Files {
    fn new(
        settings: &[Setting],
        common: &ServerSettings,
        warnings: &mut Vec<Phrase>,
    ) -> Result<Self, String> {
        let get = |name| value(settings, name);
        let options = &common.tls_options;
        let find = |what, path, in_memory: Option<&Vec<u8>>| match in_memory {
            Some(bytes) => Ok(NamedFile::in_memory(what, bytes)),
            None => NamedFile::find(what, path, Extent::Whole, &common.pipes),
        };
        let authorities = match (get("insecure"), get("ca")) {
            (None, None) => Authorities::OfHost(Arc::clone(&options.additional_authorities)),
            (None, Some(path)) => {
                let file = find("the certificate", path, options.ca.as_ref())?;
                match options.ca {
                    Some(_) => Authorities::InOptions(file),
                    None => Authorities::InFile(file),
                }
            }
            (Some(INSECURE), None) => {
                warnings.push(unverified());
                Authorities::Any
            }
            (Some(_), None) => {
                return Err(format!(
                    "`insecure` must be `{INSECURE}`; `ca=/path/to/ca.pem` is safer"
                ));
            }
            (Some(_), Some(_)) => return Err("`insecure` and `ca` contradict each other".into()),
        };
        let in_memory = options.identity.as_ref();
        let identity = match (get("cert"), get("key")) {
            (None, None) => None,
            (Some(cert), Some(key)) => Some(Identity {
                cert: find("the certificate", cert, in_memory.map(|(cert, _)| cert))?,
                key: find("the private key", key, in_memory.map(|(_, key)| key))?,
            }),
            (Some(_), None) => {
                return Err("`cert` without `key`: a certificate needs its private key".into());
            }
            (None, Some(_)) => {
                return Err("`key` without `cert`: a private key needs its certificate".into());
            }
        };
        warnings.extend(identity.as_ref().and_then(|identity| identity.key.warning()));
        let content = Content {
            verifier: authorities.read()?,
            identity: identity.as_ref().map(Identity::read).transpose()?,
        };
        Ok(Self { authorities, identity, last: Mutex::new(content) })
    }

    fn last(&self) -> Content {
        lock(&self.last).clone()
    }
}

impl Content {
    fn config(&self) -> Result<Arc<ClientConfig>, String> {
        let builder = ClientConfig::builder_with_provider(Arc::new(provider()))
            .with_safe_default_protocol_versions()
            .map_err(|error| error.to_string())?
            .dangerous()
            .with_custom_certificate_verifier(self.verifier.clone());
        Ok(Arc::new(match self.identity.clone() {
            Some(key) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(key))),
            None => builder.with_no_client_auth(),
        }))
    }
}

/// Returns the cryptography provider. It is chosen explicitly, since the process-wide default may
/// be unset, or set by other code.
fn provider() -> CryptoProvider {
    aws_lc_rs::default_provider()
}

fn value<'a>(settings: &'a [Setting], name: &str) -> Option<&'a str> {
    settings.iter().find(|(given, _)| *given == name).map(|(_, value)| value.as_str())
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn unverified() -> Phrase {
    phrase!(
        "unverified",
        "the address is insecure: the server's certificate is not verified, so anybody on the \
         network path can read the password and grant locks: use ca=/path/to/ca.pem instead"
    )
}
