//! Which locks there are, who holds them and who waits.
//!
//! [`Client::list`](crate::Client::list) takes [`ListOptions`], and returns a [`Listing`]: a stream
//! with a [`ListedLock`] for each lock.

mod entry;
mod options;
mod pass;
mod progress;
mod request;

use std::{
    fmt,
    future::poll_fn,
    pin::{Pin, pin},
    task::{Context, Poll, ready},
    vec,
};

use tenure_core::Ttl;
use tokio::sync::mpsc;

use self::request::{Found, ListMessage, ListRequest};
pub use self::{
    entry::{ListedLock, LockKind},
    options::ListOptions,
    progress::ListProgress,
};
use crate::{
    engine::{Command, Engine},
    error::ListError,
    node::EngineTask,
};

/// The locks that [`Client::list`](crate::Client::list) finds, in no particular order.
///
/// Call [`Listing::next`], or use it as a [`Stream`](futures_core::Stream). The search begins with
/// the first call, stays only a few hundred locks ahead of the caller, and ends when this is
/// dropped.
///
/// ```
/// # smol::block_on(async {
/// # let client = tenure::Client::connect("memory://")?;
/// let mut locks = client.list(tenure::list::ListOptions::new());
/// while let Some(lock) = locks.next().await {
///     println!("{}", lock?.key);
/// }
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// # }).unwrap();
/// ```
#[must_use = "a listing does nothing until it is read"]
pub struct Listing {
    engine: Engine,
    progress: ListProgress,
    stage: ListStage,
    /// The locks of the last message that the caller has not yet taken.
    received: vec::IntoIter<Found>,
}

enum ListStage {
    New(Result<ListRequest, ListError>),
    Running(mpsc::Receiver<ListMessage>),
    Over,
}

impl Listing {
    pub(crate) fn new(engine: Engine, prefix: &[u8], max_ttl: Ttl, options: ListOptions) -> Self {
        Self {
            engine,
            progress: ListProgress::new(),
            stage: ListStage::New(options.into_request(prefix, max_ttl)),
            received: vec::IntoIter::default(),
        }
    }

    /// Returns the next lock, or `None` at the end. The list is complete if no error came before.
    ///
    /// # Errors
    ///
    /// A [`ListError`] is the last item. It comes after the locks of all servers that answer.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future loses no lock.
    pub async fn next(&mut self) -> Option<Result<ListedLock, ListError>> {
        poll_fn(|cx| self.poll_lock(cx)).await
    }

    /// A handle that shows how far the search has come, for example to another thread.
    #[must_use]
    pub fn progress(&self) -> ListProgress {
        self.progress.clone()
    }

    fn poll_lock(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<ListedLock, ListError>>> {
        loop {
            if let Some(found) = self.received.next() {
                return Poll::Ready(Some(Ok(ListedLock::new(found))));
            }
            let ListStage::Running(messages) = &mut self.stage else {
                match std::mem::replace(&mut self.stage, ListStage::Over) {
                    ListStage::New(Ok(request)) => self.begin(request),
                    ListStage::New(Err(error)) => return Poll::Ready(Some(Err(error))),
                    ListStage::Running(_) | ListStage::Over => return Poll::Ready(None),
                }
                continue;
            };
            // Opt out of tokio's cooperative scheduling budget, as `Engine::ask` does. Once a tokio
            // task has spent its budget, an executor that blocks inside that task would wait
            // forever.
            let message = tokio::task::unconstrained(poll_fn(|cx| messages.poll_recv(cx)));
            let message = ready!(pin!(message).poll(cx));
            let error = match message {
                Some(ListMessage::Locks(locks)) => {
                    self.received = locks.into_iter();
                    continue;
                }
                Some(ListMessage::End(errors)) => {
                    errors.map(|errors| ListError::Incomplete { errors })
                }
                None => Some(ListError::EngineStopped),
            };
            self.stage = ListStage::Over;
            return Poll::Ready(error.map(Err));
        }
    }

    fn begin(&mut self, request: ListRequest) {
        let (sender, messages) = mpsc::channel(MESSAGES_AHEAD);
        let progress = self.progress();
        let protocol = self.engine.protocol();
        let work =
            EngineTask::new(move |access| pass::list(access, protocol, request, progress, sender));
        self.engine.send(Command::Task(work));
        self.stage = ListStage::Running(messages);
    }
}

impl futures_core::Stream for Listing {
    type Item = Result<ListedLock, ListError>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.get_mut().poll_lock(cx)
    }
}

impl fmt::Debug for Listing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown = f.debug_struct("Listing");
        self.engine.describe(&mut shown);
        shown.field("keys_scanned", &self.progress.keys_scanned()).finish()
    }
}

/// How many batches of locks may wait for the caller.
const MESSAGES_AHEAD: usize = 4;
