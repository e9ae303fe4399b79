//! Where the trusted certificates come from.

use std::sync::{Arc, Mutex};

use tokio_rustls::rustls::{RootCertStore, pki_types::CertificateDer};

use super::{lock, pem, verifier::Verifier};
use crate::address::file::NamedFile;

/// The authorities that an address trusts.
pub(super) enum Authorities {
    OfHost,
    InFile(NamedFile),
    /// The server is not verified.
    Any,
}

impl Authorities {
    pub(super) fn may_change(&self) -> bool {
        matches!(self, Self::InFile(file) if file.may_change())
    }

    pub(super) fn read(&self) -> Result<Arc<Verifier>, String> {
        match self {
            Self::OfHost => {
                let known = lock(&OF_HOST).clone();
                known.map_or_else(read_of_host, Ok)
            }
            Self::InFile(file) => of_file(file, pem::certificates(file)?),
            Self::Any => Ok(Arc::new(Verifier::accepting_any())),
        }
    }

    /// A new verifier if the certificates are no longer those of the last one.
    pub(super) fn changed(
        &self,
        last: &Verifier,
        includes_host: bool,
    ) -> Result<Option<Arc<Verifier>>, String> {
        match self {
            Self::OfHost if includes_host => read_of_host().map(Some),
            Self::OfHost | Self::Any => Ok(None),
            Self::InFile(file) => {
                let certificates = pem::certificates(file)?;
                if certificates == last.certificates() {
                    return Ok(None);
                }
                of_file(file, certificates).map(Some)
            }
        }
    }
}

/// The authorities of the host, shared by all clients, since reading them takes milliseconds.
static OF_HOST: Mutex<Option<Arc<Verifier>>> = Mutex::new(None);

fn read_of_host() -> Result<Arc<Verifier>, String> {
    let certificates = rustls_native_certs::load_native_certs().certs;
    let mut roots = RootCertStore::empty();
    // Skips certificates that cannot be parsed.
    roots.add_parsable_certificates(certificates.iter().cloned());
    if roots.is_empty() {
        return Err(
            "this host has no CA certificates: install them (the package ca-certificates), or add \
             `ca=/path/to/ca.pem`"
                .into(),
        );
    }
    let verifier = Arc::new(Verifier::trusting(roots, certificates));
    *lock(&OF_HOST) = Some(Arc::clone(&verifier));
    Ok(verifier)
}

fn of_file(
    file: &NamedFile,
    certificates: Vec<CertificateDer<'static>>,
) -> Result<Arc<Verifier>, String> {
    let mut roots = RootCertStore::empty();
    for certificate in &certificates {
        let added = roots.add(certificate.clone());
        added.map_err(|_| pem::unusable(file, &"it is not a valid X.509 certificate"))?;
    }
    Ok(Arc::new(Verifier::trusting(roots, certificates)))
}
