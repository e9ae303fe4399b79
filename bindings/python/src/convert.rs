//! Turns failures into Python's exceptions.
//!
//! Each interpreter of a process has its own exception classes, and `mod_wsgi` runs programs in
//! sub-interpreters. So no static may cache a class, which rules out `import_exception!`.
//! Exceptions are also created eagerly, since `PyO3` may instantiate a lazy one in the main
//! interpreter.

use pyo3::{
    exceptions::PyRuntimeError,
    ffi,
    prelude::*,
    types::{PyDict, PyType},
};
use tenure::error::ErrorKind;
use tenure_bridge::Failure;

/// The key of the exception classes in an interpreter's state.
const ERRORS: &str = "tenure._errors";

pub(crate) type Result<T> = std::result::Result<T, Raised>;

/// An exception. Unlike `PyErr`, it can be made from a failure with `?`.
pub(crate) struct Raised(PyErr);

impl From<Raised> for PyErr {
    fn from(raised: Raised) -> Self {
        raised.0
    }
}

impl From<PyErr> for Raised {
    fn from(error: PyErr) -> Self {
        Self(error)
    }
}

impl From<Failure> for Raised {
    fn from(failure: Failure) -> Self {
        Python::attach(|py| match exception(py, failure) {
            Ok(exception) => Self(PyErr::from_value(exception)),
            Err(error) => Self(error),
        })
    }
}

/// Stores an exception class in the current interpreter, and returns it. If an earlier import of the
/// package has stored a class of that name, returns that one, so that the `except` clauses of both
/// imports match.
///
/// A finalizer may still need the classes late in the exit, when imports fail and modules have been
/// emptied.
#[pyfunction]
pub(crate) fn share_error(kind: Bound<'_, PyType>) -> PyResult<Bound<'_, PyAny>> {
    let py = kind.py();
    let classes = interpreter_state(py)?.call_method1("setdefault", (ERRORS, PyDict::new(py)))?;
    classes.call_method1("setdefault", (kind.name()?, kind))
}

fn exception(py: Python<'_>, failure: Failure) -> PyResult<Bound<'_, PyAny>> {
    let Failure { kind, message, reason, is_refusal, busy } = failure;
    let classes = interpreter_state(py)?.as_any().get_item(ERRORS)?;
    let reason = reason.unwrap_or("gone");
    match kind {
        ErrorKind::Busy => {
            let exception = classes.get_item("Busy")?.call1((message,))?;
            let (key, holder) = busy.unzip();
            exception.setattr("key", key)?;
            exception.setattr("holder", holder)?;
            Ok(exception)
        }
        ErrorKind::Unavailable => classes.get_item("Unavailable")?.call1((message,)),
        ErrorKind::Lost if is_refusal => classes.get_item("Refused")?.call1((message, reason)),
        ErrorKind::Lost => classes.get_item("Lost")?.call1((message, reason)),
        ErrorKind::Invalid => classes.get_item("Invalid")?.call1((message,)),
        ErrorKind::Closed => classes.get_item("Closed")?.call1((message,)),
    }
}

/// The dictionary that the current interpreter keeps for extension modules. It outlives all modules.
#[expect(unsafe_code, reason = "PyO3 has no state for each interpreter")]
fn interpreter_state(py: Python<'_>) -> PyResult<Bound<'_, PyDict>> {
    // SAFETY: `py` proves that this thread is attached to an interpreter. The pointer is a borrowed
    // reference, or null.
    let state = unsafe {
        let pointer = ffi::PyInterpreterState_GetDict(ffi::PyInterpreterState_Get());
        Bound::from_borrowed_ptr_or_opt(py, pointer)
    };
    let Some(state) = state else {
        return Err(PyRuntimeError::new_err("this interpreter keeps no state for extensions"));
    };
    Ok(state.cast_into()?)
}
