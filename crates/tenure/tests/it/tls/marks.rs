//! PEM files with a byte order mark, as editors on Windows save them.

use std::{fs, path::Path};

use tenure::options::TlsOptions;
use tenure_testkit::{Authority, TempDir};

use super::{AUTHORITY, CERTIFICATE, at, ca_of, private, works};
use crate::servers::connect;

/// The text of a file with the mark, and with no line break at its end.
fn marked(path: &Path) -> String {
    let text = fs::read_to_string(path).unwrap();
    format!("\u{feff}{}", text.trim_end().replace('\n', "\r\n"))
}

#[test]
fn each_authority_of_a_joined_bundle_counts() {
    let server = private(&CERTIFICATE).start();
    let stranger = Authority::named("a stranger");
    let ours = marked(&AUTHORITY.ca());
    let theirs = marked(&stranger.ca());
    let dir = TempDir::new();
    let file = dir.path().join("ca.pem");
    for bundle in [
        format!("{ours}\r\n{theirs}"),
        format!("{theirs}\r\n{ours}"),
        format!("{theirs}{ours}"),
        ours,
    ] {
        fs::write(&file, &bundle).unwrap();
        works(&connect(&at(&server, &format!("ca={}", file.display()))));
    }
}

#[test]
fn additional_authorities_may_have_the_mark() {
    let server = private(&CERTIFICATE).start();
    let options = TlsOptions::new().additional_authorities(marked(&AUTHORITY.ca()));
    let builder = tenure::Client::builder().address(at(&server, "")).tls_options(options);
    works(&builder.connect().unwrap().into());
}

#[test]
fn a_client_certificate_and_its_key_may_have_the_mark() {
    let server = private(&CERTIFICATE).args(["--tls-auth-clients", "yes"]).start();
    let own = AUTHORITY.sign(&["app"]);
    let dir = TempDir::new();
    let cert = dir.path().join("cert.pem");
    let key = dir.path().join("key.pem");
    fs::write(&cert, marked(&own.cert)).unwrap();
    fs::write(&key, marked(&own.key)).unwrap();
    let settings = format!("{}&cert={}&key={}", ca_of(&CERTIFICATE), cert.display(), key.display());
    works(&connect(&at(&server, &settings)));
}
