//! Work whose lock is lost.

use std::{error::Error, future::pending, rc::Rc};

use tenure::{LossReason, error::RunError};
use tenure_world::World;

use crate::secs;

/// Async work is dropped at its next await, so the loss is the only result.
#[test]
fn a_loss_stops_the_work() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let lock = alice.lock("k").ttl(secs(3));
    let resource = Rc::new(());
    let work = async || {
        let _in_use = Rc::clone(&resource);
        assert_eq!(server.cmd(&["DEL", "k"]).int(), 1);
        pending::<()>().await;
    };

    let ended = world.finish(lock.run(|_| work()));

    assert_eq!(Rc::strong_count(&resource), 1, "the work is dropped");
    let Err(RunError::Lost { loss, output: None, .. }) = ended else { panic!("{ended:?}") };
    assert_eq!(loss.reason, LossReason::Gone);
    assert!(!server.exists("k"));

    // Work that can fail is dropped, too. The error names the lock and the reason.
    let ended: Result<(), Box<dyn Error>> = world.finish(lock.run_typed(async |_| {
        work().await;
        Ok(())
    }));

    assert_eq!(Rc::strong_count(&resource), 1, "the work is dropped");
    let error = ended.unwrap_err().to_string();
    assert!(error.starts_with("lost during the work: the lock \"k\" is no longer held"), "{error}");
    assert!(error.contains(&LossReason::Gone.to_string()), "{error}");
    assert!(!server.exists("k"));
}
