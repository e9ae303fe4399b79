//! Scenarios in which the network loses a request or its reply.

use tenure_testkit::{PATIENCE, Proxy, eventually};

use super::scene::{LONG_TTL, Scene};
use crate::program::Program;
use crate::{Trouble, new_key};

/// The server grants the lock, and the client never hears of it.
pub(super) fn unanswered(scene: &Scene<'_>) -> Result<(), Trouble> {
    let key = new_key();
    let (proxies, mut program) = behind_proxies(scene, &key)?;
    proxies.iter().for_each(Proxy::drop_replies);
    program.order(&format!("try {key}"))?;
    scene.wait_for_grant(&key);

    program.expect_answer(&[UNAVAILABLE])?;
    cut_and_heal(&proxies);
    scene.wait_until_free(&key);
    Ok(())
}

/// A client that only repeated the attempt would find its own key, and report the lock as busy.
pub(super) fn cut_attempt(scene: &Scene<'_>) -> Result<(), Trouble> {
    let key = new_key();
    let (proxies, mut program) = behind_proxies(scene, &key)?;
    proxies.iter().for_each(Proxy::drop_replies);
    program.order(&format!("try {key}"))?;
    scene.wait_for_grant(&key);

    cut_and_heal(&proxies);
    if program.expect_answer(&["held", UNAVAILABLE])? == "held" {
        program.expect(&format!("release {key}"), "released")?;
    }
    scene.wait_until_free(&key);
    Ok(())
}

/// The key of the first attempt never expires, so the client must take it over or undo it.
pub(super) fn cut_acquisition(scene: &Scene<'_>) -> Result<(), Trouble> {
    let key = new_key();
    let (proxies, mut program) = behind_proxies(scene, &key)?;
    proxies.iter().for_each(Proxy::drop_replies);
    program.order(&format!("acquire {key}"))?;
    scene.wait_for_grant(&key);

    cut_and_heal(&proxies);
    program.expect_answer(&["held"])?;
    program.expect(&format!("release {key}"), "released")?;
    scene.wait_until_free(&key);
    Ok(())
}

/// The request never arrives, so the client must repeat it.
pub(super) fn cut_release(scene: &Scene<'_>) -> Result<(), Trouble> {
    let key = new_key();
    let (proxies, mut program) = behind_proxies(scene, &key)?;
    begin_release(&proxies, &mut program, &key)?;

    cut_and_heal(&proxies);
    program.expect_answer(&["released", UNAVAILABLE])?;
    scene.wait_until_free(&key);
    Ok(())
}

/// redis/redis-py #3847: a task that was cancelled during its release left the key for its TTL.
pub(super) fn cancelled_release(scene: &Scene<'_>) -> Result<(), Trouble> {
    let key = new_key();
    let (proxies, mut program) = behind_proxies(scene, &key)?;
    begin_release(&proxies, &mut program, &key)?;

    program.order("cancel")?;
    // On a busy host, the time limit of the release may come first.
    program.expect_answer(&["cancelled", UNAVAILABLE])?;
    // The request is lost as well, so the key goes only if the release outlives its caller.
    cut_and_heal(&proxies);
    scene.wait_until_free(&key);
    Ok(())
}

/// Starts a program that has connected and loaded its scripts, so that a fault meets the next call.
fn behind_proxies(scene: &Scene<'_>, key: &str) -> Result<(Vec<Proxy>, Program), Trouble> {
    let (proxies, mut program) = scene.start_behind_proxies(key)?;
    for order in ["acquire", "try"] {
        // In the same slot of a cluster.
        let other_key = format!("{{{key}}}{order}");
        program.expect(&format!("{order} {other_key}"), "held")?;
        program.expect(&format!("release {other_key}"), "released")?;
    }
    Ok((proxies, program))
}

/// Acquires the lock, and returns when a proxy holds back its release.
fn begin_release(proxies: &[Proxy], program: &mut Program, key: &str) -> Result<(), Trouble> {
    program.expect(&format!("acquire {key}"), "held")?;
    for proxy in proxies {
        proxy.delay_requests(LONG_TTL);
    }
    program.order(&format!("release {key}"))?;
    eventually(PATIENCE, "the release is on its way", || {
        proxies.iter().any(|proxy| proxy.scripts_on_the_way() > 0)
    });
    Ok(())
}

/// Ends all connections, with what is on its way in them, and then the faults.
fn cut_and_heal(proxies: &[Proxy]) {
    // A connection that began between the cut and the healing would lose a part of its replies.
    proxies.iter().for_each(Proxy::refuse);
    proxies.iter().for_each(Proxy::cut);
    proxies.iter().for_each(Proxy::heal);
}

const UNAVAILABLE: &str = "failed unavailable";
