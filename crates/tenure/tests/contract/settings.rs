//! Valid and invalid settings.

use std::time::Duration;

use tenure::{
    LockOptions, Renewal, TtlLeft,
    error::{AcquireError, ConfigError, InspectError, ReleaseError, RunError},
    job::Period,
};

use super::{
    members::LockSet,
    place::{Place, refused_setting},
    subject::{Lock, patient},
};
use crate::{LIMIT, LONG, ms, secs};

/// Every operation with settings, and its error.
fn refusals(lock: &Lock) -> Vec<ConfigError> {
    let config = |error| match error {
        AcquireError::Config { error, .. } => error,
        error => panic!("{error:?}"),
    };
    let inspecting = |error| match error {
        InspectError::Config { error, .. } => error,
        error => panic!("{error:?}"),
    };
    let token = format!("{}@", "0".repeat(32)).parse().unwrap();
    let released = lock.release(&token);
    let Err(ReleaseError::Config { error: from_release, .. }) = released else {
        panic!("{released:?}")
    };
    let Err(RunError::Acquire(from_run)) = lock.run(|_| ()) else { panic!("it ran") };
    let errors = [
        lock.acquire().unwrap_err(),
        lock.acquire_within(secs(1)).unwrap_err(),
        lock.try_acquire().unwrap_err(),
        lock.resume(token).unwrap_err(),
        lock.steal().unwrap_err(),
        lock.once(&Period::named("once")).unwrap_err(),
        from_run,
    ];
    let of_inspections = [
        lock.inspect().unwrap_err(),
        lock.nodes().unwrap_err(),
        lock.last_run().unwrap_err(),
        lock.force_release().unwrap_err(),
    ];
    let of_inspections = of_inspections.into_iter().map(inspecting);
    errors.into_iter().map(config).chain(of_inspections).chain([from_release]).collect()
}

/// A request that was never sent leaves no trace: the store does not know such a lock afterwards.
pub(super) fn a_bad_setting_is_returned_by_each_first_call(at: &Place) {
    let client = at.client();
    let good = client.lock(&at.key);
    let with = LockOptions::new;
    let long_label = "x".repeat(65);
    let bad_options = [
        (with().ttl(Duration::ZERO), "the TTL is zero; it must be at least 10ms"),
        (with().ttl(Duration::from_micros(10)), "the TTL of 10µs is below 1ms"),
        (with().ttl(ms(5)), "the TTL of 5ms is below the minimum of 100ms"),
        (with().ttl(ms(99)), "the TTL of 99ms is below the minimum of 100ms"),
        (with().ttl(ms(9)).renewal(Renewal::Manual), "9ms is below the minimum of 10ms"),
        (with().ttl(Duration::MAX), "above the maximum of 2^53 ms"),
        (with().label(&long_label), "the label has 65 bytes; the maximum is 64 bytes"),
        (with().max_hold(Duration::ZERO), "max_hold is 0ns; it must be above zero"),
        (with().min_validity(secs(10)), "min_validity is 10s; it must be below the TTL"),
        (with().node_limit(Duration::ZERO), "node_limit is 0ns; it must be above zero"),
        (with().max_ttl(Duration::ZERO), "max_ttl is 0ns; it must be at least the lock's"),
        (with().max_ttl(ms(9_999)), "max_ttl is 9.999s; it must be at least the lock's"),
        (with().max_ttl(Duration::MAX), "it must be at most 2^53 ms"),
        (with().min_hold(Duration::ZERO), "min_hold is 0ns; it must be above zero"),
        (with().min_hold(secs(2)).max_hold(secs(1)), "min_hold is 2s; it must be at most max_hold"),
        (with().min_hold(secs(10)).renewal(Renewal::Manual), "use a longer TTL"),
        // Valid settings do not make up for an invalid one.
        (with().ttl(Duration::ZERO).label("fine").min_validity(ms(1)), "the TTL is zero"),
    ];
    let bad_options =
        bad_options.map(|(options, error_text)| (good.with_options(options), error_text));
    let bad_keys = [
        (client.lock(""), "the lock key is empty"),
        (client.lock("x".repeat(65_537)), "has 65537 bytes; the maximum is 65536"),
        (client.lock(format!("{}:tenure:fence", at.key)), ":tenure:fence"),
    ];
    for (lock, error_text) in bad_options.into_iter().chain(bad_keys) {
        for error in refusals(&lock) {
            let error = error.to_string();
            assert!(error.contains(error_text), "{error:?} does not say {error_text:?}");
        }
    }
    let untouched = at.inspect();
    assert_eq!((untouched.held, untouched.last_number), (None, None));
}

/// Several servers count on no key that lasts longer than `max_ttl`.
pub(super) fn only_several_servers_refuse_a_minimum_hold_above_max_ttl(at: &Place) {
    let lock = at.client().lock(&at.key).with_options(LockOptions::new().min_hold(secs(31)));
    if at.voters().is_some() {
        let errors = refusals(&lock);
        assert!(errors.iter().all(|error| error.to_string().contains("the lock's max_ttl")));
    } else {
        assert!(lock.inspect().is_ok());
    }
}

