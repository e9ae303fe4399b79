//! The name by which people tell one dashboard from another.

use std::sync::{Arc, OnceLock};

use tenure::Client;

/// A handle to the name: that of `--name`, or else the addresses of the servers.
#[derive(Clone, Debug)]
pub(super) struct Deployment(Arc<OnceLock<String>>);

impl Deployment {
    pub(super) fn new(name: Option<String>) -> Self {
        Self(Arc::new(name.map(OnceLock::from).unwrap_or_default()))
    }

    /// Returns the name. Without `--name`, it is `None` until [`Deployment::learn_name`] has ended.
    pub(super) fn name(&self) -> Option<&str> {
        self.0.get().map(String::as_str)
    }

    /// Sets the name to the servers' addresses, unless there is a name already. They come from the
    /// library's node reports, which omit users and passwords, and include servers that do not
    /// answer.
    pub(super) async fn learn_name(&self, client: &Client) {
        if self.name().is_some() {
            return;
        }
        if let Ok(reports) = client.nodes().await {
            let addresses: Vec<_> = reports.into_iter().map(|report| report.node).collect();
            self.0.get_or_init(|| addresses.join(", "));
        }
    }
}
