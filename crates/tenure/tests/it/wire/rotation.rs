//! User names and passwords that are replaced while locks are held.

use std::{error::Error as _, fs, path::Path, thread};

use tenure::{
    LockOptions,
    blocking::Client,
    data::cmd,
    error::{ExtendError, NodeErrorKind},
    options::Credentials,
};
use tenure_testkit::{Server, ServerKind, TempDir, eventually, unique_key};

use super::renewal::{RENEWED_TTL, await_renewal};
use crate::{LIMIT, LONG, servers};

/// Replaces the password, and closes all connections that used the old one.
fn replace(server: &Server, password: &str) {
    let user = ["ACL", "SETUSER", "app", "on", "resetpass", password, "~*", "&*", "+@all"];
    assert!(server.cmd(&user).is_ok());
    server.cmd(&["CLIENT", "KILL", "USER", "app"]);
}

/// Clients that read the same files in different ways.
const WAYS: [fn(&Server, &Path) -> Client; 2] = [named_files, own_source];

fn named_files(server: &Server, dir: &Path) -> Client {
    let file = |name: &str| dir.join(name).display().to_string();
    let files = format!("username_file={}&password_file={}", file("user"), file("password"));
    Client::connect(&format!("{}?{files}", server.url())).unwrap()
}

fn own_source(server: &Server, dir: &Path) -> Client {
    let dir = dir.to_owned();
    let client = tenure::Client::builder().address(server.url()).credentials(async move |_| {
        let read = |name| fs::read_to_string(dir.join(name));
        Ok(Credentials::new(read("user")?.trim(), read("password")?.trim()))
    });
    client.connect().unwrap().into()
}

#[test]
fn a_replaced_password_costs_no_lock_no_wait_and_no_release() {
    thread::scope(|scope| {
        for kind in ServerKind::ALL {
            for connect in WAYS {
                scope.spawn(move || rotate(kind, connect));
            }
        }
    });
}

fn rotate(kind: ServerKind, connect: fn(&Server, &Path) -> Client) {
    let server = Server::start(kind);
    let dir = TempDir::new();
    fs::write(dir.path().join("user"), "app\n").unwrap();
    fs::write(dir.path().join("password"), "one\n").unwrap();
    replace(&server, ">one");
    let client = connect(&server, dir.path());
    let waiting = connect(&server, dir.path());
    let options = LockOptions::new().ttl(RENEWED_TTL);
    let key = unique_key("rotated");
    let released = unique_key("released");
    let guard = client.lock(&key).with_options(options.clone()).acquire().unwrap();
    let other = client.lock(&released).with_options(LockOptions::new().ttl(LONG));
    let other = other.acquire().unwrap();
    guard.data().commit([cmd("SET", "stock").arg(9)]).unwrap();
    thread::scope(|scope| {
        let waiter = scope.spawn(|| waiting.lock(&key).with_options(options).acquire());
        let lock = client.lock(&key);
        eventually(LIMIT, "it waits", || lock.inspect().unwrap().waiting == Some(1));
        replace(&server, ">two");
        // The request is not delivered before the file contains the new password.
        drop(other);
        eventually(LIMIT, "the old password is refused", || {
            let log = server.cmd(&["ACL", "LOG"]);
            format!("{log:?}").contains("auth")
        });
        assert!(servers::exists(&server, &released), "{kind}");
        fs::write(dir.path().join("password"), "two\n").unwrap();
        eventually(LIMIT, "it is released", || !servers::exists(&server, &released));
        await_renewal(&guard.lease());
        assert_eq!(guard.data().read::<i64>(cmd("GET", "stock")).unwrap(), 9);
        guard.release().unwrap();
        waiter.join().unwrap().unwrap().release().unwrap();
    });
}

#[test]
fn a_wrong_new_password_is_reported_to_a_holder() {
    for connect in WAYS {
        let server = Server::start(ServerKind::Redis70);
        let dir = TempDir::new();
        fs::write(dir.path().join("user"), "app").unwrap();
        fs::write(dir.path().join("password"), "one").unwrap();
        replace(&server, ">one");
        let client = connect(&server, dir.path());
        let lock = client.lock(unique_key("denied")).with_options(LockOptions::new().ttl(LONG));
        let guard = lock.acquire().unwrap();
        replace(&server, ">two");
        // The first request may still meet the connection that the server has closed.
        eventually(LIMIT, "the login is refused", || {
            let Err(ExtendError::Unconfirmed(errors)) = guard.extend(LONG) else {
                panic!("the password is wrong")
            };
            let error_text = errors.first().source().map(ToString::to_string).unwrap_or_default();
            errors.first().kind() == NodeErrorKind::Denied && error_text.contains("WRONGPASS")
        });
    }
}
