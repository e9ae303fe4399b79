//! Each way in which a server refuses, and the result of an acquisition, an extension and a
//! release: the right kind, never contention, and the server's name.

use std::error::Error;

use tenure::{
    LockOptions, Wait, blocking,
    error::{ExtendError, NodeError, NodeErrorKind, ReleaseError},
};
use tenure_testkit::{Raw, Server, unique_key};

use crate::{
    LIMIT, LONG,
    results::{kind_of, node_error},
    servers::{connect, eventually_free, exists, get},
};

/// A fault of a server.
pub(super) struct Trouble<'a> {
    pub(super) server: &'a Server,
    /// The address that the client uses, with a password if the fault concerns it.
    pub(super) url: String,
    pub(super) kind: NodeErrorKind,
    /// Whether the fault also affects extensions and releases.
    pub(super) meets_all: bool,
    pub(super) begin: &'a dyn Fn(&mut Raw),
    pub(super) end: &'a dyn Fn(&mut Raw),
}

impl Trouble<'_> {
    /// Runs the three operations during the fault.
    pub(super) fn check(&self) {
        let Self { server, kind, .. } = self;
        let client = connect(&self.url);
        let keys: Vec<_> = ["extended", "released", "new", "waited-for"].map(unique_key).into();
        let extended = client.lock(&keys[0]).with_options(options()).acquire().unwrap();
        let released = client.lock(&keys[1]).with_options(options()).acquire().unwrap();
        // A connection from before the fault, which will end it.
        let mut raw = server.raw();
        (self.begin)(&mut raw);

        let lock = client.lock(&keys[2]).with_options(options());
        let error = lock.try_acquire().expect_err("it is in trouble");
        self.is_reported_by(node_error(&error));
        if self.meets_all {
            match extended.extend(LONG * 2) {
                Err(ExtendError::Unconfirmed(errors)) => self.is_reported_by(errors.first()),
                other => panic!("{kind:?}: extended: {other:?}"),
            }
            match released.release() {
                Err(ReleaseError::Unconfirmed(errors)) => self.is_reported_by(errors.first()),
                other => panic!("{kind:?}: released: {other:?}"),
            }
        } else {
            extended.extend(LONG * 2).unwrap();
            released.release().unwrap();
        }
        assert_eq!(
            extended.ensure_held().map_err(|loss| loss.reason),
            Ok(()),
            "{kind:?} is no loss"
        );
        let is_final = node_error_is_final(*kind);
        assert_eq!(node_error(&error).is_retryable(), !is_final, "{kind:?}");
        if is_final {
            // Waiting does not help, so the client does not wait.
            assert_eq!(kind_of(client.lock(&keys[3]).acquire_within(LIMIT * 100)), *kind);
        }
        (self.end)(&mut raw);
        self.is_over(&client, &keys, extended);
    }

    /// Everything works again without a new client.
    fn is_over(&self, client: &blocking::Client, keys: &[String], extended: blocking::LockGuard) {
        let Self { server, .. } = self;
        assert!(!exists(server, &keys[2]), "{:?}: a refused lock was left", self.kind);
        let lock = client.lock(&keys[2]).with_options(options().wait(Wait::Within(LIMIT)));
        lock.acquire().expect("the trouble is over").release().unwrap();
        assert_eq!(get(server, &keys[0]).bytes(), Some(extended.token().as_bytes()));
        extended.release().unwrap();
        if node_error_is_final(self.kind) {
            // Such a refusal does not end by itself, so the client does not repeat the release.
            return;
        }
        eventually_free(server, &keys[1]);
    }

    fn is_reported_by(&self, error: &NodeError) {
        let cause = error.source().map(ToString::to_string);
        assert_eq!(error.kind(), self.kind, "{error}: {cause:?}");
        let port = self.server.port().unwrap().to_string();
        assert!(error.to_string().contains(&port), "{error} does not name the server");
        assert!(
            !format!("{error} {error:?} {cause:?}").contains(PASSWORD),
            "the password is shown"
        );
    }
}

/// On a busy machine, a server that is busy itself may need more than the usual two seconds.
fn options() -> LockOptions {
    LockOptions::new().ttl(LONG).node_limit(LIMIT)
}

fn node_error_is_final(kind: NodeErrorKind) -> bool {
    use NodeErrorKind as Kind;
    matches!(kind, Kind::PasswordMissing | Kind::Denied | Kind::NoPermission)
}

/// No error may contain this.
pub(super) const PASSWORD: &str = "hunter2";
