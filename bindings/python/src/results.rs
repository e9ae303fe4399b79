//! Polls calls, and turns their results into Python's objects.

use std::task::Poll;

use pyo3::{
    IntoPyObjectExt as _,
    prelude::*,
    types::{PyBytes, PyDict},
};
use tenure_bridge::Value;

use crate::{
    call::{Bell, Call},
    convert::Result,
    guarded::RedisCall,
    held::Held,
};

#[pymethods]
impl Call {
    /// Returns the result in a 1-tuple, or `None` while the call is pending. `bell` rings when the
    /// call should be polled again.
    #[pyo3(signature = (bell, number = None))]
    fn poll(&self, bell: &Bell, number: Option<u64>) -> Result<Option<(Plain,)>> {
        match self.0.poll(&bell.0.waker(number)) {
            Poll::Ready(result) => Ok(Some((Plain(result?),))),
            Poll::Pending => Ok(None),
        }
    }

    fn cancel(&self) {
        self.0.cancel();
    }
}

/// A bridge `Value` that converts into a Python object.
pub(crate) struct Plain(pub(crate) Value);

impl<'py> IntoPyObject<'py> for Plain {
    type Target = PyAny;
    type Output = Bound<'py, PyAny>;
    type Error = PyErr;

    fn into_pyobject(self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        match self.0 {
            Value::Nothing => Ok(py.None().into_bound(py)),
            Value::Flag(flag) => flag.into_bound_py_any(py),
            Value::Whole(number) => number.into_bound_py_any(py),
            Value::Seconds(seconds) => seconds.into_bound_py_any(py),
            Value::Text(text) => text.into_bound_py_any(py),
            Value::Bytes(bytes) => Ok(PyBytes::new(py, &bytes).into_any()),
            Value::List(values) => {
                values.into_iter().map(Self).collect::<Vec<_>>().into_bound_py_any(py)
            }
            Value::Record(members) => {
                let record = PyDict::new(py);
                for (name, value) in members {
                    record.set_item(name, Self(value))?;
                }
                Ok(record.into_any())
            }
            Value::Held(held) => Held::from(held).into_bound_py_any(py),
            Value::RedisCall(call) => RedisCall(call).into_bound_py_any(py),
        }
    }
}
