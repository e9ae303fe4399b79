//! Looking at the servers as a whole, beside the protocol of the locks: for listings and `doctor`.

use std::{fmt, pin::Pin, rc::Rc};

use super::{Backend, Node};
use crate::clock::Timers;

/// A node, and what is behind it.
#[derive(Clone, Debug)]
pub(crate) struct OpenedNode {
    pub(crate) node: Rc<dyn Node>,
    pub(crate) backend: Rc<dyn Backend>,
}

impl OpenedNode {
    pub(super) fn of(node: Rc<impl Node + Backend + 'static>) -> Self {
        Self { node: Rc::clone(&node) as _, backend: node }
    }
}

/// What a listing or `doctor` may use on the engine's thread, where the nodes live.
#[derive(Debug)]
pub(crate) struct Survey {
    /// In the order of their addresses.
    pub(crate) nodes: Vec<OpenedNode>,
    pub(crate) timers: Rc<Timers>,
}

type Running = Pin<Box<dyn Future<Output = ()>>>;

/// Work on its way to the engine's thread.
pub(crate) struct SurveyWork(Box<dyn FnOnce(Survey) -> Running + Send>);

impl SurveyWork {
    pub(crate) fn new<F: Future<Output = ()> + 'static>(
        work: impl FnOnce(Survey) -> F + Send + 'static,
    ) -> Self {
        Self(Box::new(|survey| Box::pin(work(survey))))
    }

    pub(crate) fn begin(self, survey: Survey) -> Running {
        self.0(survey)
    }
}

impl fmt::Debug for SurveyWork {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SurveyWork")
    }
}
