//! Replaces the credentials of an open connection.

use std::{
    pin::Pin,
    rc::Rc,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use tenure_core::Timestamp;

use super::thread::CredentialThread;
use crate::{
    address::{Credentials, ServerAddress},
    clock,
    error::NodeError,
    event,
    node::redis::server::Server,
};

/// The credentials with which a connection has logged in.
pub(in crate::node::redis) struct LoggedIn(Option<Arc<Credentials>>);

impl LoggedIn {
    pub(in crate::node::redis) fn with_current(address: &ServerAddress) -> Self {
        Self(address.credentials())
    }

    /// Whether the credentials have expired, or the address has since got another user name. A new
    /// password alone does not end the login, since a `CredentialSource` may make one for each
    /// connection.
    pub(in crate::node::redis) fn has_ended(&self, address: &ServerAddress) -> bool {
        let Some(used) = &self.0 else { return false };
        let has_expired = used.expires.is_some_and(|end| clock::now() >= end);
        has_expired || address.credentials().is_some_and(|current| current.user != used.user)
    }

    /// Whether the address has newer credentials, so that the connection must log in again. Records
    /// them as used, so the caller must then log in.
    pub(in crate::node::redis) fn is_outdated(&mut self, address: &ServerAddress) -> bool {
        let Some(current) = address.credentials() else { return false };
        let is_same = self.0.as_ref().is_some_and(|used| Arc::ptr_eq(used, &current));
        if !is_same {
            self.0 = Some(current);
        }
        !is_same
    }
}

/// Asks for new credentials before those of an open connection expire.
pub(in crate::node::redis) struct LoginRenewal {
    server: Server,
    source: Rc<CredentialThread>,
    used: LoggedIn,
    /// Completes when there are new credentials.
    renewed: Option<Pin<Box<dyn Future<Output = ()>>>>,
}

impl LoginRenewal {
    pub(in crate::node::redis) fn begin(server: &Server, source: &Rc<CredentialThread>) -> Self {
        let used = LoggedIn::with_current(&server.address);
        let mut renewal =
            Self { server: server.clone(), source: Rc::clone(source), used, renewed: None };
        renewal.plan();
        renewal
    }

    fn plan(&mut self) {
        self.renewed = None;
        if let Some(end) = self.used.0.as_ref().and_then(|used| used.expires) {
            let left = end.since(clock::now());
            self.renew_at(clock::now() + (left * 4 / 5).max(MIN_PAUSE));
        }
    }

    fn renew_at(&mut self, first: Timestamp) {
        let source = Rc::clone(&self.source);
        self.renewed = Some(Box::pin(source.until_renewed(self.server.clone(), first, RETRY)));
    }

    /// Whether the connection must log in again now.
    pub(in crate::node::redis) fn is_due(&mut self, cx: &mut Context<'_>) -> bool {
        let renewed = self.renewed.as_mut().map(|renewed| renewed.as_mut().poll(cx));
        let is_due = self.used.is_outdated(&self.server.address);
        // Plan the next renewal even if the source has returned the same credentials again.
        if is_due || renewed == Some(Poll::Ready(())) {
            self.plan();
            // Have this task polled again, since the timer that `plan` has set starts only at its
            // first poll.
            cx.waker().wake_by_ref();
        }
        is_due
    }

    /// Handles the server's refusal of new credentials: discards them, and plans another renewal.
    /// The connection stays logged in with the earlier ones.
    pub(in crate::node::redis) fn handle_refusal(&mut self, refusal: &NodeError) {
        event::login_not_renewed(refusal);
        if let Some(login) = &self.server.address.login {
            login.set(None);
        }
        self.renew_at(clock::now() + RETRY);
    }
}

/// The pause after a failed renewal of credentials. It is short enough for tokens, which are valid
/// for minutes, and no burden for the service that issues them.
const RETRY: Duration = Duration::from_secs(5);

/// The least time until the credentials are renewed again. Without it, a `CredentialSource` that
/// returns a cached token which is about to expire would be asked in a tight loop.
const MIN_PAUSE: Duration = Duration::from_secs(1);
