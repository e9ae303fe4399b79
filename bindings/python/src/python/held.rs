//! What a guard holds.

use pyo3::prelude::*;
use tenure::Lease;

use super::call::Call;
use crate::bridge::{self, Ending, duration};

#[pyclass(frozen, module = "tenure._native")]
pub(super) struct Held(pub(super) bridge::Held);

#[pymethods]
impl Held {
    fn keys(&self) -> Vec<&[u8]> {
        self.each(|lease| lease.key().as_bytes())
    }

    fn tokens(&self) -> Vec<&str> {
        self.each(|lease| lease.token().as_str())
    }

    fn fencing_tokens(&self) -> Vec<u64> {
        self.each(|lease| lease.fencing_token().get())
    }

    fn slots(&self) -> Vec<u32> {
        self.each(Lease::slots).concat()
    }

    fn is_open(&self) -> bool {
        self.0.is_open()
    }

    fn valid_for(&self) -> Option<f64> {
        self.0.valid_for().map(|left| left.as_secs_f64())
    }

    fn ensure_held(&self) -> PyResult<()> {
        Ok(self.0.ensure_held()?)
    }

    fn lost(&self) -> PyResult<Call> {
        Ok(self.0.lost()?.into())
    }

    fn extend(&self, ttl: f64) -> PyResult<Call> {
        Ok(self.0.extend(duration("ttl", ttl)?)?.into())
    }

    fn revalidate(&self) -> PyResult<Call> {
        Ok(self.0.revalidate()?.into())
    }

    fn release(&self) -> PyResult<Option<Call>> {
        Ok(self.0.end(Ending::Succeed)?.map(Call::from))
    }

    fn fail(&self, code: Option<i32>) -> PyResult<Option<Call>> {
        Ok(self.0.end(Ending::Fail(code))?.map(Call::from))
    }

    fn withdraw(&self) -> PyResult<Option<Call>> {
        Ok(self.0.end(Ending::Withdraw)?.map(Call::from))
    }

    fn abandon(&self) {
        self.0.abandon();
    }

    fn detach(&self) -> PyResult<String> {
        Ok(self.0.detach()?)
    }
}

impl Held {
    fn each<'a, T>(&'a self, read: impl Fn(&'a Lease) -> T) -> Vec<T> {
        self.0.leases().iter().map(read).collect()
    }
}
