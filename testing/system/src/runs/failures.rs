//! Repeats the messages of failed cases after the last case, so that the end of a log has them.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex};

use libtest_mimic::{Failed, Trial};

use crate::cases;

/// The name and the message of each case that has failed.
#[derive(Debug, Default)]
pub(super) struct Failures(Arc<Mutex<Vec<String>>>);

impl Failures {
    /// A case that is noted here if it fails or panics.
    pub(super) fn trial(
        &self,
        name: String,
        check: impl FnOnce() -> Result<(), Failed> + Send + 'static,
    ) -> Trial {
        let failures = Arc::clone(&self.0);
        cases::new(name.clone(), move || {
            let outcome = catch_unwind(AssertUnwindSafe(check));
            let outcome = outcome.unwrap_or_else(|panic| Err(message_of(&*panic).into()));
            if let Err(failed) = &outcome {
                let failure = format!("FAILED {name}\n{}", failed.message().unwrap_or_default());
                failures.lock().expect("no case panics here").push(failure);
            }
            outcome
        })
    }

    pub(super) fn print(&self) {
        for failure in self.0.lock().expect("no case panics here").iter() {
            println!("{failure}\n");
        }
    }
}

fn message_of(panic: &(dyn Any + Send)) -> &str {
    let formatted = panic.downcast_ref::<String>().map(String::as_str);
    formatted.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("the case has panicked")
}
