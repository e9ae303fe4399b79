//! Encrypted connections.

mod connections;
mod marks;
mod options;
mod refusals;
mod rotation;
mod settings;
mod trust;

use std::{path::Path, sync::Arc};

use rustls::{
    ClientConfig, ConfigBuilder, RootCertStore,
    client::WantsClientCert,
    crypto::aws_lc_rs,
    pki_types::{CertificateDer, pem::PemObject as _},
};
use tenure::{
    blocking::Client,
    error::{AcquireError, NodeError},
};
use tenure_testkit::{Builder, Certificate, Server, ServerKind, unique_key};

pub(crate) use crate::certificates::CERTIFICATE;
use crate::{
    LIMIT,
    certificates::{AUTHORITY, shared, trusted},
};

/// A server with TLS, which a test may disturb.
fn private(certificate: &Certificate) -> Builder {
    Server::builder(ServerKind::Redis70).tls(certificate)
}

/// A server without TLS, which a test may disturb.
fn plain() -> Server {
    Server::builder(ServerKind::Redis70).tcp().start()
}

/// Both versions, as servers name them. They differ in signatures, sessions and alerts.
const VERSIONS: [&str; 2] = ["TLSv1.2", "TLSv1.3"];

/// The address of a server, with these settings.
fn at(server: &Server, settings: &str) -> String {
    format!("rediss://127.0.0.1:{}?{settings}", server.tls_port().unwrap())
}

/// The setting that trusts the signer of a certificate.
fn ca_of(certificate: &Certificate) -> String {
    format!("ca={}", certificate.ca.display())
}

/// The settings that show a client certificate, to be appended to others.
fn showing(certificate: &Certificate) -> String {
    format!("&cert={}&key={}", certificate.cert.display(), certificate.key.display())
}

/// Gives a running server another certificate, and makes it trust that one's authority.
fn install(server: &Server, certificate: &Certificate) {
    let [cert, key, ca] =
        [&certificate.cert, &certificate.key, &certificate.ca].map(|path| path.to_str().unwrap());
    let files = ["tls-cert-file", cert, "tls-key-file", key, "tls-ca-cert-file", ca];
    let reply = server.cmd(&[&["CONFIG", "SET"][..], &files].concat());
    assert!(reply.is_ok(), "{reply:?}");
}

/// Acquires and releases a lock.
#[track_caller]
fn works(client: &Client) {
    client.lock(unique_key("tls")).acquire_within(LIMIT).unwrap().release().unwrap();
}

/// The server's error for an acquisition, which must fail permanently.
#[track_caller]
fn refusal(client: &Client) -> NodeError {
    let error = client.lock(unique_key("tls")).acquire_within(LIMIT).unwrap_err();
    let AcquireError::NoQuorum(none) = &error else { panic!("{error}") };
    let failed = none.failed[0].clone();
    assert!(!failed.is_retryable(), "{error}");
    assert!(error.to_string().contains(failed.hint().unwrap()), "{error}");
    failed
}

/// The beginning of a program's own configuration.
fn trusting(ca: &Path) -> ConfigBuilder<ClientConfig, WantsClientCert> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(ca).unwrap()).unwrap();
    ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
}

/// A client with a program's own configuration.
fn configured(server: &Server, config: ClientConfig) -> Client {
    tenure::Client::builder().address(at(server, "")).tls(config).connect().unwrap().into()
}

/// A program's own configuration with a client certificate.
fn config_showing(certificate: &Certificate) -> ClientConfig {
    let chain = vec![CertificateDer::from_pem_file(&certificate.cert).unwrap()];
    let key = rustls::pki_types::PrivateKeyDer::from_pem_file(&certificate.key).unwrap();
    trusting(&certificate.ca).with_client_auth_cert(chain, key).unwrap()
}
