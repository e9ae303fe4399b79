//! A release's command queues as a writer between today's readers.

use tenure_testkit::{Deployment, ServerKind, Setup};

use crate::releases::jobs::{Jobs, KEY, end};
use crate::releases::versions::{Versions, frozen_server};

pub(super) fn at_a_server(versions: &Versions) {
    for kind in ServerKind::ALL {
        assert_queues_between_readers(versions, &frozen_server(kind));
    }
}

pub(super) fn at_a_store(versions: &Versions) {
    assert_queues_between_readers(versions, &Deployment::start(Setup::Store));
}

/// The journal of the jobs shows an overlap, and a fencing token that has not grown.
fn assert_queues_between_readers(versions: &Versions, place: &Deployment) {
    let Versions { old, today, .. } = versions;
    let jobs = Jobs::at(&place.url());
    let read = |label| jobs.start(today, "run --shared --ttl 1h", label);
    let try_to_read = || today.run(&place.url(), &format!("run --shared -n {KEY} true"));

    let earlier = read("earlier");
    jobs.wait_for_begin("earlier");
    try_to_read().code(0);
    let writer = jobs.queue(old, "writer");
    try_to_read().code(75);
    let later = read("later");
    jobs.wait_for_place(today, "later");
    assert_eq!(jobs.labels(), ["earlier"]);

    end(earlier);
    jobs.wait_for_holds(2);
    try_to_read().code(75);
    assert_eq!(jobs.labels(), ["earlier", "writer"]);

    end(writer);
    jobs.wait_for_begin("later");
    try_to_read().code(0);
    end(later);
    assert_eq!(jobs.labels(), ["earlier", "writer", "later"]);
}
