//! Where the servers are, and how to log in. JavaScript has checked the types.

use napi_derive::napi;
#[cfg(feature = "tls")]
use tenure::options::TlsOptions;
use tenure::options::{ClientBuilder, Credentials};
use tenure_bridge::Failure;

/// A client's address, login and TLS settings. It contains secrets, so it does not implement
/// `Debug`.
#[napi(object)]
pub struct ServerSettings {
    pub address: String,
    pub username: Option<String>,
    pub password: Option<String>,
    pub password_file: Option<String>,
    pub sentinel_username: Option<String>,
    pub sentinel_password: Option<String>,
    pub tls: Option<TlsSettings>,
}

/// A client's TLS settings. Certificates and keys are in the PEM format.
#[napi(object)]
pub struct TlsSettings {
    pub ca: Option<String>,
    pub cert: Option<String>,
    pub key: Option<String>,
    pub servername: Option<String>,
    pub reject_unauthorized: Option<bool>,
    /// The certificate authorities that Node.js trusts by default.
    pub additional_authorities: Option<String>,
}

pub(crate) fn builder(settings: ServerSettings) -> Result<ClientBuilder, Failure> {
    let mut builder = tenure::Client::builder().address(settings.address);
    if let Some(name) = settings.username {
        builder = builder.username(name);
    }
    if let Some(password) = settings.password {
        builder = builder.password(password);
    }
    if let Some(path) = settings.password_file {
        builder = builder.password_file(path);
    }
    if let Some(password) = settings.sentinel_password {
        let user = settings.sentinel_username.unwrap_or_default();
        builder = builder.sentinel_credentials(Credentials::new(user, password));
    } else if settings.sentinel_username.is_some() {
        return Err(Failure::invalid("sentinelUsername", "it needs sentinelPassword"));
    }
    // Without the feature `tls`, these settings are not needed: the library refuses every TLS
    // address.
    #[cfg(feature = "tls")]
    if let Some(tls) = settings.tls {
        builder = builder.tls_options(tls_options(tls)?);
    }
    Ok(builder)
}

#[cfg(feature = "tls")]
fn tls_options(settings: TlsSettings) -> Result<TlsOptions, Failure> {
    let mut options = TlsOptions::new();
    if let Some(pem) = settings.additional_authorities {
        options = options.additional_authorities(pem);
    }
    // As in Node.js, `ca` has no effect without verification.
    if settings.reject_unauthorized == Some(false) {
        options = options.accept_any_certificate();
    } else if let Some(pem) = settings.ca {
        options = options.ca(pem);
    }
    if let Some(name) = settings.servername {
        options = options.server_name(name);
    }
    match (settings.cert, settings.key) {
        (None, None) => Ok(options),
        (Some(cert), Some(key)) => Ok(options.identity(cert, key)),
        (Some(_), None) => Err(Failure::invalid("tls.cert", "it needs its private key, tls.key")),
        (None, Some(_)) => Err(Failure::invalid("tls.key", "it needs its certificate, tls.cert")),
    }
}
