//! What a request does with a node's marker.

use tenure_core::MarkerMode;

/// What a request does with a node's marker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MarkerUse {
    /// Check the marker in the given mode.
    Mode(MarkerMode),
    /// Open the node at an operator's request, whatever closed it, and declare the longest TTL
    /// anew.
    Reopen,
}

impl From<MarkerMode> for MarkerUse {
    fn from(mode: MarkerMode) -> Self {
        Self::Mode(mode)
    }
}
