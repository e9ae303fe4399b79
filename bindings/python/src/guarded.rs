//! Guarded reads, commits and fences.

use pyo3::prelude::*;
use tenure_bridge::{self as bridge, Words};

use crate::{call::Call, convert::Result, watched::Watched};

#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct RedisCall(pub(crate) bridge::RedisCall);

#[pymethods]
impl RedisCall {
    fn request(&self) -> Words {
        self.0.request()
    }

    fn time_limits(&self) -> [f64; 2] {
        self.0.time_limits().map(|limit| limit.as_secs_f64())
    }

    fn raise_timeout(&self) -> Result<()> {
        Err(self.0.timed_out().into())
    }

    fn committed(&self, reply: Vec<u8>) -> Call {
        self.0.committed(reply).into()
    }

    fn failed(&self, error: String) -> Call {
        self.0.failed(error).into()
    }
}

#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct SqlFence {
    pub(crate) fence: bridge::SqlFence,
    pub(crate) watched: Watched,
}

#[pymethods]
impl SqlFence {
    fn statement(&self) -> Option<String> {
        self.fence.statement()
    }

    fn answered(&self, first_value: Option<i64>) -> Result<()> {
        Ok(self.watched.telling(self.fence.answered(first_value))?)
    }

    fn failed(&self, message: &str) -> Result<bool> {
        Ok(self.watched.telling(self.fence.failed(message))?)
    }
}
