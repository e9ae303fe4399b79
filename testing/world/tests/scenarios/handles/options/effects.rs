//! What the caller, the servers and other clients see of an option. None of it is true by default.

use std::time::Duration;

use tenure::{LockKey, LossReason, error::AcquireError};
use tenure_core::wire;
use tenure_world::{Server, timeout};

use super::members::{Held, KEY, Stage};
use crate::{ms, secs};

type Seen = Result<bool, AcquireError>;

pub(super) fn keys_last_77_s(stage: &Stage) -> Seen {
    let _held = stage.hold()?;
    Ok(stage.everywhere(|server, key| (76_900..=77_001).contains(&server.pttl(key))))
}

pub(super) fn gives_up_after_2_s(stage: &Stage) -> Seen {
    let world = &stage.world;
    let bob = world.client("bob", &stage.url);
    let lock = bob.lock(KEY);
    let _holding_or_waiting = bob.start(async move { lock.acquire().await });
    world.advance(ms(10));
    let began = world.now();

    match world.finish(timeout(secs(5), stage.acquire(stage.options.clone()))) {
        Some(Err(AcquireError::TimedOut { .. })) => {
            Ok((secs(2)..ms(2_010)).contains(&(world.now() - began)))
        }
        Some(Err(error)) => Err(error),
        Some(Ok(_)) | None => Ok(false),
    }
}

pub(super) fn ends_with_its_ttl(stage: &Stage) -> Seen {
    let held = stage.hold()?;
    stage.world.advance(ms(10_010));
    Ok(is_lost(&held, &LossReason::Expired) && stage.everywhere(|server, key| !server.exists(key)))
}

pub(super) fn is_lost_after_3_s(stage: &Stage) -> Seen {
    let held = stage.hold()?;
    stage.world.advance(ms(2_990));
    let was_held = held.leases().iter().all(|lease| lease.ensure_held().is_ok());
    stage.world.advance(ms(20));
    Ok(was_held && is_lost(&held, &LossReason::MaxHold))
}

fn is_lost(held: &Held, reason: &LossReason) -> bool {
    held.leases().iter().all(|lease| lease.ensure_held().is_err_and(|loss| loss.reason == *reason))
}

pub(super) fn keys_stay_for_5_s(stage: &Stage) -> Seen {
    stage.world.finish(stage.hold()?.release());
    stage.world.advance(ms(4_990));
    let have_stayed = stage.everywhere(|server, key| server.exists(key));
    stage.world.advance(ms(100));
    Ok(have_stayed && stage.everywhere(|server, key| !server.exists(key)))
}

/// Whether one attempt fails with these words if each reply takes 200 ms.
pub(super) fn rejects_a_slow_grant(stage: &Stage, error_text: &str) -> Seen {
    stage.alice.route_to(stage.first_server()).delay_replies(ms(200));

    match stage.world.finish(stage.acquire(stage.options.clone().max_wait(Duration::ZERO))) {
        Ok(_) => Ok(false),
        Err(AcquireError::NoQuorum(none)) if none.to_string().contains(error_text) => Ok(true),
        Err(error) => Err(error),
    }
}

pub(super) fn extends_to_60_s(stage: &Stage) -> Seen {
    let held = stage.hold()?;
    Ok(held.leases().iter().all(|lease| stage.world.finish(lease.extend(secs(60))).is_ok()))
}

pub(super) fn deleted_keys_stay_deleted(stage: &Stage) -> Seen {
    let _held = stage.hold()?;
    let server = stage.first_server();
    for key in stage.keys() {
        server.cmd(&["DEL", key]);
    }
    stage.world.advance(secs(8));
    Ok(stage.keys().iter().all(|key| !server.exists(key)))
}

pub(super) fn fencing_tokens_stay_for_an_hour(stage: &Stage) -> Seen {
    stage.world.finish(stage.hold()?.release());
    let remembers =
        |server: &Server, key: &str| server.exists(wire::fence_key(&LockKey::new(key).unwrap()));
    stage.world.advance(secs(3_590));
    let have_stayed = stage.everywhere(remembers);
    stage.world.advance(secs(30));
    Ok(have_stayed && stage.everywhere(|server, key| !remembers(server, key)))
}

/// The member's release plans the turn, so the lock stays free after its successor's.
pub(super) fn other_libraries_get_a_turn(stage: &Stage) -> Seen {
    let world = &stage.world;
    let server = stage.first_server();
    let held = stage.hold()?;
    let bob = world.client("bob", &stage.url);
    let wait = || {
        let lock = bob.lock(KEY);
        let waiting = bob.start(async move { lock.acquire().await.unwrap() });
        world.advance(ms(10));
        waiting
    };
    let successor = wait();
    world.finish(held.release());
    let guard = world.finish(successor);
    world.advance(ms(200));
    let _behind_the_turn = wait();

    world.finish(guard.release()).unwrap();

    Ok(!server.exists(KEY) && server.waiters(KEY).len() == 1)
}

pub(super) fn others_see_billing(stage: &Stage) -> Seen {
    let _held = stage.hold()?;
    Ok(stage.everywhere(|server, key| server.holders(key).concat().contains("billing")))
}

/// Events have the same class as metrics.
pub(super) fn counts_as_reports(stage: &Stage) -> Seen {
    stage.world.finish(stage.hold()?.release());
    let mut logs = stage.world.logs();
    logs.retain(|event| event.fields.get("class").is_some_and(|class| class == "reports"));
    let count = |message| logs.iter().filter(|event| event.message == message).count();
    Ok(count("acquired") == stage.keys().len() && count("released") == stage.keys().len())
}

/// Only a [`tenure::Lock`] can force a release. Any other member acquires.
#[expect(clippy::unnecessary_wraps, reason = "the table needs one signature")]
pub(super) fn destroys_data(stage: &Stage) -> Seen {
    const DATA: &str = r#"{"balance":7}"#;
    let server = stage.first_server();
    server.cmd(&["SET", KEY, DATA]);

    match stage.as_lock(stage.options.clone()) {
        Some(lock) => drop(stage.world.finish(lock.force_release())),
        None => drop(stage.world.finish(stage.acquire(stage.options.clone()))),
    }

    stage.world.advance(ms(10));
    Ok(server.get(KEY).as_deref() != Some(DATA))
}
