//! The credentials of the next connection, and of one that outlives them.

use std::{
    pin::Pin,
    rc::Rc,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use tenure_core::Timestamp;

use super::Shared;
use crate::{
    address::{Credentials, ServerAddress},
    clock,
    error::{NodeError, NodeErrorKind},
    event,
};

/// Gets the credentials of a new connection, if they may have changed.
///
/// If the source has none, the last ones are used, unless the server has refused them.
///
/// # Errors
///
/// Why there are no credentials.
pub(super) async fn renew(shared: &Shared) -> Result<(), NodeError> {
    let Some((login, _)) = shared.address.changing_login() else { return Ok(()) };
    let is_refusal = |error: &NodeError| error.kind() == NodeErrorKind::Denied;
    if shared.trouble.borrow().as_ref().is_some_and(is_refusal) {
        login.set(None);
    }
    let has_last = login.current().is_some();
    match ask(shared, if has_last { LIMIT_WITH_LAST } else { LIMIT }).await {
        Err(error) if has_last => {
            event::login_not_renewed(&error);
            Ok(())
        }
        result => result,
    }
}

/// Asks the source for the credentials of all further logins.
async fn ask(shared: &Shared, limit: Duration) -> Result<(), NodeError> {
    let Some((login, source)) = shared.address.changing_login() else { return Ok(()) };
    // All servers of a cluster or a group have one login.
    let name = shared.address.origin.as_ref().map_or(&shared.name, |origin| &origin.name);
    let answer = shared.context.login_thread.ask(name, source);
    let answer = shared.timers.timeout_at(clock::now() + limit, answer).await;
    match answer.unwrap_or_else(|| Err(format!("no answer within {limit:?}").into())) {
        Ok(credentials) => {
            login.set(Some(credentials));
            Ok(())
        }
        Err(cause) => Err(shared.error(NodeErrorKind::NoCredentials).with_source(cause)),
    }
}

/// The credentials with which a connection has logged in.
pub(super) struct LoggedIn(Option<Arc<Credentials>>);

impl LoggedIn {
    pub(super) fn with_current(address: &ServerAddress) -> Self {
        Self(address.credentials())
    }

    /// Whether the connection must log in again. Then it is taken to have done so.
    pub(super) fn is_outdated(&mut self, address: &ServerAddress) -> bool {
        let Some(current) = address.credentials() else { return false };
        let is_same = self.0.as_ref().is_some_and(|used| Arc::ptr_eq(used, &current));
        if !is_same {
            self.0 = Some(current);
        }
        !is_same
    }
}

/// Replaces the credentials of an open connection before they expire.
pub(super) struct LoginRenewal {
    used: LoggedIn,
    /// Completes when there are new credentials.
    renewed: Option<Pin<Box<dyn Future<Output = ()>>>>,
}

impl LoginRenewal {
    pub(super) fn begin(shared: &Rc<Shared>) -> Self {
        let used = LoggedIn::with_current(&shared.address);
        let renewed = used.0.as_ref().and_then(|used| used.expires).map(|end| {
            let left = end.since(clock::now());
            renewed(shared, clock::now() + (left * 4 / 5).max(MIN_PAUSE))
        });
        Self { used, renewed }
    }

    /// Whether the connection must log in again now.
    pub(super) fn is_due(&mut self, cx: &mut Context<'_>, shared: &Rc<Shared>) -> bool {
        let renewed = self.renewed.as_mut().map(|renewed| renewed.as_mut().poll(cx));
        let is_due = self.used.is_outdated(&shared.address);
        // The source may also have returned the same credentials again.
        if is_due || renewed == Some(Poll::Ready(())) {
            *self = Self::begin(shared);
            shared.wake();
        }
        is_due
    }

    /// Called when the server has refused the new credentials. The connection stays logged in with
    /// the earlier ones, and nothing else uses the new ones.
    pub(super) fn refused(&mut self, shared: &Rc<Shared>, words: &str) {
        event::login_not_renewed(&shared.refusal(words));
        if let Some(login) = &shared.address.login {
            login.set(None);
        }
        self.renewed = Some(renewed(shared, clock::now() + RETRY));
        shared.wake();
    }
}

/// Asks for new credentials from `first` on, until there are some.
fn renewed(shared: &Rc<Shared>, first: Timestamp) -> Pin<Box<dyn Future<Output = ()>>> {
    let shared = Rc::clone(shared);
    Box::pin(async move {
        shared.timers.sleep_until(first).await;
        while let Err(error) = ask(&shared, LIMIT).await {
            event::login_not_renewed(&error);
            shared.timers.sleep_until(clock::now() + RETRY).await;
        }
    })
}

/// Services that issue tokens answer in less than a second, and may need more when they start.
const LIMIT: Duration = Duration::from_secs(10);

/// The limit if the last credentials may still be valid: leases must not end meanwhile.
const LIMIT_WITH_LAST: Duration = Duration::from_secs(1);

/// Often enough for tokens, which are valid for minutes, and no burden for their service.
const RETRY: Duration = Duration::from_secs(5);

/// A source may return a cached token that expires at once.
const MIN_PAUSE: Duration = Duration::from_secs(1);
