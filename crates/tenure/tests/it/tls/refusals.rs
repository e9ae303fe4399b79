//! Each failure names the server, the cause, and a remedy. Each test then applies the remedy.

use std::{
    fs,
    io::{Read as _, Write as _},
    net::TcpListener,
    thread,
};

use tenure::{
    blocking::Client,
    error::{NodeError, NodeErrorKind as Kind},
};
use tenure_testkit::{Authority, Oddity};

use super::{
    AUTHORITY, CERTIFICATE, VERSIONS, at, ca_of, config_showing, configured, install, plain,
    private, refusal, showing, trusted, trusting, works,
};
use crate::servers;

fn connect(address: &str) -> Client {
    Client::connect(address).unwrap()
}

/// Expects that an address fails with these words about the cause and the remedy, and that the
/// remedy names no setting that the address has.
#[track_caller]
fn expect(address: &str, kind: Kind, cause: &str, remedy: &str) {
    let error = refusal(&connect(address));
    expect_words(&error, kind, cause, remedy);
    for setting in ["ca=", "cert=", "key=", "server_name=", "insecure="] {
        let is_advised = error.hint().unwrap().contains(setting);
        assert!(!(is_advised && address.contains(setting)), "{:?}", error.hint());
    }
}

#[track_caller]
fn expect_words(error: &NodeError, kind: Kind, cause: &str, remedy: &str) {
    assert_eq!(error.kind(), kind, "{error:?}");
    let error_text = error.to_string();
    assert!(
        error_text.starts_with("the server 127.0.0.1:") && error_text.contains(cause),
        "{error}"
    );
    assert!(error.hint().unwrap().contains(remedy), "{:?}", error.hint());
}

const UNTRUSTED: &str = "has a certificate that this client does not trust";

#[test]
fn an_unknown_authority() {
    let server = servers::any();
    expect(&at(server, ""), Kind::CertificateUntrusted, UNTRUSTED, "?ca=");
    works(&connect(&at(server, &ca_of(&CERTIFICATE))));

    // The second authority has the same name as the server's own, as after a replacement.
    for other in [Authority::named("a stranger"), Authority::new()] {
        let client = configured(server, trusting(&other.ca()).with_no_client_auth());
        let remedy = "the roots of the program's TLS configuration";
        expect_words(&refusal(&client), Kind::CertificateUntrusted, UNTRUSTED, remedy);
        works(&configured(server, trusting(&AUTHORITY.ca()).with_no_client_auth()));

        let address = at(server, &format!("ca={}", other.ca().display()));
        expect(&address, Kind::CertificateUntrusted, UNTRUSTED, "add the authority that signed it");
        let both = [other.ca(), AUTHORITY.ca()].map(|file| fs::read(file).unwrap());
        fs::write(other.ca(), both.concat()).unwrap();
        works(&connect(&address));
    }
}

#[test]
fn a_self_signed_certificate() {
    for form in [Oddity::SelfSigned, Oddity::OfAuthority, Oddity::Version1] {
        let certificate = AUTHORITY.sign_odd(&["127.0.0.1"], &[Oddity::SelfSigned, form]);
        let server = private(&certificate).start();
        let kind = Kind::CertificateUntrusted;
        expect(&at(&server, ""), kind, UNTRUSTED, "the certificate itself if it is self-signed");
        expect(&at(&server, &ca_of(&CERTIFICATE)), kind, UNTRUSTED, "add the certificate itself");
        works(&connect(&at(&server, &ca_of(&certificate))));
    }
}

/// Expects that a server with such a certificate is refused until it gets a good one.
#[track_caller]
fn expect_replacement(names: &[&str], oddities: &[Oddity], kind: Kind, cause: &str, remedy: &str) {
    let server = private(&AUTHORITY.sign_odd(names, oddities)).start();
    let address = trusted(server.tls_port().unwrap());
    expect(&address, kind, cause, remedy);
    let own = configured(&server, trusting(&AUTHORITY.ca()).with_no_client_auth());
    expect_words(&refusal(&own), kind, cause, remedy);
    install(&server, &CERTIFICATE);
    works(&connect(&address));
}

const HOST: &[&str] = &["127.0.0.1"];

#[test]
fn the_certificate_of_an_authority() {
    let kind = Kind::CertificateOfAuthority;
    expect_replacement(HOST, &[Oddity::OfAuthority], kind, "has a CA certificate", "CA:FALSE");
}

#[test]
fn an_expired_certificate() {
    let cause = "has a certificate that is expired or not yet valid";
    expect_replacement(HOST, &[Oddity::Expired], Kind::CertificateExpired, cause, "renew it");
}

#[test]
fn a_certificate_of_version_1() {
    let kind = Kind::CertificateUntrusted;
    expect_replacement(HOST, &[Oddity::Version1], kind, "X.509 version 1", "version 3");
}

#[test]
fn a_certificate_with_only_a_common_name() {
    expect_replacement(&[], &[], Kind::CertificateNameMismatch, "names no host", "subjectAltName");
}

#[test]
fn a_certificate_for_clients() {
    let kind = Kind::CertificateUntrusted;
    expect_replacement(HOST, &[Oddity::ForClients], kind, "not for servers", "serverAuth");
}

