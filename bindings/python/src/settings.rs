//! Addresses, options of locks, and periods of jobs. Python has checked their types.

use pyo3::{
    prelude::*,
    types::{PyBool, PyDict, PyString},
};
use tenure::{LockOptions, job::Calendar};
use tenure_bridge::{self as bridge, Failure, PeriodSetting, Setting, with_option};

use crate::{
    convert::Result,
    terms::{TERMS, duration},
};

/// Returns the addresses in tenure's own syntax, with the password file added and all paths
/// absolute. Reads no file.
#[pyfunction]
pub(crate) fn absolute(addresses: &str, password_file: Option<&str>) -> String {
    let mut builder = tenure::Client::builder().address(addresses);
    if let Some(path) = password_file {
        builder = builder.password_file(path);
    }
    builder.absolute_addresses()
}

pub(crate) fn lock_options(given: &Bound<'_, PyDict>) -> Result<LockOptions> {
    let mut options = LockOptions::new();
    for (name, value) in given {
        let setting = if value.is_instance_of::<PyBool>() {
            Setting::Flag(value.extract()?)
        } else if value.is_instance_of::<PyString>() {
            Setting::Text(value.extract()?)
        } else {
            Setting::Time(value.extract()?)
        };
        options = with_option(options, &TERMS, name.extract()?, setting)?;
    }
    Ok(options)
}

#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct Period(pub(crate) bridge::Period);

#[pymethods]
impl Period {
    #[staticmethod]
    fn every(length: f64) -> Result<Self> {
        Ok(Self(bridge::Period::every(duration("length", length)?)))
    }

    #[staticmethod]
    fn named(name: String) -> Self {
        Self(bridge::Period::named(name))
    }

    #[staticmethod]
    fn cron(expression: &str, zone: &str) -> Result<Self> {
        let calendar = Calendar::new(expression, zone).map_err(Failure::from)?;
        Ok(Self(bridge::Period::cron(calendar)))
    }

    fn check_scheduled(&self) -> Result<()> {
        Ok(self.0.period.check_scheduled().map_err(Failure::from)?)
    }

    fn with_options(&self, given: &Bound<'_, PyDict>) -> Result<Self> {
        let mut period = self.0.clone();
        for (name, value) in given {
            let name: &str = name.extract()?;
            let setting = match name {
                "retries" => PeriodSetting::Count(value.extract()?),
                "force" => PeriodSetting::Flag(value.extract()?),
                "was" => PeriodSetting::Period(
                    value.cast::<Self>().map_err(PyErr::from)?.get().0.clone(),
                ),
                _ => PeriodSetting::Time(value.extract()?),
            };
            period = period.with_option(&TERMS, name, setting)?;
        }
        Ok(Self(period))
    }
}
