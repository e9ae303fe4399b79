//! The module `tenure._native`. It only starts, polls and cancels calls.
//!
//! The public API is written in Python, which also does all the waiting, on a socket. So no Rust
//! frame is on the stack when a signal handler runs, gevent switches greenlets, or the interpreter
//! ends. `tenure/_native.pyi` describes this module, and the crate `tenure-bridge` has all that
//! does not depend on Python.

mod block;
mod call;
mod convert;
mod guarded;
mod held;
mod host;
mod lock;
mod nesting;
mod results;
mod service;
mod settings;
mod terms;
mod watched;

use std::sync::{Arc, LazyLock};

use pyo3::prelude::*;
use tenure_bridge::{Host, Log, metrics};

use crate::{host::HOST, results::Plain};

// The GIL keeps a thread from forking while another one has locked a mutex of this module.
#[pymodule(gil_used = true)]
fn _native(module: &Bound<'_, PyModule>) -> PyResult<()> {
    module.add_class::<block::AsyncBlock>()?;
    module.add_class::<block::Block>()?;
    module.add_class::<block::Exit>()?;
    module.add_class::<block::Scope>()?;
    module.add_class::<call::Bell>()?;
    module.add_class::<call::Call>()?;
    module.add_class::<call::Stopwatch>()?;
    module.add_class::<guarded::RedisCall>()?;
    module.add_class::<guarded::SqlFence>()?;
    module.add_class::<held::Held>()?;
    module.add_class::<lock::Client>()?;
    module.add_class::<lock::Lock>()?;
    module.add_class::<lock::LockSet>()?;
    module.add_class::<lock::Observer>()?;
    module.add_class::<lock::ScheduledRuns>()?;
    module.add_class::<service::Service>()?;
    module.add_class::<settings::Period>()?;
    module.add_function(wrap_pyfunction!(announce_metrics, module)?)?;
    module.add_function(wrap_pyfunction!(convert::share_error, module)?)?;
    module.add_function(wrap_pyfunction!(set_log_level, module)?)?;
    module.add_function(wrap_pyfunction!(set_metrics_enabled, module)?)?;
    module.add_function(wrap_pyfunction!(service::unattended_services, module)?)?;
    module.add_function(wrap_pyfunction!(settings::absolute, module)?)?;
    module.add_function(wrap_pyfunction!(take_log, module)?)?;
    module.add_function(wrap_pyfunction!(take_metrics, module)?)?;
    module.add("FENCE_TABLE", tenure::fence::FENCE_TABLE)?;
    module.add("VERSION", env!("CARGO_PKG_VERSION"))?;
    // Create the host and the global log now, so that no fork can interrupt their creation.
    LazyLock::force(&HOST);
    Log::global();
    metrics::start();
    #[expect(unsafe_code, reason = "PyO3 has no safe way to run code after the interpreter")]
    // SAFETY: `at_exit` calls no Python API. If Python's table of exit functions is full, keys that
    // are held at the exit expire with their TTL.
    unsafe {
        pyo3::ffi::Py_AtExit(Some(at_exit));
    }
    Ok(())
}

/// Shuts down all clients after the interpreter has ended. Python's `atexit` would be too early,
/// since daemon threads still work under their locks then.
extern "C" fn at_exit() {
    Host::shut_down([&**HOST]);
}

#[pyfunction]
fn set_log_level(lowest: i64) {
    Log::global().set_level(u8::try_from(lowest.max(0)).unwrap_or(u8::MAX));
}

#[pyfunction]
fn take_log() -> Vec<(u8, String, Plain)> {
    let entries = Log::global().take().into_iter();
    entries.map(|(level, text, fields)| (level, text, Plain(fields))).collect()
}

#[pyfunction]
fn set_metrics_enabled(is_enabled: bool) {
    metrics::set_enabled(is_enabled);
}

#[pyfunction]
fn announce_metrics(bell: &call::Bell) {
    metrics::announce_to(Arc::clone(&bell.0));
}

#[pyfunction]
fn take_metrics() -> Vec<metrics::Entry> {
    metrics::take()
}