#[test]
fn a_certificate_with_an_unknown_critical_extension() {
    let kind = Kind::CertificateUntrusted;
    expect_replacement(HOST, &[Oddity::UnknownExtension], kind, "cannot verify", "extension");
}

#[test]
fn a_certificate_for_another_name() {
    for name in ["redis.example", "192.0.2.1"] {
        let server = private(&AUTHORITY.sign(&[name])).start();
        let address = trusted(server.tls_port().unwrap());
        let kind = Kind::CertificateNameMismatch;
        let cause = "has a certificate for another name";
        expect(&address, kind, cause, "?server_name=");
        expect(&format!("{address}&server_name=wrong"), kind, cause, "correct the server name");
        works(&connect(&format!("{address}&server_name={name}")));
    }
}

/// Proxies that route by name answer so.
#[test]
fn a_server_that_does_not_serve_the_name() {
    const UNRECOGNIZED_NAME: [u8; 7] = [21, 3, 3, 0, 2, 2, 112];
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = trusted(listener.local_addr().unwrap().port());
    thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            // The client may have gone.
            _ = client.write_all(&UNRECOGNIZED_NAME);
            _ = client.read_to_end(&mut Vec::new());
        }
    });
    let cause = "refused the TLS handshake";
    expect(&address, Kind::TlsRefused, cause, "?server_name=");
    expect(&(address + "&server_name=wrong"), Kind::TlsRefused, cause, "correct the server name");
}

#[test]
fn a_missing_certificate_of_the_client() {
    // With TLS 1.2, the server does not say what it lacks.
    let failures = [
        (Kind::TlsRefused, "refused the TLS handshake"),
        (Kind::ClientCertificateMissing, "requires a client certificate"),
    ];
    let own = AUTHORITY.sign(&["client"]);
    for (version, (kind, cause)) in VERSIONS.into_iter().zip(failures) {
        let server = private(&CERTIFICATE).args(["--tls-auth-clients", "yes"]);
        let server = server.args(["--tls-protocols", version]).start();
        let address = trusted(server.tls_port().unwrap());
        expect(&address, kind, cause, "?cert=");
        works(&connect(&(address + &showing(&own))));

        let client = configured(&server, trusting(&own.ca).with_no_client_auth());
        expect_words(&refusal(&client), kind, cause, "add one to the program's TLS configuration");
        works(&configured(&server, config_showing(&own)));
    }
}

#[test]
fn a_refused_certificate_of_the_client() {
    // The second authority has the same name as the server's own, as after a replacement.
    let strangers = [Authority::named("a stranger"), Authority::new()];
    for version in VERSIONS {
        let server = private(&CERTIFICATE).args(["--tls-auth-clients", "yes"]);
        let server = server.args(["--tls-protocols", version]).start();
        let address = trusted(server.tls_port().unwrap());
        for (certificate, remedy) in [
            (strangers[0].sign(&["client"]), "signed by an authority"),
            (strangers[1].sign(&["client"]), "signed by an authority"),
            (AUTHORITY.sign_odd(&["client"], &[Oddity::Expired]), "valid now"),
        ] {
            let address = address.clone() + &showing(&certificate);
            let cause = "rejected the client certificate";
            expect(&address, Kind::ClientCertificateRefused, cause, remedy);
        }
        let good = AUTHORITY.sign_odd(&["client"], &[Oddity::ForClients]);
        works(&connect(&(address + &showing(&good))));
    }
}

#[test]
fn a_server_without_a_common_cipher() {
    let server = private(&CERTIFICATE).args(["--tls-protocols", "TLSv1.2"]);
    let server = server.args(["--tls-ciphers", "ECDHE-ECDSA-AES128-SHA"]).start();
    let bare = trusted(server.tls_port().unwrap());
    let addresses = [bare.clone(), bare + &showing(&CERTIFICATE)];
    for address in &addresses {
        expect(address, Kind::TlsRefused, "refused the TLS handshake", "enable TLS 1.3");
    }
    assert!(server.cmd(&["CONFIG", "SET", "tls-protocols", "TLSv1.2 TLSv1.3"]).is_ok());
    for address in &addresses {
        works(&connect(address));
    }
}

#[test]
fn a_server_without_tls_gets_no_login() {
    let server = plain();
    let port = server.port().unwrap();
    let mut monitor = server.monitor();
    let address = trusted(port).replace("//", "//app:hunter2@");
    let remedy = "redis:// without the settings of TLS";
    expect(&address, Kind::NoTls, "does not speak TLS at this port", remedy);
    // The client's probe for a plain-text server.
    let received = monitor.so_far();
    assert!(received.iter().all(|line| line.ends_with("\"PING\"")), "{received:?}");
    works(&connect(&format!("redis://127.0.0.1:{port}")));
}

#[test]
fn a_server_with_tls_by_an_address_without() {
    let port = servers::any().tls_port().unwrap();
    let address = format!("redis://127.0.0.1:{port}");
    expect(&address, Kind::TlsRequired, "expects TLS at this port", "rediss://");
    works(&connect(&trusted(port)));
}
