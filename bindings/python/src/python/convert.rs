//! Turns values into Python's objects, and failures into its exceptions.

use pyo3::{IntoPyObjectExt as _, import_exception, prelude::*, types::PyDict};
use tenure::error::ErrorKind;

use super::{guarded::RedisCall, held::Held};
use crate::bridge::{Failure, Value};

import_exception!(tenure._errors, Busy);
import_exception!(tenure._errors, Closed);
import_exception!(tenure._errors, Invalid);
import_exception!(tenure._errors, Lost);
import_exception!(tenure._errors, Refused);
import_exception!(tenure._errors, Unavailable);

impl From<Failure> for PyErr {
    fn from(Failure { kind, message, reason, is_refusal, busy }: Failure) -> Self {
        match kind {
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
        }
    }
}

impl<'py> IntoPyObject<'py> for Value {
    type Target = PyAny;
    type Output = Bound<'py, PyAny>;
    type Error = PyErr;

    fn into_pyobject(self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        match self {
            Self::Nothing => Ok(py.None().into_bound(py)),
            Self::Flag(flag) => flag.into_bound_py_any(py),
            Self::Whole(number) => number.into_bound_py_any(py),
            Self::Seconds(seconds) => seconds.into_bound_py_any(py),
            Self::Text(text) => text.into_bound_py_any(py),
            Self::List(values) => values.into_bound_py_any(py),
            Self::Record(members) => {
                let record = PyDict::new(py);
                for (name, value) in members {
                    record.set_item(name, value)?;
                }
                Ok(record.into_any())
            }
            Self::Held(held) => Held::from(held).into_bound_py_any(py),
            Self::RedisCall(call) => RedisCall(call).into_bound_py_any(py),
        }
    }
}
