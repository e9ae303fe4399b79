//! Ties a hold to a `with` statement, so that the lock is released even if a signal handler raises
//! an exception.
//!
//! Python may raise a signal handler's exception before the first line of any Python function, so
//! `__enter__` is native. `__exit__` cannot be native, since it must wait for the release, and all
//! waiting is done in Python. So an exception can skip it.
//!
//! But a `with` statement looks up `__exit__` before it calls `__enter__`, and drops the bound
//! method at its end, whether or not that method has run. So the bound `__exit__` carries a
//! [`Scope`], which releases the lock when it is dropped, if the lock is still held.

use pyo3::{
    intern,
    prelude::*,
    types::{PyDict, PyTuple},
};
use tenure_bridge::locked;

use crate::{convert::Raised, held::Held};

/// The base class of the blocking guards.
#[pyclass(frozen, subclass, module = "tenure._native")]
pub(crate) struct Block;

#[pymethods]
impl Block {
    #[new]
    #[pyo3(signature = (*_arguments))]
    const fn new(_arguments: &Bound<'_, PyTuple>) -> Self {
        Self
    }

    /// Begins a `with` block that needs the lock. Losing the lease does not interrupt the block.
    fn __enter__(slf: Bound<'_, Self>) -> PyResult<Bound<'_, Self>> {
        let held = held_of(slf.as_any())?;
        let Held { hold, blocks, .. } = held.get();
        // Mark the work before the check, or a close could release the lock between the two.
        hold.begin_blocking_work();
        hold.ensure_held().inspect_err(|_| hold.abandon()).map_err(Raised::from)?;
        locked(blocks).enter();
        Ok(slf)
    }
}

/// The base class of asyncio's guards. Here the guard itself carries the [`Scope`] that releases
/// the lock when dropped. The bound `__aexit__` cannot, since `async with` drops it before its
/// coroutine has run.
#[pyclass(frozen, subclass, module = "tenure._native")]
pub(crate) struct AsyncBlock;

#[pymethods]
impl AsyncBlock {
    #[new]
    #[pyo3(signature = (*_arguments))]
    const fn new(_arguments: &Bound<'_, PyTuple>) -> Self {
        Self
    }

    /// Begins an `async with` block that needs the lock. Losing the lease cancels the block.
    fn __aenter__<'py>(slf: &Bound<'py, Self>) -> PyResult<Bound<'py, PyAny>> {
        let scope = intern!(slf.py(), "_scope");
        if slf.getattr(scope)?.is_none() {
            slf.setattr(scope, Scope::new(held_of(slf.as_any())?))?;
        }
        // `_begin` is async, so this call only creates its coroutine, and runs no Python code.
        slf.call_method0(intern!(slf.py(), "_begin"))
    }
}

/// A descriptor that decorates `__exit__`. Each lookup returns a bound method that carries a
/// `Scope`, and that passes the ID of its `with` block as the keyword `block`.
#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct Exit {
    function: Py<PyAny>,
    partial: Py<PyAny>,
}

#[pymethods]
impl Exit {
    #[new]
    fn new(function: Bound<'_, PyAny>) -> PyResult<Self> {
        let partial = function.py().import("functools")?.getattr("partial")?.unbind();
        Ok(Self { function: function.unbind(), partial })
    }

    fn __get__(&self, guard: &Bound<'_, PyAny>, _owner: &Bound<'_, PyAny>) -> PyResult<Py<PyAny>> {
        let py = guard.py();
        if guard.is_none() {
            return Ok(self.function.clone_ref(py));
        }
        let held = held_of(guard)?;
        let block = Some(locked(&held.get().blocks).look_up());
        let keywords = PyDict::new(py);
        keywords.set_item(intern!(py, "block"), block)?;
        let bound = self.partial.call(py, (&self.function, guard), Some(&keywords))?;
        // The scope is an attribute and not an argument, since a traceback would keep an argument
        // alive.
        bound.setattr(py, intern!(py, "scope"), Scope { held, block })?;
        Ok(bound)
    }
}

/// Releases a hold in the background when it is dropped.
#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct Scope {
    held: Py<Held>,
    /// The ID of a `with` block. If set, the hold is released only if that block was entered, and
    /// is the last to end.
    block: Option<u64>,
}

#[pymethods]
impl Scope {
    /// Ties a hold to a block that has begun, so the hold counts as running work.
    #[new]
    fn new(held: Py<Held>) -> Self {
        held.get().hold.begin_work();
        Self { held, block: None }
    }
}

impl Drop for Scope {
    fn drop(&mut self) {
        let Held { hold, blocks, .. } = self.held.get();
        if self.block.is_none_or(|block| locked(blocks).forget(block)) {
            hold.abandon();
        }
    }
}

fn held_of(guard: &Bound<'_, PyAny>) -> PyResult<Py<Held>> {
    Ok(guard.getattr(intern!(guard.py(), "_held"))?.cast_into::<Held>()?.unbind())
}
