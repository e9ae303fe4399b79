//! Certificates that are replaced while locks are held.

use std::{
    fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    process::Command,
    thread,
};

use tenure::{LockOptions, LossReason, blocking::Client, error::NodeErrorKind};
use tenure_testkit::{Authority, Certificate, Server, TempDir, eventually, unique_key};

use super::{VERSIONS, at, ca_of, install, private, showing, works};
use crate::{LIMIT, LONG, secs, servers};

/// A server that requires client certificates, and the files of a client. Both will get new ones
/// from another authority.
struct Rotation {
    server: Server,
    /// Where the client reads.
    files: Certificate,
    old: Certificate,
    new: Certificate,
    dir: TempDir,
    _authorities: [Authority; 2],
}

impl Rotation {
    fn new(version: &str) -> Self {
        let authorities = [Authority::new(), Authority::new()];
        let [old, new] = authorities.each_ref().map(|authority| authority.sign(&["127.0.0.1"]));
        let server = private(&old).args(["--tls-auth-clients", "yes", "--tls-protocols", version]);
        let dir = TempDir::new();
        let files = in_directory(dir.path());
        copy(&old, &files);
        Self { server: server.start(), files, old, new, dir, _authorities: authorities }
    }

    fn connect(&self) -> Client {
        Client::connect(&at(&self.server, &(ca_of(&self.files) + &showing(&self.files)))).unwrap()
    }

    fn cut(&self) {
        self.server.cmd(&["CLIENT", "KILL", "SKIPME", "yes"]);
    }

    fn failed_handshakes(&self) -> usize {
        self.server.log().matches("Error accepting a client connection").count()
    }
}

fn in_directory(dir: &Path) -> Certificate {
    Certificate { cert: dir.join("tls.crt"), key: dir.join("tls.key"), ca: dir.join("ca.crt") }
}

fn paths(certificate: &Certificate) -> [&PathBuf; 3] {
    [&certificate.cert, &certificate.key, &certificate.ca]
}

fn copy(from: &Certificate, to: &Certificate) {
    for (from, to) in paths(from).into_iter().zip(paths(to)) {
        fs::copy(from, to).unwrap();
    }
}

#[test]
fn replaced_certificates_cost_no_lock_no_wait_and_no_release() {
    let on_client: fn(&Rotation) = |rotation| copy(&rotation.new, &rotation.files);
    let on_server: fn(&Rotation) = |rotation| install(&rotation.server, &rotation.new);
    for version in VERSIONS {
        for [first, second] in [[on_client, on_server], [on_server, on_client]] {
            let rotation = Rotation::new(version);
            let [holding, waiting] = [rotation.connect(), rotation.connect()];
            let options = LockOptions::new().ttl(LONG);
            let [lock, other] = ["rotated", "released"].map(|key| holding.lock(key));
            let guard = lock.with_options(options.clone()).acquire().unwrap();
            let other = other.with_options(options).acquire().unwrap();
            thread::scope(|scope| {
                let waiter = scope.spawn(|| waiting.lock("rotated").acquire_within(LIMIT));
                eventually(LIMIT, "it waits", || lock.inspect().unwrap().waiting == Some(1));
                first(&rotation);
                rotation.cut();
                drop(other);
                eventually(LIMIT, "connections fail", || rotation.failed_handshakes() > 8);
                assert!(servers::exists(&rotation.server, "released"));

                second(&rotation);
                servers::eventually_free(&rotation.server, "released");
                guard.release().unwrap();
                waiter.join().unwrap().unwrap().release().unwrap();
            });
        }
    }
}

#[test]
fn files_in_the_middle_of_a_rotation_cost_no_connection() {
    let rotation = Rotation::new("TLSv1.3");
    let client = rotation.connect();
    let reconnects = || {
        rotation.cut();
        works(&client);
    };
    for (old, file) in paths(&rotation.old).into_iter().zip(paths(&rotation.files)) {
        let content = fs::read(old).unwrap();
        for written in [0, content.len() / 2] {
            fs::write(file, &content[..written]).unwrap();
            reconnects();
        }
        fs::remove_file(file).unwrap();
        reconnects();
        assert!(Command::new("mkfifo").arg(file).status().unwrap().success());
        reconnects();
        fs::remove_file(file).unwrap();
        fs::copy(old, file).unwrap();
    }
    // A new certificate with the old key, and the reverse.
    for (new, file) in paths(&rotation.new).into_iter().zip(paths(&rotation.files)).take(2) {
        fs::copy(new, file).unwrap();
        reconnects();
        copy(&rotation.old, &rotation.files);
    }
}

/// The kubelet writes a new directory, points the link `..data` at it, and removes the old one.
#[test]
fn a_swapped_link_leads_to_the_new_files() {
    let rotation = Rotation::new("TLSv1.3");
    let dir = rotation.dir.path();
    let publish = |certificate, name: &str| {
        fs::create_dir(dir.join(name)).unwrap();
        copy(certificate, &in_directory(&dir.join(name)));
        symlink(name, dir.join("..next")).unwrap();
        fs::rename(dir.join("..next"), dir.join("..data")).unwrap();
    };
    publish(&rotation.old, "..1");
    for file in paths(&rotation.files) {
        fs::remove_file(file).unwrap();
        symlink(Path::new("..data").join(file.file_name().unwrap()), file).unwrap();
    }
    let client = rotation.connect();
    works(&client);
    publish(&rotation.new, "..2");
    fs::remove_dir_all(dir.join("..1")).unwrap();
    install(&rotation.server, &rotation.new);
    rotation.cut();
    works(&client);
}

/// Neither its last content nor a session of that time keeps an authority trusted.
#[test]
fn a_removed_authority_is_no_longer_trusted_and_the_loss_says_so() {
    let rotation = Rotation::new("TLSv1.2");
    let lock = rotation.connect().lock(unique_key("distrusted"));
    let guard = lock.with_options(LockOptions::new().ttl(secs(3))).acquire_within(LIMIT).unwrap();
    fs::remove_file(&rotation.files.cert).unwrap();
    fs::copy(&rotation.new.ca, &rotation.files.ca).unwrap();
    rotation.cut();
    eventually(LIMIT, "the lease ends", || guard.valid_for().is_none());
    assert_eq!(guard.lost(), LossReason::Expired);
    let failure = guard.renewal_failure().expect("renewals failed");
    assert_eq!(failure.errors.first().kind(), NodeErrorKind::CertificateUntrusted, "{failure}");
    assert!(failure.is_refusal(), "{failure}");
    assert!(failure.to_string().contains("tls.crt\" cannot be read"), "{failure}");
}
