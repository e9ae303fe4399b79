//! Work that a thread of the host language does for engines: taking their log events, or fetching
//! credentials.

use std::{
    any::Any,
    error::Error,
    mem, process,
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicBool, Ordering},
    },
};

use tenure::options::Credentials;
use tokio::sync::oneshot;

use crate::{
    bell::Bell,
    process::{PerProcess, locked},
};

/// The host's source of credentials. It is opaque here: only the host downcasts it.
pub type Provider = Arc<dyn Any + Send + Sync>;

type Answer = Result<Credentials, String>;

static SERVICES: PerProcess<Mutex<Vec<Weak<Service>>>> = PerProcess::new();

/// Whether some service may have no thread assigned. While it is false, `unattended` skips the scan
/// of `SERVICES`.
static MAY_LACK_THREAD: AtomicBool = AtomicBool::new(false);

/// Work that a thread of the host does for engines: taking log events, or fetching credentials.
/// Only open engines own a service, so its thread ends with the last of them.
#[derive(Debug)]
pub struct Service {
    /// The source of credentials; `None` for the service that takes log events.
    pub provider: Option<Provider>,
    questions: Mutex<Vec<oneshot::Sender<Answer>>>,
    /// The bell that wakes the service's thread; `None` while no thread is assigned.
    bell: Mutex<Option<Arc<Bell>>>,
    /// Whether work has ever been announced. Until then, `assign` does not wake the new thread. A
    /// woken thread waits for Python's GIL, and if the process forks at that moment without running
    /// Python's fork hooks, the child hangs.
    has_had_work: AtomicBool,
    process: u32,
}

impl Service {
    pub(crate) fn new(provider: Option<Provider>) -> Arc<Self> {
        let service = Arc::new(Self {
            provider,
            questions: Mutex::default(),
            bell: Mutex::default(),
            has_had_work: AtomicBool::new(false),
            process: process::id(),
        });
        let mut services = locked(SERVICES.get());
        services.retain(|service| service.strong_count() > 0);
        services.push(Arc::downgrade(&service));
        MAY_LACK_THREAD.store(true, Ordering::Relaxed);
        service
    }

    /// The services of this process for which the host must start a thread.
    pub fn unattended() -> Vec<Arc<Self>> {
        if !MAY_LACK_THREAD.load(Ordering::Relaxed) {
            return Vec::new();
        }
        let services = locked(SERVICES.get());
        let open = services.iter().filter_map(Weak::upgrade);
        let found: Vec<_> = open.filter(|service| locked(&service.bell).is_none()).collect();
        MAY_LACK_THREAD.store(!found.is_empty(), Ordering::Relaxed);
        found
    }

    /// Assigns the service to the thread that waits on `bell`, or to no thread. The previous thread
    /// wakes and ends.
    pub fn assign(&self, bell: Option<Arc<Bell>>) {
        self.ring();
        *locked(&self.bell) = bell;
        if self.has_had_work.load(Ordering::SeqCst) {
            self.ring();
        }
        MAY_LACK_THREAD.store(true, Ordering::Relaxed);
    }

    pub fn is_assigned_to(&self, bell: &Arc<Bell>) -> bool {
        locked(&self.bell).as_ref().is_some_and(|own| Arc::ptr_eq(own, bell))
    }

    pub fn is_inherited(&self) -> bool {
        self.process != process::id()
    }

    /// Wakes the thread, or the next one that is assigned.
    pub(crate) fn announce_work(&self) {
        self.has_had_work.store(true, Ordering::SeqCst);
        self.ring();
    }

    fn ring(&self) {
        if let Some(bell) = &*locked(&self.bell) {
            bell.ring(None);
        }
    }

    /// Asks the host for credentials, and waits for its answer. The engine sets the time limit, and
    /// keeps running during the wait.
    pub(crate) async fn ask(this: Weak<Self>) -> Result<Credentials, Box<dyn Error + Send + Sync>> {
        let (question, answer) = oneshot::channel();
        this.upgrade().ok_or(CLOSED)?.add(question);
        Ok(answer.await.map_err(|_| CLOSED)??)
    }

    fn add(&self, question: oneshot::Sender<Answer>) {
        let mut questions = locked(&self.questions);
        questions.retain(|earlier| !earlier.is_closed());
        questions.push(question);
        self.announce_work();
    }

    pub fn is_asked(&self) -> bool {
        !locked(&self.questions).is_empty()
    }

    pub fn answer(&self, answer: &Answer) {
        let questions = mem::take(&mut *locked(&self.questions));
        for question in questions {
            // The engine may have given up.
            _ = question.send(answer.clone());
        }
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        if self.is_inherited() {
            // In a forked child, dropping the senders or the bell would wake or close what belongs
            // to the parent.
            mem::forget(mem::take(&mut self.questions));
            mem::forget(mem::take(&mut self.bell));
        }
        self.ring();
    }
}

const CLOSED: &str = "the client is closed";
