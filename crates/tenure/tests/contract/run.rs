//! Work under a lock.

use std::{
    error::Error,
    panic::{AssertUnwindSafe, catch_unwind},
};

use tenure::{
    LossReason, Wait,
    error::{AcquireError, RunError, WorkError},
};

use super::{
    place::Place,
    subject::{Way, patient},
};
use crate::ms;

pub(super) fn run_returns_the_output_of_the_work(at: &Place) {
    let lock = at.client().lock(&at.key);
    let output = lock.run(|lease| {
        assert!(at.is_held());
        assert_eq!(lease.ensure_held().map_err(|loss| loss.reason), Ok(()));
        (lease.key().clone(), 42)
    });
    let (key, answer) = output.unwrap();
    assert_eq!((key.as_bytes(), answer), (at.key.as_bytes(), 42));
    assert!(!at.is_held());
    // A failure of the work is an output like any other.
    let failed: Result<u8, &str> = lock.run(|_| Err("no money")).unwrap();
    assert_eq!(failed, Err("no money"));
    assert!(!at.is_held());
}

pub(super) fn a_loss_during_the_work_is_reported(at: &Place) {
    let lock = at.client().lock(&at.key);
    let ended = lock.run(|_| {
        at.client().lock(&at.key).force_release().unwrap();
        42
    });
    let Err(RunError::Lost { loss, output, .. }) = ended else { panic!("{ended:?}") };
    // The work ended before anybody noticed the loss. Its output is returned, async and blocking.
    assert_eq!((loss.reason, output), (LossReason::Gone, Some(42)));
    assert!(!at.is_held());
}

pub(super) fn a_panic_in_the_work_releases(at: &Place) {
    let client = at.client();
    let lock = client.lock(&at.key);
    let work = || lock.run(|_| panic!("as planned, {:?}", Way::Async));
    let caught: Result<Result<(), RunError<()>>, _> = catch_unwind(AssertUnwindSafe(work));
    assert!(caught.is_err());
    at.becomes_free();
}

pub(super) fn work_does_not_begin_without_the_lock(at: &Place) {
    let guard = at.client().lock(&at.key).acquire().unwrap();
    let lock = at.client().lock(&at.key).with_options(patient().wait(Wait::Within(ms(0))));
    let refused = lock.run(|_| panic!("the work began"));
    let timed_out = matches!(refused, Err(RunError::Acquire(AcquireError::TimedOut { .. })));
    assert!(timed_out, "{refused:?}");
    guard.release().unwrap();
}

/// An output without `Debug`.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Receipt(u64);

/// An error type of the caller.
#[derive(Debug)]
enum SaleError {
    SoldOut,
    Lock(WorkError),
}

impl From<WorkError> for SaleError {
    fn from(error: WorkError) -> Self {
        Self::Lock(error)
    }
}

pub(super) fn run_typed_returns_the_result_of_the_work(at: &Place) {
    let lock = at.client().lock(&at.key);
    let sold: Result<_, SaleError> = lock.run_typed(|lease| {
        assert!(at.is_held());
        Ok(Receipt(lease.fencing_token().get()))
    });
    assert!(sold.is_ok_and(|receipt| receipt > Receipt(0)));
    assert!(!at.is_held());
    let failed: Result<Receipt, _> = lock.run_typed(|_| Err(SaleError::SoldOut));
    assert!(matches!(failed, Err(SaleError::SoldOut)));
    assert!(!at.is_held());
    // If the caller's error accepts every error, `?` works in the work for every error.
    let failed: Result<Receipt, Box<dyn Error + Send + Sync>> =
        lock.run_typed(|_| Ok(Receipt("no number".parse()?)));
    assert!(failed.is_err_and(|error| error.is::<std::num::ParseIntError>()));
    assert!(!at.is_held());
}

pub(super) fn a_loss_during_fallible_work_is_reported(at: &Place) {
    let lock = at.client().lock(&at.key);
    let lose = || at.client().lock(&at.key).force_release().unwrap();
    let sold = lock.run_typed(|_| {
        lose();
        Ok(Receipt(42))
    });
    let Err(SaleError::Lock(WorkError::Lock(RunError::Lost { loss, output, .. }))) = sold else {
        panic!("the loss is not reported")
    };
    assert_eq!((loss.key.as_bytes(), loss.reason), (at.key.as_bytes(), LossReason::Gone));
    assert_eq!(output, Some(()), "the work has finished");
    // The error of the work takes precedence.
    let failed: Result<Receipt, _> = lock.run_typed(|_| {
        lose();
        Err(SaleError::SoldOut)
    });
    assert!(matches!(failed, Err(SaleError::SoldOut)));
    assert!(!at.is_held());
}

pub(super) fn fallible_work_does_not_begin_without_the_lock(at: &Place) {
    let guard = at.client().lock(&at.key).acquire().unwrap();
    let lock = at.client().lock(&at.key).with_options(patient().wait(Wait::Within(ms(0))));
    let refused: Result<Receipt, SaleError> = lock.run_typed(|_| panic!("the work began"));
    let Err(SaleError::Lock(WorkError::Lock(RunError::Acquire(error)))) = refused else {
        panic!("acquired twice")
    };
    assert!(matches!(error, AcquireError::TimedOut { .. }), "{error:?}");
    guard.release().unwrap();
}

pub(super) fn run_fallible_tells_the_error_of_the_work_from_a_loss(at: &Place) {
    let lock = at.client().lock(&at.key);
    assert_eq!(lock.run_fallible(|_| Ok("42".parse::<u32>()?)).unwrap(), 42);
    let parse_after_a_loss = |text: &str| {
        lock.run_fallible(|_| {
            at.client().lock(&at.key).force_release()?;
            Ok(text.parse::<u32>()?)
        })
    };
    let lost = parse_after_a_loss("42");
    let has_finished =
        matches!(lost, Err(WorkError::Lock(RunError::Lost { output: Some(()), .. })));
    assert!(has_finished, "{lost:?}");
    let failed = parse_after_a_loss("many");
    assert!(matches!(failed, Err(WorkError::Failed(_))), "{failed:?}");
}
