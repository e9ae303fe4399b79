//! The engine of one client in one process, and its end.

use std::{
    mem, process,
    sync::{Arc, Mutex, Weak},
    thread,
};

use tenure::{error::ConfigError, options::ClientBuilder};

use super::process::{PerProcess, locked};

/// The engines that the exit must shut down.
static ENGINES: PerProcess<Mutex<Vec<Weak<Engine>>>> = PerProcess::new();

/// A running client of the library. Whatever has one of its handles also has a share of this, and
/// drops that last.
#[derive(Debug)]
pub(super) struct Engine {
    client: tenure::Client,
    process: u32,
    /// Declared after the client, so that it is dropped later.
    _last: LastHandle,
}

/// Dropping the library's last handle waits up to 300 ms for releases to be written, and the host
/// must not stand still meanwhile. So another thread drops this one.
#[derive(Debug)]
struct LastHandle(Option<tenure::Client>);

impl Engine {
    pub(super) fn start(builder: &ClientBuilder, prefix: &[u8]) -> Result<Arc<Self>, ConfigError> {
        let client = builder.clone().connect()?.with_prefix(prefix);
        let _last = LastHandle(Some(client.clone()));
        let engine = Arc::new(Self { client, process: process::id(), _last });
        let mut engines = locked(ENGINES.get());
        engines.retain(|engine| engine.strong_count() > 0);
        engines.push(Arc::downgrade(&engine));
        Ok(engine)
    }

    pub(super) const fn client(&self) -> &tenure::Client {
        &self.client
    }

    /// Whether a parent process has started it.
    pub(super) fn is_inherited(&self) -> bool {
        // The first test needs no system call.
        !self.client.is_running() && self.process != process::id()
    }
}

impl Drop for LastHandle {
    fn drop(&mut self) {
        if let Some(client) = self.0.take_if(|client| client.is_running()) {
            // Without a thread, the handle is dropped here.
            _ = thread::Builder::new().name("tenure-end".into()).spawn(move || drop(client));
        }
    }
}

/// Ends the waits of each client, and then releases its leases. No code of the host may run any
/// longer.
pub(crate) fn shut_down_all() {
    let engines = mem::take(&mut *locked(ENGINES.get()));
    for engine in engines.iter().filter_map(Weak::upgrade) {
        // Keys whose release is not answered end with their TTL.
        _ = tenure::blocking::Client::from(engine.client.clone()).shutdown();
    }
}
