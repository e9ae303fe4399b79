//! Tells a node that its client holds a lease or acquires one.

use std::{cell::Cell, rc::Rc};

/// A guard that keeps its node connected, and watching for failovers. The node cannot infer
/// activity from requests, since a holder with a long TTL sends none for minutes.
#[derive(Debug, Default)]
pub(crate) struct InUse(Option<InUseCount>);

/// Counts the live [`InUse`] guards of one node.
#[derive(Clone, Debug, Default)]
pub(super) struct InUseCount(Rc<Cell<usize>>);

impl InUseCount {
    pub(super) fn begin(&self) -> InUse {
        self.0.set(self.0.get() + 1);
        InUse(Some(self.clone()))
    }

    pub(super) fn is_in_use(&self) -> bool {
        self.0.get() > 0
    }
}

impl Clone for InUse {
    fn clone(&self) -> Self {
        self.0.as_ref().map(InUseCount::begin).unwrap_or_default()
    }
}

impl Drop for InUse {
    fn drop(&mut self) {
        if let Some(InUseCount(count)) = &self.0 {
            count.set(count.get() - 1);
        }
    }
}
