//! What a request does with a node's marker.

use tenure_core::MarkerMode;

/// What a request does with a node's marker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MarkerUse {
    /// It checks the marker in this mode.
    Mode(MarkerMode),
    /// It opens the node for an operator whatever closed it, and declares the longest TTL anew.
    Reopen,
}

impl From<MarkerMode> for MarkerUse {
    fn from(mode: MarkerMode) -> Self {
        Self::Mode(mode)
    }
}
