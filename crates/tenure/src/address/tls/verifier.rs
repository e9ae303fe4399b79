//! Verifies the certificate of a server.
//!
//! The rules are those of rustls, with one addition. A self-signed certificate that is itself in
//! the trusted set is accepted even in the forms that OpenSSL makes by default, which rustls
//! refuses.

use std::sync::Arc;

use tokio_rustls::rustls::{
    CertificateError, DigitallySignedStruct, Error, OtherError, RootCertStore, SignatureScheme,
    client::{
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_cert_signed_by_trust_anchor, verify_server_name,
    },
    crypto::{
        WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature_with_raw_key,
    },
    pki_types::{CertificateDer, ServerName, SubjectPublicKeyInfoDer, UnixTime},
    server::ParsedCertificate,
};
use x509_cert::{
    Certificate, TbsCertificate, Version,
    der::{Decode as _, oid::db::rfc5280::ID_KP_SERVER_AUTH},
    ext::pkix::{ExtendedKeyUsage, SubjectAltName},
};

use super::provider;

/// Decides whether a certificate is trusted, and checks that the server has its key.
#[derive(Debug)]
pub(super) struct Verifier {
    /// The trusted root certificates; `None` if every certificate is accepted.
    roots: Option<RootCertStore>,
    /// The certificates of the roots.
    certificates: Vec<CertificateDer<'static>>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Verifier {
    pub(super) fn trusting(
        roots: RootCertStore,
        certificates: Vec<CertificateDer<'static>>,
    ) -> Self {
        let algorithms = provider().signature_verification_algorithms;
        Self { roots: Some(roots), certificates, algorithms }
    }

    pub(super) fn accepting_any() -> Self {
        let algorithms = provider().signature_verification_algorithms;
        Self { roots: None, certificates: Vec::new(), algorithms }
    }

    pub(super) fn trusts_nobody(&self) -> bool {
        self.roots.as_ref().is_some_and(RootCertStore::is_empty)
    }

    pub(super) fn certificates(&self) -> &[CertificateDer<'static>] {
        &self.certificates
    }

