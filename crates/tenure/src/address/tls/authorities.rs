//! Where the trusted certificates come from.

use std::sync::{Arc, Mutex};

use tokio_rustls::rustls::{
    RootCertStore,
    pki_types::{CertificateDer, pem::PemObject as _},
};

use super::{lock, pem, verifier::Verifier};
use crate::address::file::NamedFile;

/// The authorities that an address trusts.
pub(super) enum Authorities {
    /// The host's authorities, plus these additional ones from the program, in the PEM format.
    OfHost(Arc<[u8]>),
    InFile(NamedFile),
    InOptions(NamedFile),
    /// The server is not verified.
    Any,
}

impl Authorities {
    pub(super) fn may_change(&self) -> bool {
        matches!(self, Self::InFile(file) if file.may_change())
    }

    pub(super) fn read(&self) -> Result<Arc<Verifier>, String> {
        match self {
            Self::OfHost(additional) => {
                let known = lock(&OF_HOST).clone();
                with_additional(known.unwrap_or_else(read_of_host), additional)
            }
            Self::InFile(file) | Self::InOptions(file) => of_file(file, pem::certificates(file)?),
            Self::Any => Ok(Arc::new(Verifier::accepting_any())),
        }
    }

    /// Reads the certificates again, and returns a new verifier if they may differ from those of
    /// `last`. The host's authorities are read again only if `includes_host` is set.
    pub(super) fn changed(
        &self,
        last: &Verifier,
        includes_host: bool,
    ) -> Result<Option<Arc<Verifier>>, String> {
        match self {
            Self::OfHost(additional) if includes_host => {
                with_additional(read_of_host(), additional).map(Some)
            }
            Self::OfHost(_) | Self::InOptions(_) | Self::Any => Ok(None),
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

fn read_of_host() -> Arc<Verifier> {
    let verifier = of_parsable(rustls_native_certs::load_native_certs().certs);
    // Do not cache an empty set: a host without certificates may get them before the next client is
    // created.
    if !verifier.trusts_nobody() {
        *lock(&OF_HOST) = Some(Arc::clone(&verifier));
    }
    verifier
}

fn with_additional(of_host: Arc<Verifier>, pem: &[u8]) -> Result<Arc<Verifier>, String> {
    let verifier = if pem.is_empty() {
        of_host
    } else {
        let pem = pem::without_marks(pem);
        let additional = CertificateDer::pem_slice_iter(&pem).map_while(Result::ok);
        of_parsable(of_host.certificates().iter().cloned().chain(additional).collect())
    };
    if verifier.trusts_nobody() {
        return Err(
            "this host has no CA certificates: install them (the package ca-certificates), or add \
             `ca=/path/to/ca.pem`"
                .into(),
        );
    }
    Ok(verifier)
}

/// Builds a verifier that trusts these certificates, and skips those that cannot be parsed.
fn of_parsable(certificates: Vec<CertificateDer<'static>>) -> Arc<Verifier> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(certificates.iter().cloned());
    Arc::new(Verifier::trusting(roots, certificates))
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
