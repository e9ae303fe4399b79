//! Certificates and keys that a program has in memory.

use std::{fmt, sync::Arc};

use super::Setting;
use crate::address::settings::INSECURE;

/// The TLS settings of an address, with certificates and keys from memory instead of files. See
/// [`ClientBuilder::tls_options`](crate::options::ClientBuilder::tls_options).
///
/// Certificates and keys are in the PEM format. `Debug` shows none of them.
///
/// ```no_run
/// use tenure::{Client, options::TlsOptions};
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let tls = TlsOptions::new().ca(std::env::var("REDIS_CA")?);
/// let client = Client::builder().address("rediss://redis.example").tls_options(tls).connect()?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Default)]
#[must_use]
pub struct TlsOptions {
    pub(super) ca: Option<Vec<u8>>,
    pub(super) additional_authorities: Arc<[u8]>,
    /// The certificate and its key.
    pub(super) identity: Option<(Vec<u8>, Vec<u8>)>,
    server_name: Option<String>,
    accepts_any: bool,
}

impl TlsOptions {
    /// Creates options that leave everything to the addresses.
    pub fn new() -> Self {
        Self::default()
    }

    /// Trusts only these certificates, as `?ca=` does with a file.
    pub fn ca(self, pem: impl Into<Vec<u8>>) -> Self {
        Self { ca: Some(pem.into()), ..self }
    }

    /// Trusts these certificates besides those of the host, which may have none. As with the
    /// host's, unusable ones are skipped, and [`ca`](Self::ca) or `?ca=` replaces them all.
    pub fn additional_authorities(self, pem: impl Into<Vec<u8>>) -> Self {
        Self { additional_authorities: pem.into().into(), ..self }
    }

    /// Sends this client certificate, as `?cert=` and `?key=` do with files.
    pub fn identity(self, cert: impl Into<Vec<u8>>, key: impl Into<Vec<u8>>) -> Self {
        Self { identity: Some((cert.into(), key.into())), ..self }
    }

    /// Expects this name in each server's certificate, as `?server_name=` does.
    pub fn server_name(self, name: impl Into<String>) -> Self {
        Self { server_name: Some(name.into()), ..self }
    }

    /// Verifies no certificate, as `?insecure=accept_any_certificate` does. Anybody on the network
    /// path can then read the password and grant locks.
    pub fn accept_any_certificate(self) -> Self {
        Self { accepts_any: true, ..self }
    }

    /// Whether an option is set that makes sense only with TLS. `additional_authorities` is ignored
    /// here, since it is only a default.
    pub(crate) fn needs_tls(&self) -> bool {
        !self.settings().is_empty()
    }

    /// Merges these options with the TLS settings of an address. Fails if both set the same one.
    pub(super) fn added_to(&self, of_address: &[Setting]) -> Result<Vec<Setting>, String> {
        let mut all = self.settings();
        let is_given = |name| of_address.iter().any(|(given, _)| *given == name);
        if let Some((name, _)) = all.iter().find(|(name, _)| is_given(*name)) {
            return Err(format!("`{name}` is set both in the address and in the TLS options"));
        }
        all.extend_from_slice(of_address);
        Ok(all)
    }

    /// Returns these options as the settings of an address, with an empty path for data in memory.
    fn settings(&self) -> Vec<Setting> {
        let all = [
            ("ca", self.ca.is_some().then(String::new)),
            ("cert", self.identity.is_some().then(String::new)),
            ("key", self.identity.is_some().then(String::new)),
            ("server_name", self.server_name.clone()),
            ("insecure", self.accepts_any.then(|| INSECURE.to_owned())),
        ];
        all.into_iter().filter_map(|(name, value)| Some((name, value?))).collect()
    }
}

impl fmt::Debug for TlsOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TlsOptions").finish_non_exhaustive()
    }
}
