//! Runs cases that are made from tables, in the way of `cargo test`.

use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::Instant;

use libtest_mimic::{Arguments, Failed, Trial};

use crate::Trouble;

/// A case whose time [`run`] prints, which libtest-mimic cannot do.
pub(crate) fn new(
    name: impl Into<String>,
    check: impl FnOnce() -> Result<(), Failed> + Send + 'static,
) -> Trial {
    let name = name.into();
    Trial::test(name.clone(), move || {
        let began = Instant::now();
        let result = check();
        let line = format!("took {:.1}s: {name}", began.elapsed().as_secs_f64());
        TIMES.lock().unwrap_or_else(PoisonError::into_inner).push(line);
        result
    })
}

/// A line for each case that has ended. Printed at once, it could split a line of the report.
static TIMES: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// Runs the cases whose names contain `filter`. Returns whether all passed.
pub(crate) fn run(cases: Vec<Trial>, filter: &str, per_processor: usize) -> Result<bool, Trouble> {
    if !cases.iter().any(|case| case.name().contains(filter)) {
        return Err(format!("no case has {filter:?} in its name").into());
    }
    let arguments = Arguments {
        filter: Some(filter.to_owned()),
        test_threads: Some(per_processor * thread::available_parallelism()?.get()),
        ..Arguments::default()
    };
    let conclusion = libtest_mimic::run(&arguments, cases);
    for line in TIMES.lock().unwrap_or_else(PoisonError::into_inner).drain(..) {
        println!("{line}");
    }
    Ok(!conclusion.has_failed())
}
