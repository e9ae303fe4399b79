//! Calls the user's source of credentials on a thread of its own.

use std::{
    cell::{Cell, RefCell},
    future::pending,
    rc::Rc,
    sync::Arc,
    thread,
    time::Duration,
};

use tenure_core::Timestamp;
use tokio::sync::{Notify, mpsc, oneshot};

use crate::{
    address::{CredentialSource, Credentials, SourceError},
    clock::{self, Timers},
    error::{NodeError, NodeErrorKind},
    event,
    node::redis::server::Server,
};

/// The thread on which a `CredentialSource` runs. It starts at the first request for credentials.
///
/// The source may block, for example on a hung file system, so it cannot run on the engine's
/// thread, which must go on reporting lost leases. It may also need a tokio runtime that keeps its
/// connections alive. The caller's runtime is not suitable, since a task that blocks it would delay
/// logins until leases are lost.
#[derive(Debug)]
pub(in crate::node::redis) struct CredentialThread {
    timers: Rc<Timers>,
    questions: RefCell<Option<mpsc::UnboundedSender<Question>>>,
    /// The time limit and deadline of the most urgent recent lease renewal. They bound how long a
    /// new connection waits for credentials.
    renewal: Cell<Renewal>,
    renewal_began: Notify,
    /// When the source last answered while there were no credentials.
    first_answer: Cell<Option<Timestamp>>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Renewal {
    limit: Duration,
    deadline: Timestamp,
}

struct Question {
    server: Arc<str>,
    source: Arc<dyn CredentialSource>,
    answer: oneshot::Sender<Result<Credentials, SourceError>>,
}

impl CredentialThread {
    pub(in crate::node::redis) fn new(timers: &Rc<Timers>) -> Self {
        Self {
            timers: Rc::clone(timers),
            questions: RefCell::default(),
            renewal: Cell::default(),
            renewal_began: Notify::new(),
            first_answer: Cell::default(),
        }
    }

    /// Whether credentials arrived less than half of `limit` ago, after a time without any. If so,
    /// a request that times out now after `limit` has spent most of that time waiting for them.
    pub(in crate::node::redis) fn has_used_most_of(&self, limit: Duration) -> bool {
        self.first_answer.get().is_some_and(|at| clock::now().since(at) < limit / 2)
    }

    /// Records that a lease renewal with this time `limit` has begun. If the previous credentials
    /// are still valid, a new connection then waits for fresh ones for only half of that limit.
    pub(in crate::node::redis) fn note_renewal(&self, began: Timestamp, limit: Duration) {
        let recent = self.renewal.get();
        if limit <= recent.limit || began >= recent.deadline {
            self.renewal.set(Renewal { limit, deadline: began + limit });
            self.renewal_began.notify_waiters();
        }
    }

    /// Refreshes the credentials for a new connection, if they may have changed. If the source
    /// fails or is slow, the previous credentials stay in use, unless the server `has_denied` them.
    ///
    /// # Errors
    ///
    /// If the source gives no credentials, and there are no previous ones to use.
    pub(in crate::node::redis) async fn renew(
        &self,
        server: &Server,
        has_denied: bool,
    ) -> Result<(), NodeError> {
        let Some((login, _)) = server.address.changing_login() else { return Ok(()) };
        if has_denied {
            login.set(None);
        }
        let Some(last) = login.current() else { return self.replace(server, LIMIT).await };
        tokio::select! {
            biased;
            result = self.replace(server, LIMIT_WITH_LAST) => {
                if let Err(error) = result {
                    event::login_not_renewed(&error);
                }
            }
            () = self.until_lease_needs(&last) => {}
        }
        Ok(())
    }

    /// Resolves once a new connection should use the `last` credentials, so that a lease renewal
    /// does not time out while it waits for fresh ones. It waits up to half of the renewal's limit,
    /// since the server may have revoked `last`. Never resolves if `last` has expired by then.
    async fn until_lease_needs(&self, last: &Credentials) {
        let began = clock::now();
        let mut provider_timeout = LIMIT_WITH_LAST;
        loop {
            let renewal = self.renewal.get();
            if clock::now() < renewal.deadline {
                provider_timeout =
                    provider_timeout.min(renewal.limit / 2).max(MIN_PROVIDER_TIMEOUT);
            }
            let next_renewal = self.renewal_began.notified();
            if self.timers.timeout_at(began + provider_timeout, next_renewal).await.is_none() {
                break;
            }
        }
        if last.expires.is_some_and(|end| clock::now() >= end) {
            pending::<()>().await;
        }
    }

