//! Tells a node that its client holds a lease or acquires one.

use std::rc::Rc;

/// While a clone of a node's `InUse` exists, the node looks out for failovers. It cannot tell that
/// from its requests, since a holder with a long TTL sends none for minutes.
#[derive(Clone, Debug, Default)]
pub(crate) struct InUse(Rc<()>);

impl InUse {
    pub(super) fn has_clones(&self) -> bool {
        Rc::strong_count(&self.0) > 1
    }
}
