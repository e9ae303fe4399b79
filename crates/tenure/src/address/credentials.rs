//! Credentials, and where new ones come from.

use std::{
    error::Error,
    fmt,
    pin::Pin,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use tenure_core::Timestamp;

use super::Secret;
use crate::clock;

/// A user name and a password, as a source of credentials returns them. See
/// [`ClientBuilder::credentials`](crate::options::ClientBuilder::credentials).
///
/// `Debug` shows neither.
///
/// ```
/// use std::time::Duration;
/// use tenure::options::Credentials;
///
/// let login = Credentials::new("app", "secret").expires_in(Duration::from_secs(900));
/// assert!(!format!("{login:?}").contains("secret"));
/// ```
#[derive(Clone, PartialEq, Eq)]
pub struct Credentials {
    pub(crate) user: Option<Secret>,
    pub(crate) password: Secret,
    pub(crate) expires: Option<Timestamp>,
}

impl Credentials {
    /// Creates credentials without an expiry. With an empty user name, only the password is sent,
    /// for the server's default user.
    #[must_use]
    pub fn new(user: impl Into<String>, password: impl Into<String>) -> Self {
        let user = user.into();
        let user = (!user.is_empty()).then(|| Secret::new(user));
        Self { user, password: Secret::new(password.into()), expires: None }
    }

    /// Sets how long the credentials are valid from now on. Open connections log in again with new
    /// ones when four fifths of that time have passed.
    #[must_use]
    pub fn expires_in(self, span: Duration) -> Self {
        Self { expires: Some(clock::now() + span), ..self }
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials").finish_non_exhaustive()
    }
}

/// The error of a source of credentials.
pub(crate) type SourceError = Box<dyn Error + Send + Sync>;

/// Returns the credentials of the next login to the named server.
pub(crate) trait CredentialSource: Send + Sync {
    fn ask<'a>(&'a self, server: &'a str) -> PendingCredentials<'a>;
}

/// The future that a source of credentials returns. It is not `Send`, so it stays on the thread
/// that asks.
type PendingCredentials<'a> = Pin<Box<dyn Future<Output = Result<Credentials, SourceError>> + 'a>>;

impl<F> CredentialSource for F
where
    F: AsyncFn(&str) -> Result<Credentials, SourceError> + Send + Sync,
{
    fn ask<'a>(&'a self, server: &'a str) -> PendingCredentials<'a> {
        Box::pin(self(server))
    }
}

/// How to log in to a server.
pub(crate) struct Login {
    /// The credentials of the next login. It is `None` until `source` has supplied some, and again
    /// after the server has refused them.
    current: Mutex<Option<Arc<Credentials>>>,
    /// Where new credentials come from; `None` if they never change.
    source: Option<Arc<dyn CredentialSource>>,
}

impl Login {
    pub(super) fn new(
        current: Option<Credentials>,
        source: Option<Arc<dyn CredentialSource>>,
    ) -> Self {
        Self { current: Mutex::new(current.map(Arc::new)), source }
    }

    pub(crate) fn source(&self) -> Option<&Arc<dyn CredentialSource>> {
        self.source.as_ref()
    }

    /// The credentials of the next login.
    pub(crate) fn current(&self) -> Option<Arc<Credentials>> {
        self.current.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Sets the credentials of the next login. If they equal the current ones, the current `Arc` is
    /// kept, so that connections need not log in again.
    pub(crate) fn set(&self, new: Option<Credentials>) {
        let mut current = self.current.lock().unwrap_or_else(PoisonError::into_inner);
        if current.as_deref() != new.as_ref() {
            *current = new.map(Arc::new);
        }
    }
}
