//! Addresses as other clients write them, in the library and the command.

use tenure::blocking::Client;
use tenure_testkit::cli::{key, shared};
use tenure_testkit::{Ran, Server, ServerKind, Tenure};

use crate::TENURE;
#[cfg(feature = "tls")]
use tenure_testkit::Authority;

/// Holds a lock with the library, and runs a command and an inner `tenure` with the same address.
/// The command must find the library's lock held.
#[track_caller]
fn lock_with(address: &str) -> Ran {
    let held = key();
    let client = Client::connect(address).unwrap();
    let _guard = client.lock(&held).try_acquire().unwrap().expect("a free lock");
    let inner = format!("cd /; {TENURE} run -q -n {held} true; echo $?");
    Tenure::to("run").url(address).args([key()]).sh(&inner).run().code(0).stdout("75\n")
}

#[test]
fn the_addresses_of_other_clients_reach_the_server() {
    let server = Server::builder(ServerKind::Redis70).tcp().start();
    let place = format!("127.0.0.1:{}", server.port().unwrap());
    let socket = shared().socket().unwrap().display();
    for address in [
        format!("REDIS://{place}/0/"),
        format!("unix://{socket}"),
        format!("redis+socket://{socket}"),
        format!("\"redis://{place}\""),
        format!("redis://{place}?protocol=3&family=0&dial_timeout=1s&socket_timeout=1&pool_size=9"),
        place.clone(),
    ] {
        lock_with(&address).silent();
    }
    server.cmd(&["CONFIG", "SET", "requirepass", "s3&cret"]);
    lock_with(&format!("redis://{place}?password=s3%26cret")).silent();
}

#[cfg(feature = "tls")]
#[test]
fn the_certificates_of_other_clients_are_used() {
    let authority = Authority::new();
    let certificate = authority.sign(&["127.0.0.1"]);
    let server = Server::builder(ServerKind::Redis70).tls(&certificate);
    let server = server.args(["--tls-auth-clients", "yes"]).start();
    let address = format!(
        "redis://127.0.0.1:{}?ssl=true&ssl_ca_certs={}&ssl_certfile={}&ssl_keyfile={}",
        server.tls_port().unwrap(),
        certificate.ca.display(),
        certificate.cert.display(),
        certificate.key.display(),
    );
    lock_with(&address).silent();
}

#[cfg(feature = "tls")]
#[test]
fn verification_is_turned_off_only_with_a_warning() {
    let authority = Authority::new();
    let server = Server::builder(ServerKind::Redis70).tls(&authority.sign(&["other"])).start();
    let url = format!("rediss://127.0.0.1:{}", server.tls_port().unwrap());
    for ending in ["?ssl_cert_reqs=none", "?skip_verify=true", "/#insecure"] {
        let address = format!("{url}{ending}");
        assert!(Client::connect(&address).unwrap().warnings()[0].contains("not verified"));
        assert!(lock_with(&address).stderr.contains("not verified"), "{ending}");
    }
    for ending in ["?ssl_cert_reqs=required", "?skip_verify=false"] {
        let run = Tenure::to("run").url(&format!("{url}{ending}")).args(["-n", &key(), "true"]);
        run.run().code(69).mentions(&["certificate"]);
    }
}

#[test]
fn a_refused_address_gets_the_form_to_write() {
    let socket = shared().socket().unwrap().display();
    for (address, error_text) in [
        (format!("unix://s3cret@{socket}"), "`:password@`"),
        (format!("unix://:s3cret@{socket}?durabel=yes"), "`durabel`"),
        (format!("{socket},password=s3cret,ssl=True"), "`rediss://:password@host:port`"),
        ("locl".to_owned(), "`local:`"),
        ("MEMORY://".to_owned(), "excludes nobody"),
        ("'memory://'".to_owned(), "excludes nobody"),
    ] {
        let ran = Tenure::to("run").url(&address).args([key()]).sh("echo ran").run();
        let ran = ran.code(64).stdout("").mentions(&[error_text]);
        assert!(!ran.stderr.contains("s3cret"), "{ran:?}");
    }
}

#[test]
fn redis_url_is_mentioned_but_not_used() {
    let run =
        |url: &str| Tenure::to("run").env("REDIS_URL", url).args([key()]).sh("echo ran").run();
    let url = shared().url();
    let ran = run(&url).code(64).stdout("").mentions(&["REDIS_URL is not used", "evicts"]);
    assert!(!ran.stderr.contains(&url), "{ran:?}");
    assert!(!run("").code(64).stderr.contains("REDIS_URL"));
}
