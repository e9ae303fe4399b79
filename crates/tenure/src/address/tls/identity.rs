//! The client's certificate and its private key.

use std::sync::Arc;

use tokio_rustls::rustls::sign::CertifiedKey;

use super::{pem, provider, verifier::public_key};
use crate::address::file::NamedFile;

/// The files of a client certificate and its private key, from the settings `cert` and `key`.
pub(super) struct Identity {
    pub(super) cert: NamedFile,
    pub(super) key: NamedFile,
}

impl Identity {
    pub(super) fn may_change(&self) -> bool {
        self.cert.may_change() || self.key.may_change()
    }

    /// Reads both files, and checks that they belong together.
    pub(super) fn read(&self) -> Result<Arc<CertifiedKey>, String> {
        // Try twice: if the files are replaced between the two reads, the certificate and the key
        // do not match, even if each replacement is atomic.
        self.read_once().or_else(|_| self.read_once())
    }

    /// Reads both files again if the certificate differs from that of `last`; otherwise returns
    /// `None`.
    pub(super) fn changed(&self, last: &CertifiedKey) -> Result<Option<Arc<CertifiedKey>>, String> {
        if pem::certificates(&self.cert)? == last.cert {
            return Ok(None);
        }
        self.read().map(Some)
    }

    /// Reads the certificate and the key, and checks that they match. rustls's own check is not
    /// used, since it refuses certificates of X.509 version 1. Whether those are good enough is for
    /// the server to decide.
    fn read_once(&self) -> Result<Arc<CertifiedKey>, String> {
        let chain = pem::certificates(&self.cert)?;
        let certified = chain.first().map(public_key).transpose();
        let certified = certified.map_err(|error| pem::unusable(&self.cert, &error))?;
        let key = provider().key_provider.load_private_key(pem::private_key(&self.key)?);
        let key = key.map_err(|error| pem::unusable(&self.key, &error))?;
        if key.public_key() != certified {
            return Err(format!("{} does not belong to {}", self.key.name(), self.cert.name()));
        }
        Ok(Arc::new(CertifiedKey::new(chain, key)))
    }
}
