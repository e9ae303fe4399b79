//! The examples of the crate do what they say, with and without a server.

use tenure_testkit::TempDir;

use crate::servers;

#[expect(dead_code, reason = "its `main` is for people")]
#[path = "../../../examples/fenced_write.rs"]
mod fenced_write;
#[expect(dead_code, reason = "its `main` is for people")]
#[path = "../../../examples/threads.rs"]
mod threads;

#[test]
fn a_late_write_is_refused_by_the_database() {
    for address in ["memory://", &servers::any().url()] {
        assert_eq!(fenced_write::sell_twice(address).unwrap(), (true, 99), "{address}");
    }
}

#[test]
fn threads_lose_no_write() {
    let dir = TempDir::new();
    for address in ["memory://", &servers::any().url()] {
        let counted = threads::count(address, &dir.path().join("number"));
        assert_eq!(counted.unwrap(), 80, "{address}");
    }
}
