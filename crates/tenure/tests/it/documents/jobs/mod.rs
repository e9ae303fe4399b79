//! The loop of docs/jobs.md runs as printed.

#![expect(clippy::print_stderr, reason = "the printed loop reports its errors")]

use std::{cell::RefCell, time::SystemTime};

use tenure::job::Once;
use tokio::sync::Notify;

use crate::{LIMIT, secs, servers::private};

// As a module, it would need `pub`, and rustfmt would change it.
include!("printed.rs");

/// 03:00 UTC on 15 March 2027, in seconds since 1970.
const SCHEDULED_S: u64 = 1_805_079_600;

#[test]
fn the_guide_prints_the_tested_loop() {
    let block = format!("```rust\n{}```", include_str!("printed.rs"));
    assert!(include_str!("../../../../../../docs/jobs.md").contains(&block));
    assert!(include_str!("../../../../../../docs/zh-CN/jobs.md").contains(&block));
}

#[tokio::test]
async fn the_printed_loop_catches_up_retries_and_finishes_its_run_after_a_stop() {
    let server = private().shim().start();
    let set_clock = |seconds: u64| server.clock().freeze_at_us(seconds.cast_signed() * 1_000_000);
    let client = tenure::Client::connect(&server.url()).unwrap();
    let lock = client.lock("nightly-report");
    let period = Period::cron(Calendar::new("0 3 * * *", "UTC").unwrap());
    set_clock(SCHEDULED_S - 86_400);
    let Once::Due(run) = lock.once(&period).await.unwrap() else { panic!("it is not due") };
    run.succeed().await.unwrap();
    set_clock(SCHEDULED_S + 60);

    let stop = Notify::new();
    let attempts = RefCell::new(Vec::new());
    let send_report = async |run: &PeriodRun| {
        assert_eq!(run.scheduled(), Some(SystemTime::UNIX_EPOCH + secs(SCHEDULED_S)));
        attempts.borrow_mut().push(run.attempt());
        if run.attempt() == 1 {
            return false;
        }
        stop.notify_one();
        tokio::task::yield_now().await;
        true
    };
    let reports = report_nightly(&client, stop.notified(), send_report);
    tokio::time::timeout(LIMIT, reports).await.unwrap().unwrap();

    assert_eq!(attempts.take(), [1, 2]);
    assert!(matches!(lock.once(&period).await.unwrap(), Once::Done(_)));
}