    /// Verifies the chain and the server's name by the standard rules of rustls.
    fn verify_chain(
        &self,
        roots: &RootCertStore,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        now: UnixTime,
    ) -> Result<(), Error> {
        let parsed = ParsedCertificate::try_from(certificate)?;
        let algorithms = self.algorithms.all;
        verify_server_cert_signed_by_trust_anchor(&parsed, roots, intermediates, now, algorithms)
            .map_err(|error| match is_of_version(&error) {
            // An unsupported X.509 version here means that the server has also sent an old root
            // certificate that is not trusted. So report an unknown issuer.
            true => CertificateError::UnknownIssuer.into(),
            false => error,
        })?;
        verify_server_name(&parsed, name)
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if let Some(roots) = &self.roots
            && let Err(error) = self.verify_chain(roots, certificate, intermediates, name, now)
        {
            let Ok(parsed) = Certificate::from_der(certificate) else { return Err(error) };
            let fields = parsed.tbs_certificate();
            if fields.issuer() != fields.subject() {
                return Err(error);
            }
            if !self.certificates.iter().any(|trusted| trusted == certificate) {
                // The certificate is self-signed and not trusted. The user needs to trust it, so
                // report an unknown issuer rather than any objection of rustls to its form.
                check_dates(fields, now)?;
                return Err(unknown_unless_misnamed(error));
            }
            verify_trusted(certificate, fields, name, now)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if ParsedCertificate::try_from(certificate).is_ok() {
            return verify_tls12_signature(message, certificate, signed, &self.algorithms)
                .map_err(of_key);
        }
        // rustls cannot parse this certificate, and has no TLS 1.2 verification for a bare key, so
        // verify the signature with webpki. A TLS 1.2 signature scheme names no curve, so try each
        // algorithm that the scheme stands for.
        let key = public_key(certificate).map_err(other)?;
        let key = webpki::RawPublicKeyEntity::try_from(&key).map_err(other)?;
        let schemes = self.algorithms.mapping.iter().filter(|(scheme, _)| *scheme == signed.scheme);
        let mut algorithms = schemes.flat_map(|(_, algorithms)| *algorithms);
        if algorithms.any(|one| key.verify_signature(*one, message, signed.signature()).is_ok()) {
            return Ok(HandshakeSignatureValid::assertion());
        }
        Err(other(UnfitKey))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let key = public_key(certificate).map_err(other)?;
        verify_tls13_signature_with_raw_key(message, &key, signed, &self.algorithms).map_err(of_key)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// Extracts the public key from a certificate, even one of X.509 version 1, without verifying it.
pub(super) fn public_key(
    certificate: &CertificateDer<'_>,
) -> Result<SubjectPublicKeyInfoDer<'static>, webpki::Error> {
    webpki::anchor_from_trusted_cert(certificate).map(|anchor| webpki::spki_for_anchor(&anchor))
}

/// Verifies a self-signed certificate that is among the trusted ones, byte for byte.
///
/// The certificate may have `CA:TRUE` or X.509 version 1. It need not name the server, since
/// whoever has its key could sign a certificate for any name. If it does list names, one must
/// match.
fn verify_trusted(
    certificate: &CertificateDer<'_>,
    fields: &TbsCertificate,
    name: &ServerName<'_>,
    now: UnixTime,
) -> Result<(), Error> {
    check_dates(fields, now)?;
    if fields.version() != Version::V3 {
        return Ok(());
    }
    // Parsing refuses a certificate with an unknown critical extension.
    let parsed = ParsedCertificate::try_from(certificate)?;
    let malformed = |_| CertificateError::BadEncoding;
    let purposes = fields.get_extension::<ExtendedKeyUsage>().map_err(malformed)?;
    if purposes.is_some_and(|(_, purposes)| !purposes.0.contains(&ID_KP_SERVER_AUTH)) {
        return Err(CertificateError::InvalidPurpose.into());
    }
    match fields.get_extension::<SubjectAltName>().map_err(malformed)? {
        Some(_) => verify_server_name(&parsed, name),
        None => Ok(()),
    }
}

fn check_dates(fields: &TbsCertificate, time: UnixTime) -> Result<(), CertificateError> {
    let not_before = UnixTime::since_unix_epoch(fields.validity().not_before.to_unix_duration());
    let not_after = UnixTime::since_unix_epoch(fields.validity().not_after.to_unix_duration());
    if time < not_before {
        return Err(CertificateError::NotValidYetContext { time, not_before });
    }
    if time > not_after {
        return Err(CertificateError::ExpiredContext { time, not_after });
    }
    Ok(())
}

fn is_of_version(error: &Error) -> bool {
    let Error::InvalidCertificate(CertificateError::Other(OtherError(why))) = error else {
        return false;
    };
    matches!(why.downcast_ref(), Some(webpki::Error::UnsupportedCertVersion))
}

/// Turns any error except a wrong server name into `UnknownIssuer`. rustls checks the name last, so
/// a wrong name means that the issuer is trusted. The certificate then only looks self-signed,
/// since its subject has the same name as its issuer.
fn unknown_unless_misnamed(error: Error) -> Error {
    match error {
        Error::InvalidCertificate(CertificateError::NotValidForNameContext { .. }) => error,
        _ => CertificateError::UnknownIssuer.into(),
    }
}

/// The error for an invalid handshake signature of the server. rustls uses one error for this and
/// for an invalid signature of the certificate's issuer, but the two need different remedies.
#[derive(Debug, thiserror::Error)]
#[error("its key is too weak or of an unknown type, or the server does not have it")]
struct UnfitKey;

fn of_key(error: Error) -> Error {
    match error {
        Error::InvalidCertificate(_) => other(UnfitKey),
        error => error,
    }
}

fn other(error: impl std::error::Error + Send + Sync + 'static) -> Error {
    CertificateError::Other(OtherError(Arc::new(error))).into()
}
