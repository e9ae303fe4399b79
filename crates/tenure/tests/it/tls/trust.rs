//! Certificates that rustls alone would refuse, and the limits of accepting them.

use std::{net::TcpListener, sync::Arc, thread};

use rustls::{
    ServerConfig, ServerConnection,
    crypto::aws_lc_rs,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _},
    sign::{CertifiedKey, SingleCertAndKey},
    version::{TLS12, TLS13},
};
use tenure::{blocking::Client, error::NodeErrorKind as Kind};
use tenure_testkit::Oddity::{
    Expired, ForClients, OfAuthority, SelfSigned, UnknownExtension, Version1,
};

use super::{AUTHORITY, CERTIFICATE, VERSIONS, at, ca_of, private, refusal, showing, works};

const HOST: &[&str] = &["127.0.0.1"];
const INSECURE: &str = "insecure=accept_any_certificate";

#[test]
fn a_self_signed_certificate_is_trusted_if_it_is_in_the_file() {
    for version in VERSIONS {
        for (names, form) in
            [(HOST, OfAuthority), (&[], OfAuthority), (&[], SelfSigned), (&[], Version1)]
        {
            let certificate = AUTHORITY.sign_odd(names, &[SelfSigned, form]);
            let server = private(&certificate).args(["--tls-protocols", version]).start();
            works(&Client::connect(&at(&server, &ca_of(&certificate))).unwrap());

            // The same in everything but its key.
            let twin = AUTHORITY.sign_odd(names, &[SelfSigned, form]);
            let error = refusal(&Client::connect(&at(&server, &ca_of(&twin))).unwrap());
            assert_eq!(error.kind(), Kind::CertificateUntrusted, "{form:?}: {error:?}");
        }
    }
}

#[test]
fn the_dates_names_and_purposes_of_a_trusted_certificate_count() {
    for (names, oddity, kind) in [
        (HOST, Expired, Kind::CertificateExpired),
        (&["redis.example"], SelfSigned, Kind::CertificateNameMismatch),
        (HOST, ForClients, Kind::CertificateUntrusted),
        (HOST, UnknownExtension, Kind::CertificateUntrusted),
    ] {
        let certificate = AUTHORITY.sign_odd(names, &[SelfSigned, OfAuthority, oddity]);
        let server = private(&certificate).start();
        let error = refusal(&Client::connect(&at(&server, &ca_of(&certificate))).unwrap());
        assert_eq!(error.kind(), kind, "{oddity:?}: {error:?}");
    }
}

/// Certificates are public, so the server must show that it has the key.
#[test]
fn a_trusted_certificate_without_its_key_is_refused() {
    for version in [&TLS12, &TLS13] {
        for form in [OfAuthority, Version1] {
            let certificate = AUTHORITY.sign_odd(HOST, &[SelfSigned, form]);
            let provider = Arc::new(aws_lc_rs::default_provider());
            let other_key = PrivateKeyDer::from_pem_file(&CERTIFICATE.key).unwrap();
            let shown = CertifiedKey::new(
                vec![CertificateDer::from_pem_file(&certificate.cert).unwrap()],
                provider.key_provider.load_private_key(other_key).unwrap(),
            );
            let config = ServerConfig::builder_with_provider(provider)
                .with_protocol_versions(&[version])
                .unwrap()
                .with_no_client_auth()
                .with_cert_resolver(Arc::new(SingleCertAndKey::from(shown)));
            let port = shake_hands(Arc::new(config));
            let address = format!("rediss://127.0.0.1:{port}?{}", ca_of(&certificate));
            let error = refusal(&Client::connect(&address).unwrap());
            let cause = std::error::Error::source(&error).unwrap().to_string();
            assert!(cause.contains("does not have it"), "{version:?} {form:?}: {error:?}");
        }
    }
}

/// Starts a server that does nothing but handshakes, and returns its port.
fn shake_hands(config: Arc<ServerConfig>) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            // The client is expected to break it off.
            _ = ServerConnection::new(Arc::clone(&config)).unwrap().complete_io(&mut client);
        }
    });
    port
}

#[test]
fn insecure_accepts_every_form() {
    for version in VERSIONS {
        for oddity in [Version1, UnknownExtension, OfAuthority, Expired, ForClients] {
            let server = private(&AUTHORITY.sign_odd(&[], &[oddity]));
            let server = server.args(["--tls-protocols", version]).start();
            works(&Client::connect(&at(&server, INSECURE)).unwrap());
        }
    }
}

/// Whether it is good enough is for the server to decide.
#[test]
fn a_client_certificate_may_have_version_1() {
    let mut own = AUTHORITY.sign_odd(&[], &[Version1]);
    for version in VERSIONS {
        let server = private(&CERTIFICATE).args(["--tls-auth-clients", "yes"]);
        let server = server.args(["--tls-protocols", version]).start();
        works(&Client::connect(&at(&server, &(ca_of(&own) + &showing(&own)))).unwrap());
    }
    own.key.clone_from(&CERTIFICATE.key);
    let error = Client::connect(&format!("rediss://h?{}", showing(&own))).unwrap_err();
    assert!(error.to_string().contains("does not belong to the certificate"), "{error}");
}
