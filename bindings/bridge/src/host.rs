//! A group of clients that shut down together: those of a Python process, or of one thread of
//! Node.js.

use std::{
    collections::VecDeque,
    mem,
    sync::{Arc, Mutex, Weak},
    thread,
};

use crate::{
    engine::Engine,
    held::Held,
    process::{PerProcess, locked},
};

/// Tracks the engines to shut down when the Python process or the Node.js thread ends. In a forked
/// child it starts empty.
#[derive(Debug, Default)]
pub struct Host {
    engines: PerProcess<Mutex<Vec<Weak<Engine>>>>,
    /// The holds that stay held although the user's program has dropped their guards.
    kept: PerProcess<Mutex<VecDeque<Held>>>,
}

impl Host {
    pub(crate) fn add(&self, engine: &Arc<Engine>) {
        let mut engines = locked(self.engines.get());
        engines.retain(|engine| engine.strong_count() > 0);
        engines.push(Arc::downgrade(engine));
    }

    /// Takes over the guard of `held`, so that its leases stay held after `held` is dropped.
    pub fn keep(&self, held: &Held) {
        let Some(held) = held.take_over() else { return };
        let mut kept = locked(self.kept.get());
        // Check the two holds at the front: drop those that have ended, and move the others to the
        // back. So ended holds do not pile up.
        for _ in 0..2 {
            let earlier = kept.pop_front().filter(|held| held.valid_for().is_some());
            kept.extend(earlier);
        }
        kept.push_back(held);
    }

    /// Shuts down all clients of these hosts: each ends its waits, and then releases its leases.
    /// Call it only when the hosts' programs can run no more code.
    pub fn shut_down<'a>(hosts: impl IntoIterator<Item = &'a Self>) {
        let engines = hosts.into_iter().flat_map(Self::take_engines);
        let engines: Vec<_> = engines.filter_map(|engine| engine.upgrade()).collect();
        // Shut the engines down in parallel, since in an outage each shutdown waits for its whole
        // time limit.
        thread::scope(|scope| {
            for engine in engines.iter().skip(1) {
                let builder = thread::Builder::new().name("tenure-end".into());
                if builder.spawn_scoped(scope, || engine.shut_down()).is_err() {
                    engine.shut_down();
                }
            }
            if let Some(first) = engines.first() {
                first.shut_down();
            }
        });
    }

    fn take_engines(&self) -> Vec<Weak<Engine>> {
        mem::take(&mut locked(self.engines.get()))
    }
}
