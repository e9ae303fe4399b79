//! The memory that an idle waiter takes.

use tenure::Client;

use crate::LIMIT;

/// Ten thousand of them take megabytes.
#[test]
fn the_future_of_a_caller_that_waits_is_small() {
    let client = Client::connect("memory://").unwrap();
    let lock = client.lock("k");
    let acquire = lock.acquire();
    let within = lock.acquire_within(LIMIT);
    let sizes = [size_of_val(&lock), size_of_val(&acquire), size_of_val(&within)];
    assert!(sizes.iter().all(|size| *size <= 512), "{sizes:?}");
}
