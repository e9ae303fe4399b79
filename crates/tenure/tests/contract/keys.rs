//! Unusual keys, and unexpected values at them.

use tenure::{TtlLeft, error::AcquireError};

use super::{
    place::{Place, Store},
    subject::patient,
};
use crate::secs;

pub(super) fn odd_keys_are_used_exactly_as_given(at: &Place) {
    let name = at.key.as_bytes();
    let long = vec![b'x'; 64 * 1024 - name.len()];
    let client = at.client();
    for part in [
        &b"\0"[..],
        b"\r\n",
        b" a  b ",
        b"\xff\xfe\x80",
        "\u{1f512}\u{9501}".as_bytes(),
        b"{tag}",
        b"a}b",
        b"{}",
        b"}{",
        b"*[a-z]?",
        b"\"'\\",
        &long,
    ] {
        let key = [name, part].concat();
        let lock = client.lock(&key);
        assert_eq!(lock.key().unwrap().as_bytes(), key);
        // No other key is in the slot of one that has a `}` but no hash tag.
        if matches!(at.store, Store::Cluster | Store::Shards(_))
            && part.contains(&b'}')
            && part != b"{tag}"
        {
            let error = lock.acquire().unwrap_err();
            assert!(matches!(error, AcquireError::Config { .. }), "{error}");
            assert!(error.to_string().contains("needs a hash tag"), "{error}");
            continue;
        }
        let guard = lock.acquire().unwrap();
        assert_eq!(guard.key().as_bytes(), key);
        assert!(lock.try_acquire().unwrap().is_none(), "{:?} twice", guard.key());
        guard.extend(secs(20)).unwrap();
        if let Some(server) = at.server() {
            assert_eq!(
                server.cmd(&[&b"GET"[..], &key]).bytes(),
                Some(guard.token().as_bytes()),
                "{:?}",
                guard.key(),
            );
        }
        guard.release().unwrap();
        assert!(lock.inspect().unwrap().held.is_none());
    }
}

pub(super) fn inspect_reports_what_is_at_the_key(at: &Place) {
    let client = at.client();
    let lock = client.lock(&at.key).with_options(patient().label("x").ttl(secs(20)));
    let nothing = lock.inspect().unwrap();
    assert_eq!((nothing.held, nothing.last_number), (None, None));
    let guard = lock.acquire().unwrap();
    let inspection = lock.inspect().unwrap();
    let held = inspection.held.unwrap();
    assert_eq!(held.holder.to_string(), "x");
    assert!(matches!(held.ttl_left, TtlLeft::Ends(left) if left > secs(10) && left <= secs(20)));
    assert_eq!(inspection.last_number, Some(guard.fencing_token()));
    let fencing_token = guard.fencing_token();
    guard.release().unwrap();
    let free = lock.inspect().unwrap();
    // The fencing token outlives the lease, since the next one must be larger.
    assert_eq!((free.held, free.last_number), (None, Some(fencing_token)));
}

pub(super) fn similar_names_are_separate_locks_behind_a_prefix(at: &Place) {
    let names = ["a", "A", "{a}", "{a}b", "a\0", "a\n", "\u{e9}", "e\u{301}", "\u{9501}"];
    let client = at.client();
    let has_shares = !at.refuses_shares(&client.semaphore(&at.key, 1).permit());
    for prefix in [at.key.clone(), format!("{{{}}}", at.key)] {
        let tenant = client.with_prefix(&prefix).with_prefix(":7:");
        let hold = |name: &str| {
            let lock =
                if has_shares { tenant.semaphore(name, 1).permit() } else { tenant.lock(name) };
            let guard = lock.try_acquire().unwrap().expect("no other name holds it");
            let full = format!("{prefix}:7:{name}");
            assert_eq!(guard.key().as_bytes(), full.as_bytes());
            assert!(client.lock(&full).try_acquire().unwrap().is_none(), "{full:?}");
            guard
        };
        for guard in names.map(hold) {
            guard.release().unwrap();
        }
    }
}
