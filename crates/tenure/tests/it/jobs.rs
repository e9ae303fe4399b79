//! A job that runs once per period, on a server whose memory is full.

use tenure::{
    JobState,
    job::{Once, Period},
};
use tenure_testkit::Server;

use crate::{
    LONG,
    servers::{connect, with_each_kind},
};

#[test]
fn a_server_that_a_job_has_filled_records_its_success_and_its_minimum_hold() {
    with_each_kind(|kind| {
        let server = Server::start(kind);
        let lock = connect(&server.url()).lock("job").ttl(LONG).min_hold(LONG).label("me");
        let Once::Due(run) = lock.once(&Period::named("today")).unwrap() else {
            panic!("it is not due")
        };
        assert!(server.cmd(&["CONFIG", "SET", "maxmemory", "1"]).is_ok());
        run.succeed().unwrap();
        let state = lock.last_run().unwrap().unwrap().state;
        assert!(matches!(state, JobState::Succeeded { .. }), "{state:?}");
        assert_eq!(lock.inspect().unwrap().held.unwrap().holder.to_string(), "me, cooling down");
    });
}
