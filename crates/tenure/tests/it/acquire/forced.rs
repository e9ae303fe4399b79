//! Taking a lock by force: data that is not a lock stays.

use tenure::{
    Holder, blocking,
    error::{AcquireError, InspectError},
};

use crate::servers::{any, exists};

/// Values that no lock library writes, and how to write them.
const DATA: [(&str, &[&str]); 6] = [
    ("a value of type hash", &["HSET", "KEY", "a", "1"]),
    ("a value of type list", &["RPUSH", "KEY", "a"]),
    ("a value of type zset", &["ZADD", "KEY", "1", "a"]),
    ("a value of 10 bytes", &["SET", "KEY", "{\"user\":1}", "EX", "600"]),
    ("a value of 6 bytes", &["SET", "KEY", "<xml/>"]),
    ("a value of 0 bytes", &["SET", "KEY", ""]),
];

#[test]
fn data_at_the_key_is_deleted_only_on_request() {
    let client = blocking::Client::connect(&any().url()).unwrap();
    for (index, (found, write)) in DATA.into_iter().enumerate() {
        for steals in [true, false] {
            let key = format!("data {index} {steals}");
            let write: Vec<_> =
                write.iter().map(|word| if *word == "KEY" { key.as_str() } else { word }).collect();
            any().cmd(&write);
            let before = any().cmd(&["DUMP", &key]);
            let lock = client.lock(&key);
            let words = if steals {
                let error = lock.steal().unwrap_err();
                assert!(matches!(error, AcquireError::NotALock { .. }), "{found}: {error:?}");
                error.to_string()
            } else {
                let error = lock.force_release().unwrap_err();
                assert!(matches!(error, InspectError::NotALock { .. }), "{found}: {error:?}");
                error.to_string()
            };
            assert!(words.contains(found), "{words}");
            assert_eq!(any().cmd(&["DUMP", &key]), before, "{found}: it stays as it was");
            let lock = lock.with_options(lock.options().clone().overwrite_data(true));
            if steals {
                lock.steal().unwrap().release().unwrap();
            } else {
                assert!(lock.force_release().unwrap().is_some(), "{found}");
            }
            assert!(!exists(any(), &key), "{found}");
        }
    }
}

/// These calls exist for locks of other libraries, including locks without an expiry.
#[test]
fn a_value_that_may_be_a_foreign_lock_can_be_taken_by_force() {
    let client = blocking::Client::connect(&any().url()).unwrap();
    let raw = [0xfe_u8; 20];
    let values: [&[u8]; 4] = [b"1", b"0123456789abcdef", b"10.0.0.7:4711/job", &raw];
    for (index, value) in values.into_iter().enumerate() {
        let key = format!("lock of others {index}");
        any().cmd(&[b"SET", key.as_bytes(), value]);
        let was = client.lock(&key).force_release().unwrap();
        assert_eq!(was, Some(Holder::Foreign(value.into())));
        any().cmd(&[b"SET", key.as_bytes(), value]);
        client.lock(&key).steal().unwrap().release().unwrap();
    }
}
