//! Reads certificates and keys in the PEM format.

use std::fmt::Display;

use tokio_rustls::rustls::pki_types::{
    CertificateDer, PrivateKeyDer,
    pem::{Error, PemObject as _},
};

use crate::address::file::NamedFile;

/// All certificates in a file: at least one.
pub(super) fn certificates(file: &NamedFile) -> Result<Vec<CertificateDer<'static>>, String> {
    let bytes = without_marks(&file.read()?);
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&bytes).collect();
    match all {
        Ok(all) if all.is_empty() => Err(none_in("certificate", file)),
        Ok(all) => Ok(all),
        Err(error) => Err(malformed(file, &error)),
    }
}

/// The first private key in a file.
pub(super) fn private_key(file: &NamedFile) -> Result<PrivateKeyDer<'static>, String> {
    PrivateKeyDer::from_pem_slice(&without_marks(&file.read()?)).map_err(|error| match error {
        Error::NoItemsFound => none_in("key", file),
        error => malformed(file, &error),
    })
}

/// Replaces each byte order mark with a line break, since the parser skips a `-----BEGIN` that does
/// not begin its line. A bundle that was joined from files may have a mark before each of them.
pub(super) fn without_marks(pem: &[u8]) -> Vec<u8> {
    let mut cleaned = Vec::with_capacity(pem.len());
    for chunk in pem.utf8_chunks() {
        cleaned.extend(chunk.valid().replace('\u{feff}', "\n").bytes());
        cleaned.extend(chunk.invalid());
    }
    cleaned
}

pub(super) fn unusable(file: &NamedFile, error: &dyn Display) -> String {
    format!("{} cannot be used: {error}", file.name())
}

/// Returns the message for a file that is not valid PEM. It omits the parser's own message, which
/// may quote a line of the file. If a key has lost its line breaks, that line is the whole key.
fn malformed(file: &NamedFile, error: &Error) -> String {
    match error {
        Error::MissingSectionEnd { .. } => unusable(file, &"the line `-----END …` is missing"),
        _ => unusable(file, &"it is not in the PEM format"),
    }
}

fn none_in(what: &str, file: &NamedFile) -> String {
    format!("{} has no unencrypted {what} in the PEM format: `-----BEGIN …`", file.name())
}
