//! Turns failures into Python's exceptions.

use pyo3::{import_exception, prelude::*};
use tenure::error::ErrorKind;
use tenure_bridge::Failure;

import_exception!(tenure._errors, Busy);
import_exception!(tenure._errors, Closed);
import_exception!(tenure._errors, Invalid);
import_exception!(tenure._errors, Lost);
import_exception!(tenure._errors, Refused);
import_exception!(tenure._errors, Unavailable);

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
    fn from(Failure { kind, message, reason, is_refusal, busy }: Failure) -> Self {
        Self(match kind {
            ErrorKind::Busy => Python::attach(|py| {
                let error = Busy::new_err(message);
                let (key, holder) = busy.unzip();
                let value = error.value(py);
                let named =
                    value.setattr("key", key).and_then(|()| value.setattr("holder", holder));
                named.err().unwrap_or(error)
            }),
            ErrorKind::Unavailable => Unavailable::new_err(message),
            ErrorKind::Lost if is_refusal => Refused::new_err((message, reason.unwrap_or("gone"))),
            ErrorKind::Lost => Lost::new_err((message, reason.unwrap_or("gone"))),
            ErrorKind::Invalid => Invalid::new_err(message),
            ErrorKind::Closed => Closed::new_err(message),
        })
    }
}
