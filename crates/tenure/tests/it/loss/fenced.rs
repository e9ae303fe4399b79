//! A holder that has lost its lock, and writes all the same.
#![expect(deprecated, reason = "`FENCED_SET` must keep working")]

use tenure::{FENCED_SET, blocking::LockGuard};
use tenure_testkit::unique_key;

use crate::{
    LIMIT, LONG,
    servers::{any, connect, get},
};

#[test]
fn a_fenced_key_refuses_the_write_of_a_former_holder() {
    let key = unique_key("lock");
    let fenced = unique_key("fenced");
    let largest = unique_key("largest");
    let is_written = |guard: &LockGuard, value| {
        let fencing_token = guard.fencing_token().to_string();
        let token = guard.token().as_str();
        any().cmd(&["EVAL", FENCED_SET, "2", &fenced, &largest, &fencing_token, token, value]).int()
            == 1
    };
    let acquire = || connect(&any().url()).lock(&key).ttl(LONG).acquire_within(LIMIT).unwrap();
    let former = acquire();
    assert!(is_written(&former, "early"));

    any().cmd(&["PEXPIRE", &key, "1"]);
    let next = acquire();

    assert!(is_written(&next, "late"));
    assert!(!is_written(&former, "stale"));
    assert_eq!(get(any(), &fenced).text(), Some("late"));
}
