//! Starts and shuts down the engine of one client in one process.

use std::{
    mem, process,
    sync::{Arc, Mutex, Weak},
    thread,
};

use tenure::{error::ConfigError, options::ClientBuilder};

use crate::{
    metrics,
    process::locked,
    service::{Provider, Service},
};

/// A running client of the library. A value that has a handle of this client must also keep an
/// `Arc<Engine>`, and drop that `Arc` after the handle. So `last` is always the final handle.
#[derive(Debug)]
pub(crate) struct Engine {
    client: tenure::Client,
    process: u32,
    /// The handle that is dropped last, since this field is declared after `client`.
    last: LastHandle,
}

/// A handle of the client that is dropped on a background thread. Dropping the library's last
/// handle waits up to 300 ms for releases to be written, and the host must not be blocked
/// meanwhile.
#[derive(Debug)]
struct LastHandle {
    client: Option<tenure::Client>,
    /// The engine's services for logging and credentials. They outlive the client, which may still
    /// log events while it shuts down.
    services: Mutex<Vec<Arc<Service>>>,
}

impl Engine {
    pub(crate) fn start(
        builder: &ClientBuilder,
        prefix: &[u8],
        log: Arc<Service>,
        provider: Option<&Provider>,
    ) -> Result<Arc<Self>, ConfigError> {
        metrics::prepare();
        let mut builder = builder.clone();
        let mut services = vec![log];
        if let Some(provider) = provider {
            let service = Service::new(Some(Arc::clone(provider)));
            let asked = Arc::downgrade(&service);
            builder = builder.credentials(async move |_| Service::ask(Weak::clone(&asked)).await);
            services.push(service);
        }
        let client = builder.connect()?.with_prefix(prefix);
        let last = LastHandle { client: Some(client.clone()), services: services.into() };
        Ok(Arc::new(Self { client, process: process::id(), last }))
    }

    pub(crate) const fn client(&self) -> &tenure::Client {
        &self.client
    }

    pub(crate) fn services(&self) -> Vec<Arc<Service>> {
        locked(&self.last.services).clone()
    }

    /// Drops the services of a closed client, so that the host's threads for them can end although
    /// old guards may still refer to this engine. They stay if work is still running, since its
    /// release may need credentials.
    pub(crate) fn end_services(&self) {
        if !self.client.can_release() {
            locked(&self.last.services).clear();
        }
    }

    pub(crate) fn shut_down(&self) {
        // Ignore a failure: a key whose release got no answer expires with its TTL.
        _ = tenure::blocking::Client::from(self.client.clone()).shutdown_at_exit();
    }

    /// Whether this process is a forked child, and a parent process started the engine.
    pub(crate) fn is_inherited(&self) -> bool {
        // Check `is_running` first, since that needs no system call.
        !self.client.is_running() && self.process != process::id()
    }
}

impl Drop for LastHandle {
    fn drop(&mut self) {
        if let Some(client) = self.client.take_if(|client| client.can_release()) {
            let both = (client, mem::take(&mut self.services));
            // If no thread can be spawned, the handle is dropped on this one.
            _ = thread::Builder::new().name("tenure-end".into()).spawn(move || drop(both));
        }
    }
}
