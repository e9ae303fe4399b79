//! TLS settings in addresses and in programs.

use std::{fs, os::unix::fs::PermissionsExt as _};

use rustls::ClientConfig;
use tenure::blocking::Client;
use tenure_testkit::Authority;

use super::{AUTHORITY, CERTIFICATE};
use crate::{LIMIT, servers};

/// The error comes before any I/O, so the server need not exist.
#[test]
fn a_setting_that_cannot_work_is_refused() {
    let cert = CERTIFICATE.cert.display();
    let key = CERTIFICATE.key.display();
    let other = AUTHORITY.sign(&["other"]).key;
    for (address, error_text) in [
        (
            "rediss://h?ca=/nowhere.pem".to_owned(),
            "the certificate \"/nowhere.pem\" cannot be read",
        ),
        (format!("rediss://h?ca={key}"), "has no unencrypted certificate in the PEM format"),
        (format!("rediss://h?cert={cert}"), "`cert` without `key`"),
        (format!("rediss://h?key={key}"), "`key` without `cert`"),
        (format!("rediss://h?cert={cert}&key={cert}"), "has no unencrypted key in the PEM format"),
        (
            format!("rediss://h?cert={cert}&key={}", other.display()),
            "does not belong to the certificate",
        ),
        ("rediss://h?insecure".to_owned(), "`insecure` must be `accept_any_certificate`"),
        ("rediss://h?insecure=yes".to_owned(), "`insecure` must be `accept_any_certificate`"),
        (format!("rediss://h?insecure=accept_any_certificate&ca={cert}"), "contradict"),
        ("rediss://h?server_name=a%20b".to_owned(), "neither a host name nor an IP address"),
        ("redis://h?ca=/x".to_owned(), "`ca` is a setting of TLS: write `rediss://`"),
        ("redis+unix:///s?server_name=h".to_owned(), "`server_name` is a setting of TLS"),
    ] {
        let error = Client::connect(&address).unwrap_err().to_string();
        assert!(error.contains(error_text), "{address}: {error}");
    }
}

/// Only the long word is accepted, with a warning.
#[test]
fn any_certificate_is_accepted_on_demand() {
    let port = servers::any().tls_port().unwrap();
    let address = format!("valkeys://127.0.0.1:{port}?insecure=accept_any_certificate");
    let client = Client::connect(&address).unwrap();
    assert!(client.warnings()[0].contains("not verified"), "{:?}", client.warnings());
    client.lock("insecure").acquire_within(LIMIT).unwrap().release().unwrap();
}

#[test]
fn a_private_key_that_others_can_read_causes_a_warning() {
    let certificate = AUTHORITY.sign(&["client"]);
    let ca = certificate.ca.display();
    let cert = certificate.cert.display();
    let key = certificate.key.display();
    let address = format!("rediss://h?ca={ca}&cert={cert}&key={key}");
    assert!(Client::connect(&address).unwrap().warnings().is_empty());
    fs::set_permissions(&certificate.key, fs::Permissions::from_mode(0o644)).unwrap();
    let warnings = Client::connect(&address).unwrap().warnings().to_vec();
    assert!(
        warnings[0].contains("every user of this host can read the private key"),
        "{warnings:?}"
    );
}

/// Neither the host's roots nor the address contain the authority of this server.
#[test]
fn a_program_sets_the_configuration() {
    let port = servers::any().tls_port().unwrap();
    let address = format!("rediss://127.0.0.1:{port}");
    let client = tenure::Client::builder().address(&address).tls(trusting(&AUTHORITY)).connect();
    let client = Client::from(client.unwrap());
    client.lock("own configuration").acquire_within(LIMIT).unwrap().release().unwrap();

    let stranger = Authority::new();
    let client = tenure::Client::builder().address(&address).tls(trusting(&stranger)).connect();
    Client::from(client.unwrap()).lock("own configuration").acquire_within(LIMIT).unwrap_err();
}

#[test]
fn a_configuration_that_would_have_no_effect_is_refused() {
    for (address, error_text) in [
        ("redis://h", "no address begins with `rediss://`"),
        ("rediss://h?insecure=accept_any_certificate", "`insecure` has no effect with"),
    ] {
        let client = tenure::Client::builder().address(address).tls(trusting(&AUTHORITY)).connect();
        let error = client.unwrap_err().to_string();
        assert!(error.contains(error_text), "{address}: {error}");
    }
}

fn trusting(authority: &Authority) -> ClientConfig {
    super::trusting(&authority.ca()).with_no_client_auth()
}

#[test]
fn a_key_that_has_lost_its_line_breaks_is_not_shown() {
    let certificate = AUTHORITY.sign(&["client"]);
    let key = fs::read_to_string(&certificate.key).unwrap();
    fs::write(&certificate.key, key.replace(['\r', '\n'], "").trim_end_matches('-')).unwrap();
    let error = Client::connect(&format!("rediss://h?{}", super::showing(&certificate)));
    let error = error.unwrap_err().to_string();
    assert!(error.ends_with("cannot be used: it is not in the PEM format"), "{error}");
}
