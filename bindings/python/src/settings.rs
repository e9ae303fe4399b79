//! Addresses, options of locks, and periods of jobs. Python has checked their types.

use pyo3::{
    prelude::*,
    types::{PyBool, PyDict, PyString},
};
use tenure::{
    LockOptions,
    job::{self, Calendar},
};
use tenure_bridge::{Failure, Setting, with_option};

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
pub(crate) struct Period {
    pub(crate) period: job::Period,
    calendar: Option<Calendar>,
}

#[pymethods]
impl Period {
    #[staticmethod]
    fn every(length: f64) -> Result<Self> {
        Ok(Self { period: job::Period::every(duration("length", length)?), calendar: None })
    }

    #[staticmethod]
    fn named(name: String) -> Self {
        Self { period: job::Period::named(name), calendar: None }
    }

    #[staticmethod]
    fn cron(expression: &str, zone: &str) -> Result<Self> {
        let calendar = Calendar::new(expression, zone).map_err(Failure::from)?;
        Ok(Self { period: job::Period::cron(calendar.clone()), calendar: Some(calendar) })
    }

    fn with_options(&self, given: &Bound<'_, PyDict>) -> Result<Self> {
        let mut period = self.period.clone();
        for (name, value) in given {
            let name: &str = name.extract()?;
            let time = || Result::Ok(duration(name, value.extract()?)?);
            period = match name {
                "keep" => period.keep(time()?),
                "delayed_by" => period.delayed_by(time()?),
                "tolerance" => period.tolerance(time()?),
                "retries" => period.retries(value.extract()?),
                "force" if value.extract()? => period.force(),
                "force" => period,
                "was" => {
                    let former = value.cast::<Self>().map_err(PyErr::from)?.get().calendar.clone();
                    period.was(former.ok_or_else(|| Failure::invalid(name, NO_SCHEDULE))?)
                }
                _ => return Err(Failure::invalid(name, "there is no such option").into()),
            };
        }
        Ok(Self { period, calendar: self.calendar.clone() })
    }
}

const NO_SCHEDULE: &str = "it must be a period from Period.cron";
