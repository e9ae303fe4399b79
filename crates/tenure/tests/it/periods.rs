//! Jobs that run once per period, on servers whose clocks step.

use tenure::{JobState, LockOptions, LossReason, Once, Period, ReleaseError, blocking::Client};
use tenure_testkit::{Server, ServerKind, unique_key};

use crate::{
    ms,
    nodes::Nodes,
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

/// Runs a job that is due every minute. Returns whether it was due. Else it is done, and the second
/// value is the number of minutes until it is due again, if a clock was set back.
fn run(client: &Client, key: &str) -> (bool, Option<u64>) {
    match client.lock(key).once(&Period::every(secs(60))).unwrap() {
        Once::Due(run) => {
            run.succeed().unwrap();
            (true, None)
        }
        Once::Done(run) => (false, run.due_again_in.map(|left| (left.as_secs() + 30) / 60)),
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

/// Whichever servers answer first, the median of all clocks decides.
#[test]
fn a_clock_step_on_one_of_three_servers_changes_no_period() {
    let nodes = Nodes::of(ServerKind::ALL.map(in_mid_period).into_iter());
    let key = unique_key("k");
    assert_eq!(run(&nodes.client(), &key), RAN);
    for server in &nodes.0 {
        for minutes in [1_200, -1_200] {
            server.clock().step_ms(minutes * MINUTE_MS);
            for _ in 0..5 {
                assert_eq!(run(&nodes.client(), &key), DONE, "{}: {minutes} min", server.kind());
            }
            nodes.0.iter().for_each(|server| server.clock().step_ms(MINUTE_MS));
            let client = nodes.client();
            assert_eq!([run(&client, &key), run(&client, &key)], [RAN, DONE], "the next period");
            server.clock().step_ms(-minutes * MINUTE_MS);
        }
    }
}

/// The job's client finds out only when it renews the lease.
#[test]
fn a_server_clock_set_forward_past_a_lease_begins_no_second_run() {
    let server = in_mid_period(ServerKind::Redis70);
    let key = unique_key("lease");
    let client = connect(&server.url());
    let minute = Period::every(secs(60));
    let lock = client.lock(&key).with_options(LockOptions::new().ttl(secs(10)));
    let Once::Due(run) = lock.once(&minute).unwrap() else { panic!("it is due") };
    server.clock().step_ms(15_000);
    let other = connect(&server.url()).lock(&key).once(&minute).unwrap();
    let Once::Failed(record) = other else { panic!("{other:?}") };
    assert_eq!(record.state, JobState::Started);
    assert!(matches!(run.succeed(), Err(ReleaseError::NotHeld(_))));
}

/// The lease of the first run ends before the run, but nobody else has had the lock.
#[test]
fn the_result_of_a_run_is_true_after_a_loss() {
    with_each_kind(|kind| {
        let server = Server::start(kind);
        let key = unique_key("late");
        let lock = connect(&server.url()).lock(&key);
        let short = LockOptions::new().max_hold(ms(100));
        let period = Period::named("monday");
        let Once::Due(run) = lock.with_options(short).once(&period).unwrap() else { panic!() };
        assert_eq!(smol::block_on(run.lease().lost()), LossReason::MaxHold);
        let is_recorded = run.succeed().is_ok();
        let is_done = matches!(lock.once(&period).unwrap(), Once::Done(_));
        assert_eq!(is_recorded, is_done);
    });
}
