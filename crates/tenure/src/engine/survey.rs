//! Work that looks at the servers as a whole, beside the protocol of the locks.

use std::{fmt, pin::Pin, rc::Rc};

use crate::{clock::Timers, node::Node};

/// What such work may use on the engine's thread.
#[derive(Debug)]
pub(crate) struct Survey {
    /// In the order of their addresses.
    pub(crate) nodes: Vec<Rc<dyn Node>>,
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

    pub(super) fn begin(self, survey: Survey) -> Running {
        self.0(survey)
    }
}

impl fmt::Debug for SurveyWork {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SurveyWork")
    }
}
