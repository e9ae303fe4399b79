//! What Windows does differently. These tests need no offer.

use std::{env, fs, net::TcpListener, time::Instant};

use tenure::{
    blocking::Client,
    error::{AcquireError, NodeErrorKind},
};
use tenure_testkit::unique_key;

use crate::ms;

#[test]
fn the_store_and_unix_sockets_say_that_they_need_unix() {
    for address in ["local:", "file:///C:/locks.db", "redis+unix:///run/redis.sock"] {
        let error = Client::connect(address).unwrap_err().to_string();
        assert!(error.contains("needs Unix") && error.contains("redis://"), "{address}: {error}");
    }
}

#[test]
fn a_server_that_is_gone_is_no_contention() {
    let gone = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let lock = Client::connect(&format!("redis://{gone}")).unwrap().lock("gone");
    let error = lock.try_acquire().unwrap_err();
    let AcquireError::NoQuorum(none) = &error else { panic!("{error}") };
    let kind = none.failed[0].kind();
    // Windows repeats a refused connection for about as long as the client waits for it.
    assert!(matches!(kind, NodeErrorKind::Unreachable | NodeErrorKind::TimedOut), "{kind:?}");
}

#[test]
fn a_password_file_is_found_by_a_path_with_a_drive() {
    let path = env::temp_dir().join(unique_key("password"));
    let connect =
        || Client::connect(&format!("redis://127.0.0.1:1?password_file={}", path.display()));
    let error = connect().unwrap_err().to_string();
    assert!(error.contains("cannot be read"), "{error}");
    fs::write(&path, "secret\r\n").unwrap();
    let connected = connect();
    fs::remove_file(&path).unwrap();
    connected.unwrap();
}

/// A wrong unit of the performance counter would let leases outlast their keys. Each reading of the
/// lease lies between two of `Instant`, so the bounds hold on a busy machine, too.
#[test]
fn the_lease_clock_runs_at_the_rate_of_real_time() {
    let lock = Client::connect("memory://").unwrap().lock("clock");
    let options = tenure::LockOptions::new().ttl(crate::LONG);
    let guard = lock.with_options(options).acquire().unwrap();
    let outer = Instant::now();
    let before = guard.valid_for().unwrap();
    let inner = Instant::now();
    std::thread::sleep(ms(200));
    let least = inner.elapsed();
    let passed = before - guard.valid_for().unwrap();
    let most = outer.elapsed();
    assert!(least <= passed + ms(1) && passed <= most + ms(1), "{least:?} {passed:?} {most:?}");
}

#[cfg(feature = "cron")]
#[test]
fn time_zones_are_known_without_a_database_on_the_host() {
    use std::time::SystemTime;

    let noon = tenure::job::Calendar::new("0 12 * * *", "Asia/Shanghai").unwrap();
    let four_in_utc = SystemTime::UNIX_EPOCH + crate::secs(4 * 3_600);
    assert_eq!(noon.next(SystemTime::UNIX_EPOCH), Some(four_in_utc));
    let local = tenure::job::Calendar::local("0 12 * * *").unwrap();
    tenure::job::Calendar::new("0 12 * * *", local.zone()).expect("other hosts find the zone");
}
