//! The process-wide registry of clients.

use std::sync::{Arc, LazyLock};

use tenure_bridge::Host;

/// Tracks all clients for the shutdown at exit. There is one per process, since all of Python's
/// threads end together.
pub(crate) static HOST: LazyLock<Arc<Host>> = LazyLock::new(Arc::default);
