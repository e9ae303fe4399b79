//! The interface for the Python threads that forward log events and fetch credentials.

use std::sync::{Arc, Weak};

use pyo3::prelude::*;
use tenure::options::Credentials;
use tenure_bridge::{self as bridge};

use crate::{call::Bell, convert::Result, terms::duration};

#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct Service(Weak<bridge::Service>);

#[pyfunction]
pub(crate) fn unattended_services() -> Vec<Service> {
    bridge::Service::unattended().iter().map(Arc::downgrade).map(Service).collect()
}

#[pymethods]
impl Service {
    fn provider(&self, py: Python<'_>) -> Option<Py<PyAny>> {
        let provider = self.open()?.provider.clone()?;
        provider.downcast_ref::<Py<PyAny>>().map(|function| function.clone_ref(py))
    }

    fn assign(&self, bell: Option<&Bell>) {
        if let Some(service) = self.open() {
            service.assign(bell.map(|bell| Arc::clone(&bell.0)));
        }
    }

    fn is_assigned_to(&self, bell: &Bell) -> bool {
        self.open().is_some_and(|service| service.is_assigned_to(&bell.0))
    }

    fn is_asked(&self) -> bool {
        self.open().is_some_and(|service| service.is_asked())
    }

    fn answer(&self, username: &str, password: &str, lifetime: Option<f64>) -> Result<()> {
        let mut credentials = Credentials::new(username, password);
        if let Some(seconds) = lifetime {
            credentials = credentials.expires_in(duration("lifetime", seconds)?);
        }
        if let Some(service) = self.open() {
            service.answer(&Ok(credentials));
        }
        Ok(())
    }

    fn fail(&self, why: String) {
        if let Some(service) = self.open() {
            service.answer(&Err(why));
        }
    }
}

impl Service {
    fn open(&self) -> Option<Arc<bridge::Service>> {
        self.0.upgrade().filter(|service| !service.is_inherited())
    }
}