pub(super) fn a_setting_at_its_bound_is_accepted(at: &Place) {
    let client = at.client();
    let good = client.lock(&at.key);
    let with = LockOptions::new;
    let longest_label = "x".repeat(64);
    for options in [
        with().ttl(ms(1 << 53)),
        with().label(&longest_label),
        with().max_hold(Duration::from_nanos(1)),
        with().min_hold(Duration::from_nanos(1)),
        with().max_hold(Duration::MAX),
        with().ttl(secs(600)).min_validity(secs(500)),
        with().node_limit(Duration::MAX),
        with().max_ttl(secs(10)),
        with().max_ttl(ms(1 << 53)),
        with().repair(false),
    ] {
        let lock = good.with_options(options);
        drop(lock.acquire_within(LIMIT).unwrap_or_else(|error| panic!("{lock:?}: {error}")));
    }
    let longest = client.lock(format!("{}{}", at.key, "x".repeat(65_536 - at.key.len())));
    drop(longest.acquire_within(LIMIT).unwrap());
    good.acquire_within(Duration::MAX).unwrap().release().unwrap();
}

pub(super) fn settings_of_one_lock_do_not_affect_another(at: &Place) {
    let client = at.client();
    let left = |lock: &Lock| {
        let guard = lock.acquire().unwrap();
        let held = lock.inspect().unwrap().held.unwrap();
        guard.release().unwrap();
        let TtlLeft::Ends(left) = held.ttl_left else { panic!("no TTL") };
        (held.holder.to_string(), left)
    };
    let plain = client.lock(&at.key);
    let set = plain.with_options(patient().ttl(secs(60)).label("set"));
    let (label, ttl) = left(&set);
    assert!(label == "set" && ttl > secs(30) && ttl <= secs(60), "{label} {ttl:?}");
    let (label, ttl) = left(&plain);
    assert!(label != "set" && ttl > LONG / 2 && ttl <= LONG, "{label} {ttl:?}");
}

pub(super) fn bad_input_for_shares_sets_leaders_and_prefixes_is_refused(at: &Place) {
    let client = at.client();
    let of = |limit| client.semaphore(&at.key, limit);
    let reader = client.rw_lock(&at.key).read();
    let lock = || client.lock(&at.key);
    let held_longer = reader.with_options(LockOptions::new().min_hold(secs(1)));
    let of_shares = [
        (refused_setting(of(0).permit().try_acquire()), "limit"),
        (refused_setting(of(2).permits(0).try_acquire()), "permits"),
        (refused_setting(of(2).permits(3).try_acquire()), "permits"),
        (refused_setting(of(200).permits(101).try_acquire()), "permits"),
        (refused_setting(held_longer.try_acquire()), "min_hold"),
        (refused_setting(reader.steal()), "the operation"),
        (refused_setting(reader.once(&Period::named("once"))), "the operation"),
        (refused_setting(lock().once(&Period::named("v7\r"))), "period"),
        (refused_setting(LockSet::of(lock(), reader).try_acquire()), "the lock key"),
    ];
    for (refused, expected) in of_shares {
        assert_eq!(refused, expected);
    }

    let too_many: Vec<_> = (0..1_025).map(|nth| format!("{}-{nth}", at.key)).collect();
    for keys in [&[][..], &too_many] {
        assert_eq!(refused_setting(client.lock_all(keys).try_acquire()), "the number of locks");
    }
    let mixed = LockSet::of(lock(), at.client().lock(&too_many[0]));
    assert_eq!(refused_setting(mixed.try_acquire()), "the lock key");
    for value in ["x".repeat(193), "\u{e9}".repeat(33)] {
        let campaign = client.election(&at.key).campaign(&value);
        assert_eq!(refused_setting(campaign), "the leader's value");
    }
    for lock in [
        client.lock(format!("{{{}}}:tenure.shares", at.key)),
        client.with_prefix(&format!("{{{}}}:tenure", at.key)).lock(":shares"),
        client.with_prefix(&"x".repeat(65_536)).lock("x"),
        client.with_prefix("lock:\r").lock(&at.key),
        client.with_prefix("\"app:\"").with_prefix("lock:").lock(&at.key),
        client.with_prefix("app:").with_prefix("\u{feff}lock:").lock(&at.key),
    ] {
        let errors = refusals(&lock);
        assert!(errors.iter().all(|error| matches!(error, ConfigError::Key(_))), "{errors:?}");
    }
    assert_eq!(lock().inspect().unwrap().last_number, None, "something was sent");
}

pub(super) fn the_options_of_a_client_are_the_defaults_of_its_locks(at: &Place) {
    let plain = at.client();
    let options = patient().label("billing").max_wait(ms(0));
    let client = plain.with_options(options.clone());
    assert_eq!(plain.lock(&at.key).options(), &patient());
    for lock in [
        client.with_prefix("tenant:").lock(&at.key),
        client.semaphore(&at.key, 2).permit(),
        client.rw_lock(&at.key).read(),
    ] {
        assert_eq!(lock.options(), &options);
    }

    let guard = client.lock(&at.key).acquire_within(LIMIT).unwrap();
    let refused = client.lock(&at.key).acquire();
    let Err(AcquireError::TimedOut { holder, .. }) = refused else { panic!("{refused:?}") };
    assert!(holder.to_string().contains("billing"), "{holder}");
    guard.release().unwrap();

    let bad = plain.with_options(LockOptions::new().ttl(ms(0)));
    assert!(matches!(bad.nodes(), Err(InspectError::Config { .. })));
}
