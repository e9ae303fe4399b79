//! Jobs that run once per period, on servers whose clocks step.

use tenure::{
    blocking::Client,
    error::AcquireError,
    job::{Once, Period},
};
use tenure_testkit::{Server, ServerKind, unique_key};

use crate::{
    secs,
    servers::{connect, with_each_kind},
};

const MINUTE_MS: i64 = 60_000;

/// Starts a server of this kind whose clock is in the middle of a minute, which is far from the
/// beginning and the end of a period.
fn in_mid_period(kind: ServerKind) -> Server {
    let server = Server::builder(kind).tcp().shim().start();
    let clock = server.clock();
    clock.step_ms(-(clock.now_us() / 1_000 % MINUTE_MS));
    server
}

/// Runs a job that is due every minute. Returns whether it was due. If the call fails because a
/// clock was set back, the second value is the number of minutes until it is due again.
fn run(client: &Client, key: &str) -> (bool, Option<u64>) {
    match client.lock(key).once(&Period::every(secs(60))) {
        Ok(Once::Due(run)) => {
            run.succeed().unwrap();
            (true, None)
        }
        Ok(Once::Done(_)) => (false, None),
        Err(AcquireError::ClockSetBack { due_again_in, .. }) => {
            (false, Some((due_again_in.as_secs() + 30) / 60))
        }
        other => panic!("{other:?}"),
    }
}

const RAN: (bool, Option<u64>) = (true, None);
const DONE: (bool, Option<u64>) = (false, None);

#[test]
fn a_server_clock_set_back_repeats_no_period() {
    with_each_kind(|kind| {
        let server = in_mid_period(kind);
        let key = unique_key("back");
        let client = connect(&server.url());
        let clock = server.clock();
        assert_eq!([run(&client, &key), run(&client, &key)], [RAN, DONE]);
        clock.step_ms(-MINUTE_MS);
        assert_eq!(run(&client, &key), DONE, "in the period before");
        clock.step_ms(-8 * MINUTE_MS);
        // Not due for nine and a half minutes.
        assert!(matches!(run(&client, &key), (false, Some(9 | 10))));
        clock.step_ms(9 * MINUTE_MS);
        assert_eq!(run(&client, &key), DONE, "in its own period again");
        clock.step_ms(MINUTE_MS);
        assert_eq!([run(&client, &key), run(&client, &key)], [RAN, DONE]);
    });
}

#[test]
fn a_server_clock_set_forward_skips_periods_and_repeats_none() {
    with_each_kind(|kind| {
        let server = in_mid_period(kind);
        let key = unique_key("forward");
        let client = connect(&server.url());
        let clock = server.clock();
        assert_eq!(run(&client, &key), RAN);
        clock.step_ms(MINUTE_MS / 4);
        assert_eq!(run(&client, &key), DONE, "within the period");
        // The clock is wrong for a while, in which nobody asks. SCAN removes expired keys.
        clock.step_ms(100 * MINUTE_MS);
        server.cmd(&["SCAN", "0", "COUNT", "1000"]);
        clock.step_ms(-100 * MINUTE_MS);
        assert_eq!(run(&client, &key), DONE, "corrected");
        clock.step_ms(5 * MINUTE_MS);
        assert_eq!([run(&client, &key), run(&client, &key)], [RAN, DONE]);
    });
}
