//! Certificates and keys from memory.

use std::{fs, path::Path};

use tenure::{blocking::Client, error::NodeErrorKind as Kind, options::TlsOptions};
use tenure_testkit::Authority;

use super::{AUTHORITY, CERTIFICATE, at, ca_of, private, refusal, works};

fn client(address: String, options: TlsOptions) -> Client {
    tenure::Client::builder().address(address).tls_options(options).connect().unwrap().into()
}

fn pem(path: &Path) -> Vec<u8> {
    fs::read(path).unwrap()
}

#[test]
fn additional_authorities_count_unless_ca_replaces_those_of_the_host() {
    let server = private(&CERTIFICATE).start();
    // The certificate's files end with their authority.
    let authority = Authority::named("a stranger");
    let stranger = authority.sign(&["127.0.0.1"]);
    let right = || TlsOptions::new().additional_authorities(pem(&CERTIFICATE.ca));
    let wrong = || TlsOptions::new().additional_authorities(pem(&stranger.ca));
    works(&client(at(&server, ""), right()));
    works(&client(at(&server, &ca_of(&CERTIFICATE)), wrong()));
    works(&client(at(&server, ""), wrong().ca(pem(&CERTIFICATE.ca))));
    works(&client(at(&server, ""), wrong().accept_any_certificate()));
    for (settings, options, advice) in [
        (String::new(), wrong(), "ca="),
        (ca_of(&stranger), right(), "the address's file"),
        (String::new(), right().ca(pem(&stranger.ca)), "the program's"),
    ] {
        let error = refusal(&client(at(&server, &settings), options));
        assert_eq!(error.kind(), Kind::CertificateUntrusted, "{error}");
        assert!(error.hint().unwrap().contains(advice), "{error:?}");
    }
}

#[test]
fn a_client_certificate_and_a_name_are_added_to_the_address() {
    let certificate = AUTHORITY.sign(&["redis.example"]);
    let server = private(&certificate).args(["--tls-auth-clients", "yes"]).start();
    let address = || at(&server, &ca_of(&certificate));
    let own = AUTHORITY.sign(&["app"]);
    let showing = TlsOptions::new().identity(pem(&own.cert), pem(&own.key));
    works(&client(address(), showing.clone().server_name("redis.example")));
    assert_eq!(refusal(&client(address(), showing)).kind(), Kind::CertificateNameMismatch);
    let named = TlsOptions::new().server_name("redis.example");
    assert_eq!(refusal(&client(address(), named)).kind(), Kind::ClientCertificateMissing);
}
