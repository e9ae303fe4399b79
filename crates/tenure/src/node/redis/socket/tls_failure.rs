//! Explains TLS failures, with advice that takes the address's TLS settings into account.

use std::io;

use tokio_rustls::rustls::{
    AlertDescription as Alert, CertificateError, Error, InvalidMessage, OtherError,
};

use super::tls_cause::TlsCause as Cause;
use crate::{
    address::{Tls, Trust},
    error::{NodeError, NodeErrorKind as Kind, Remedy},
    node::redis::server::Server,
};

/// Converts the I/O error of a TLS connection into a `NodeError` with advice.
///
/// # Errors
///
/// Returns `error` unchanged if TLS is not the cause.
pub(super) fn explain(
    server: &Server,
    has_worked: bool,
    tls: &Tls,
    error: io::Error,
) -> Result<NodeError, io::Error> {
    if error.kind() == io::ErrorKind::UnexpectedEof {
        return Ok(server.error(Kind::Disconnected).with_source(error));
    }
    let Some((kind, cause)) = of_rustls(&error).and_then(|error| classify(error, tls)) else {
        return Err(error);
    };
    let explained = match cause {
        Some(cause) => server.error(kind).reworded(cause.what(), cause.hint()),
        None => server.error(kind),
    };
    let error = match of_rustls(&error) {
        // Unwrap the cause, which rustls would print in Rust's debug syntax.
        Some(Error::InvalidCertificate(CertificateError::Other(why))) => {
            io::Error::other(why.clone())
        }
        _ => error,
    };
    let explained = match tls.renewal_trouble() {
        Some(trouble) => explained.with_source(format!(
            "{error}; the certificates of an earlier connection were used, since {trouble}"
        )),
        None => explained.with_source(error),
    };
    // If this server has worked before, certificates may be being rotated, which does not reach
    // client and server at the same moment. Make the error retryable, so that waiters and releases
    // outlast that. A wrong setting still fails at once.
    let may_be_rotation = has_worked && !matches!(kind, Kind::NoTls | Kind::TlsRefused);
    Ok(if may_be_rotation { explained.remedied_by(Remedy::NewCredentials) } else { explained })
}

pub(super) fn of_rustls(error: &io::Error) -> Option<&Error> {
    error.get_ref()?.downcast_ref()
}

fn classify(error: &Error, tls: &Tls) -> Option<(Kind, Option<Cause>)> {
    let shows_certificate = tls.config().client_auth_cert_resolver.has_certs();
    let is_of_program = tls.trust() == Trust::Program;
    Some(match error {
        Error::InvalidCertificate(reason) => of_certificate(reason, tls),
        Error::InvalidMessage(InvalidMessage::InvalidContentType) => (Kind::NoTls, None),
        Error::AlertReceived(
            Alert::CertificateRequired
            | Alert::BadCertificate
            | Alert::UnsupportedCertificate
            | Alert::CertificateRevoked
            | Alert::CertificateExpired
            | Alert::CertificateUnknown
            | Alert::UnknownCA
            | Alert::AccessDenied,
        ) => match (shows_certificate, is_of_program) {
            (true, _) => (Kind::ClientCertificateRefused, None),
            (false, true) => (Kind::ClientCertificateMissing, Some(Cause::NoneInProgram)),
            (false, false) => (Kind::ClientCertificateMissing, None),
        },
        // The server could not verify the client certificate's signature: it trusts a different
        // authority with the same name.
        Error::AlertReceived(Alert::DecryptError) if shows_certificate => {
            (Kind::ClientCertificateRefused, None)
        }
        Error::AlertReceived(Alert::UnrecognisedName) => {
            let cause = if tls.sets_server_name { Cause::OtherName } else { Cause::UnknownName };
            (Kind::TlsRefused, Some(cause))
        }
        // With TLS 1.2, a server also sends this alert if it requires a client certificate and gets
        // none.
        Error::AlertReceived(Alert::HandshakeFailure) if !shows_certificate => {
            let cause = if is_of_program { Cause::MaybeNoneInProgram } else { Cause::MaybeNone };
            (Kind::TlsRefused, Some(cause))
        }
        Error::AlertReceived(
            Alert::HandshakeFailure
            | Alert::ProtocolVersion
            | Alert::InsufficientSecurity
            | Alert::NoApplicationProtocol,
        )
        | Error::PeerIncompatible(_) => (Kind::TlsRefused, None),
        _ => return None,
    })
}

fn of_certificate(reason: &CertificateError, tls: &Tls) -> (Kind, Option<Cause>) {
    use CertificateError as Reason;
    let untrusted = |cause| (Kind::CertificateUntrusted, Some(cause));
    match reason {
        Reason::Expired
        | Reason::ExpiredContext { .. }
        | Reason::NotValidYet
        | Reason::NotValidYetContext { .. } => (Kind::CertificateExpired, None),
        Reason::NotValidForNameContext { presented, .. } if !presented.iter().any(names_host) => {
            (Kind::CertificateNameMismatch, Some(Cause::NoName))
        }
        Reason::NotValidForName | Reason::NotValidForNameContext { .. } => {
            (Kind::CertificateNameMismatch, tls.sets_server_name.then_some(Cause::OtherName))
        }
        // `BadSignature` also means an unknown issuer: one that has the same name as a trusted
        // authority.
        Reason::UnknownIssuer
        | Reason::BadSignature
        | Reason::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => match tls.trust() {
            Trust::Host => (Kind::CertificateUntrusted, None),
            Trust::File => untrusted(Cause::NotInFile),
            Trust::Program => untrusted(Cause::NotInProgram),
            Trust::Any => untrusted(Cause::Unfit),
        },
        Reason::InvalidPurpose | Reason::InvalidPurposeContext { .. } => {
            untrusted(Cause::NotForServers)
        }
        Reason::Other(OtherError(why)) => match why.downcast_ref() {
            Some(webpki::Error::CaUsedAsEndEntity) => (Kind::CertificateOfAuthority, None),
            Some(webpki::Error::UnsupportedCertVersion) => untrusted(Cause::Version1),
            _ => untrusted(Cause::Unfit),
        },
        _ => untrusted(Cause::Unfit),
    }
}

/// Whether an alternative name, as rustls prints it, is one that a client can ask for.
fn names_host(name: &impl AsRef<str>) -> bool {
    ["DnsName", "IpAddress"].iter().any(|kind| name.as_ref().starts_with(kind))
}
