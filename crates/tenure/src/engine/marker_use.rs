//! What a request does with a node's marker.

use tenure_core::MarkerMode;

/// What a request does with a node's marker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MarkerUse {
    /// Check the marker in the given mode.
    Mode(MarkerMode),
    /// Make the node eligible at an operator's request, whatever closed it, and set the marker's
    /// longest TTL anew.
    Reopen,
}

impl From<MarkerMode> for MarkerUse {
    fn from(mode: MarkerMode) -> Self {
        Self::Mode(mode)
    }
}
