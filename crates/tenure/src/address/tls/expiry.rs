//! When the certificates of a connection expire.

use std::time::Duration;

use tokio_rustls::rustls::pki_types::CertificateDer;
use x509_cert::{Certificate, der::Decode as _};

use super::Tls;
use crate::phrase::{Phrase, phrase};

/// When a certificate expires, as the time since 1970, or the reason why that is not known.
type Expiry = Result<Duration, Phrase>;

impl Tls {
    /// Returns the expiry of each certificate that is in use, labelled `server`, `authority` or
    /// `client`. `chain` is the certificate chain that the server has presented.
    pub(crate) fn expiries(&self, chain: &[CertificateDer<'_>]) -> Vec<(&'static str, Expiry)> {
        let mut expiries = vec![("server", end_of_first(chain))];
        let content = self.files.as_ref().map(super::Files::last);
        let trusted = content.as_ref().map(|it| it.verifier.certificates()).unwrap_or_default();
        expiries.extend(end_of_issuers(chain, trusted).map(|end| ("authority", Ok(end))));
        match content.and_then(|content| content.identity) {
            Some(identity) => expiries.push(("client", end_of_first(&identity.cert))),
            None if self.config().client_auth_cert_resolver.has_certs() => {
                let reason = phrase!(
                    "certificate_in_program",
                    "it is in the program's own TLS configuration"
                );
                expiries.push(("client", Err(reason)));
            }
            None => {}
        }
        expiries
    }
}

fn end_of_first(chain: &[CertificateDer<'_>]) -> Expiry {
    let first = chain.first().and_then(|first| Certificate::from_der(first).ok());
    first.as_ref().map(end).ok_or_else(|| phrase!("certificate_unparsed", "it cannot be parsed"))
}

/// Returns the earliest expiry among the issuers of a chain. During a rotation an issuer has
/// several certificates, and the one that expires last is used.
fn end_of_issuers(
    chain: &[CertificateDer<'_>],
    trusted: &[CertificateDer<'_>],
) -> Option<Duration> {
    let parsed = |all: &[CertificateDer<'_>]| -> Vec<Certificate> {
        all.iter().filter_map(|one| Certificate::from_der(one).ok()).collect()
    };
    let chain = parsed(chain);
    let trusted = parsed(trusted);
    let issued = chain.iter().map(Certificate::tbs_certificate);
    let ends = issued.filter(|it| it.issuer() != it.subject()).filter_map(|issued| {
        let known = chain.iter().chain(&trusted);
        known.filter(|it| it.tbs_certificate().subject() == issued.issuer()).map(end).max()
    });
    ends.min()
}

fn end(certificate: &Certificate) -> Duration {
    certificate.tbs_certificate().validity().not_after.to_unix_duration()
}