    /// Asks for new credentials at the time `first`, and again after each `pause`, until that
    /// succeeds.
    pub(super) async fn until_renewed(
        self: Rc<Self>,
        server: Server,
        first: Timestamp,
        pause: Duration,
    ) {
        self.timers.sleep_until(first).await;
        while let Err(error) = self.replace(&server, LIMIT).await {
            event::login_not_renewed(&error);
            self.timers.sleep_until(clock::now() + pause).await;
        }
    }

    /// Asks the source for the credentials of all further logins.
    async fn replace(&self, server: &Server, limit: Duration) -> Result<(), NodeError> {
        let Some((login, source)) = server.address.changing_login() else { return Ok(()) };
        // Ask under the name of the user's address, since all servers of a cluster, or behind the
        // same sentinels, share one login.
        let name = server.address.origin.as_ref().map_or(&server.name, |origin| &origin.name);
        let answer = self.timers.timeout_at(clock::now() + limit, self.ask(name, source)).await;
        match answer.unwrap_or_else(|| Err(format!("no answer within {limit:?}").into())) {
            Ok(credentials) => {
                if login.current().is_none() {
                    self.first_answer.set(Some(clock::now()));
                }
                login.set(Some(credentials));
                Ok(())
            }
            Err(cause) => Err(server.error(NodeErrorKind::NoCredentials).with_source(cause)),
        }
    }

    /// Asks the source on its thread. Fails if the source fails or panics. Dropping the future
    /// cancels the request.
    async fn ask(
        &self,
        server: &Arc<str>,
        source: &Arc<dyn CredentialSource>,
    ) -> Result<Credentials, SourceError> {
        let (answer, answered) = oneshot::channel();
        let question = Question { server: Arc::clone(server), source: Arc::clone(source), answer };
        self.send(question)?;
        // Do not report the panic's message, which may contain a secret.
        answered.await.unwrap_or_else(|_| Err("it panicked".into()))
    }

    fn send(&self, question: Question) -> Result<(), SourceError> {
        let mut thread = self.questions.borrow_mut();
        let unsent = match &*thread {
            Some(questions) => questions.send(question).map_err(|unsent| unsent.0),
            None => Err(question),
        };
        // If the question was not sent, there is no thread yet, or a panic has ended it. Start one.
        let Err(question) = unsent else { return Ok(()) };
        let (questions, asked) = mpsc::unbounded_channel();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let work = crate::subscriber::inherit(move || {
            runtime.block_on(answer_all(asked));
            runtime.shutdown_background();
        });
        thread::Builder::new().name("tenure-login".into()).spawn(work)?;
        // The new thread holds the receiver, and waits for this question.
        _ = questions.send(question);
        *thread = Some(questions);
        Ok(())
    }
}

/// Answers questions until the engine ends. Gives up those that nobody waits for any longer.
async fn answer_all(mut questions: mpsc::UnboundedReceiver<Question>) {
    while let Some(Question { server, source, mut answer }) = questions.recv().await {
        let credentials = tokio::select! {
            biased;
            () = answer.closed() => continue,
            credentials = source.ask(&server) => credentials,
        };
        // Sending fails if the caller has stopped waiting.
        _ = answer.send(credentials);
    }
}

/// The time limit for the source of credentials. Services that issue tokens answer in less than a
/// second, but may need more when they start.
const LIMIT: Duration = Duration::from_secs(10);

/// The source's time limit while the previous credentials may still be valid.
const LIMIT_WITH_LAST: Duration = Duration::from_secs(1);

/// The least time that a source gets, even under the shortest lease. It is enough to read a file or
/// a cached token.
const MIN_PROVIDER_TIMEOUT: Duration = Duration::from_millis(50);
