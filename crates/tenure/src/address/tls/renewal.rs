//! Reloads the TLS files on a separate thread. A file system may hang, and the engine's thread must
//! stay free to renew leases and to report losses.

use std::{
    sync::{Arc, Mutex},
    thread,
};

use tokio::sync::oneshot;

use super::{Tls, Trust, lock};

/// The state of reloading one server's TLS files.
#[derive(Default)]
pub(super) struct Renewal(Mutex<State>);

#[derive(Default)]
struct State {
    /// Whether a thread is reading the files. While it hangs, no other one is started.
    is_reading: bool,
    /// Whether the next reload includes the host's authorities. It is set after a certificate was
    /// not trusted, since the host may have a new authority.
    includes_host: bool,
    /// Why the last reload failed, if it did.
    trouble: Option<String>,
}

impl Tls {
    /// Starts a thread that reloads the files, and returns a receiver that completes when the
    /// reload ends. Returns `None` if there is nothing to reload, or if an earlier reload is still
    /// running.
    pub(crate) fn renew(self: &Arc<Self>) -> Option<oneshot::Receiver<()>> {
        let mut state = lock(&self.renewal.0);
        if state.is_reading || !(state.includes_host || self.has_changing_files()) {
            return None;
        }
        let includes_host = std::mem::take(&mut state.includes_host);
        let (end, ended) = oneshot::channel();
        let tls = Arc::clone(self);
        let thread = thread::Builder::new().name("tenure-tls".into()).spawn(move || {
            let trouble = tls.read_again(includes_host).err();
            let mut state = lock(&tls.renewal.0);
            state.is_reading = false;
            state.trouble = trouble;
            drop(state);
            // The connection may have stopped waiting for the reload.
            _ = end.send(());
        });
        state.is_reading = thread.is_ok();
        if let Err(error) = thread {
            state.trouble = Some(format!("no thread can read the files of TLS: {error}"));
        }
        Some(ended)
    }

    /// Makes the next reload include the host's authorities, if the address relies on them. Called
    /// when the server's certificate was not trusted.
    pub(crate) fn doubt_authorities(&self) {
        lock(&self.renewal.0).includes_host = self.trust() == Trust::Host;
    }

    /// Records that the reload has timed out. Called when a connection stops waiting for the
    /// reload.
    pub(crate) fn give_up_renewal(&self) {
        let mut state = lock(&self.renewal.0);
        if state.is_reading {
            state.trouble = Some("the files of TLS were not read in time".into());
        }
    }

    /// Returns why the last reload failed or timed out, if it did. The configuration may then be
    /// older than the files.
    pub(crate) fn renewal_trouble(&self) -> Option<String> {
        lock(&self.renewal.0).trouble.clone()
    }
}
