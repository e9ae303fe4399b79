//! Holders of other libraries: they exclude us, we exclude them, and we never change their data.

use tenure::{Holder, LockOptions, blocking::Client, error::AcquireError};
use tenure_testkit::unique_key;

use crate::{
    by_hand, ms,
    servers::{any, exists, get, pttl, put},
};

#[test]
fn a_hand_written_lock_and_ours_exclude_each_other() {
    let key = unique_key("by-hand");
    let client = Client::connect(&any().url()).unwrap();
    let lock = client.lock(&key);

    let guard = lock.acquire().unwrap();
    assert!(by_hand::set(any(), &key, "theirs").is_nil());
    assert_eq!(by_hand::release(any(), &key, "theirs"), 0);
    guard.release().unwrap();

    assert!(by_hand::set(any(), &key, "theirs").is_ok());
    assert!(lock.try_acquire().unwrap().is_none());
    let missed = lock.acquire_within(ms(0));
    let Err(AcquireError::TimedOut { holder, .. }) = missed else { panic!("{missed:?}") };
    assert_eq!(holder, Holder::Foreign(b"theirs"[..].into()));
    assert_eq!(get(any(), &key).text(), Some("theirs"));
    assert_eq!(by_hand::release(any(), &key, "theirs"), 1);
    lock.try_acquire().unwrap().expect("free again").release().unwrap();
}

/// The value of another library may contain any characters, and is shown escaped.
#[test]
fn foreign_values_of_any_bytes_are_reported_unchanged() {
    let key = unique_key("bytes");
    let client = Client::connect(&any().url()).unwrap();
    let walrus: Vec<u8> = (0..32).map(|n| n * 8 + 7).collect();
    let no_label = format!("{}@a b", "0".repeat(32));
    for value in [&walrus[..], b"", b"@", b"\r\n\0\x1b[31m", no_label.as_bytes()] {
        assert!(any().cmd(&[b"SET", key.as_bytes(), value, b"PX", b"60000"]).is_ok());
        let lock = client.lock(&key);
        let holder = lock.inspect().unwrap().held.unwrap().holder;
        assert_eq!(holder, Holder::Foreign(value.into()));
        assert!(!holder.with_value().contains(char::is_control), "{holder}");
        assert!(lock.try_acquire().unwrap().is_none());
        assert_eq!(any().cmd(&["GET", &key]).bytes(), Some(value));
    }
    assert_eq!(any().cmd(&["DEL", &key]).int(), 1);
}

/// A sorted set by Symfony and a hash by Redisson are not our locks, whichever library wrote them.
#[test]
fn values_of_other_types_are_left_alone_and_nobody_waits_for_them() {
    let client = Client::connect(&any().url()).unwrap();
    for (kind, words) in [
        ("zset", &["ZADD", "K", "1", "token", "2", "__write__"][..]),
        ("hash", &["HSET", "K", "uuid:1", "1"]),
        ("list", &["RPUSH", "K", "x"]),
        ("set", &["SADD", "K", "x"]),
    ] {
        let key = unique_key("types");
        put(words, &key);
        assert_eq!(any().cmd(&["PEXPIRE", &key, "60000"]).int(), 1);
        let before = any().cmd(&["DUMP", &key]);
        let lock = client.lock(&key);
        let held = lock.inspect().unwrap().held.unwrap();
        assert_eq!(held.holder, Holder::ForeignType(kind.into()));
        assert!(held.holder.is_foreign());
        // It never becomes a lock, so nobody waits for it.
        for refused in [lock.try_acquire().map(drop), lock.acquire().map(drop)] {
            let found = Holder::ForeignType(kind.into());
            assert!(
                matches!(&refused, Err(AcquireError::NotALock { found: is, .. }) if *is == found),
                "{kind}: {refused:?}"
            );
        }
        assert!(lock.force_release().is_err(), "{kind}");
        assert_eq!(any().cmd(&["DUMP", &key]), before, "{kind} was touched");
        assert!(pttl(any(), &key) > 30_000, "{kind}");
        // By force, if the user asks for it.
        let lock = lock.with_options(LockOptions::new().overwrite_data(true));
        assert_eq!(lock.force_release().unwrap(), Some(Holder::ForeignType(kind.into())));
        assert!(!exists(any(), &key));
    }
}
