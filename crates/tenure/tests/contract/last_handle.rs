//! The end of a client's last handle. Unlike the other cases, this one meets a real deadline.

use super::{place::Place, subject::Client};

/// The end of the last handle waits until the release is written, but only for 250 ms of real time.
pub(super) fn a_guard_that_outlives_its_client_releases_when_it_is_dropped(at: &Place) {
    let witness = at.client().lock(&at.key);
    let client = Client::connect(at.way, &at.address());
    let guard = client.lock(&at.key).acquire().unwrap();
    at.all_catch_up(&client.lock(&at.key));
    drop(client);
    assert!(witness.inspect().unwrap().held.is_some());
    drop(guard);
    at.becomes_free();
}
