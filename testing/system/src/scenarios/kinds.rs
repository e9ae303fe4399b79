//! Scenarios in which the Go client shares each kind of lock with today's command.

use std::process::Command;

use super::scene::{LONG_TTL, Scene};
use crate::program::Program;
use crate::releases::output;
use crate::{Trouble, installed, new_key};

/// Readers of both hold the lock together, and a writer of either waits for the other's reader.
pub(super) fn readers(scene: &Scene<'_>) -> Result<(), Trouble> {
    let key = new_key();
    let mut reader = scene.start(LONG_TTL)?;
    reader.expect("use reader", "set")?;
    reader.expect(&format!("try {key}"), "held")?;
    let job = start_job(scene, &["--shared", &key])?;
    job.expect_answer(&["held"])?;
    job.finish()?;

    let writing_job = start_job(scene, &[&key])?;
    scene.wait_for_waiters(&key, 1);
    reader.expect(&format!("release {key}"), "released")?;
    writing_job.expect_answer(&["held"])?;
    reader.order(&format!("acquire {key}"))?;
    scene.wait_for_waiters(&key, 1);
    let job = start_job(scene, &["--shared", &key])?;
    scene.wait_for_waiters(&key, 2);
    writing_job.finish()?;
    reader.expect_answer(&["held"])?;
    job.expect_answer(&["held"])?;
    reader.finish()?;

    let mut writer = scene.start(LONG_TTL)?;
    writer.order(&format!("acquire {key}"))?;
    scene.wait_for_waiters(&key, 1);
    job.finish()?;
    writer.expect_answer(&["held"]).map(drop)
}

/// Both count the other's permits, and take over the other's slots.
pub(super) fn permits(scene: &Scene<'_>) -> Result<(), Trouble> {
    let key = new_key();
    let small_job = start_job(scene, &["--limit", "3", &key])?;
    small_job.expect_answer(&["held [0]"])?;
    let mut program = scene.start(LONG_TTL)?;
    program.expect("use permits 2 3", "set")?;
    program.expect(&format!("try {key}"), "held")?;
    program.expect(&format!("slots {key}"), "slots [1 2]")?;

    let large_job = start_job(scene, &["--limit", "3", "--permits", "2", &key])?;
    scene.wait_for_waiters(&key, 1);
    program.expect(&format!("release {key}"), "released")?;
    large_job.expect_answer(&["held [1,2]"])?;
    small_job.finish()?;
    program.order(&format!("acquire {key}"))?;
    scene.wait_for_waiters(&key, 1);
    large_job.finish()?;
    program.expect_answer(&["held"])?;
    program.expect(&format!("slots {key}"), "slots [0 1]")
}

/// Both wait at the same key first, in whichever order they name the keys.
pub(super) fn sets(scene: &Scene<'_>) -> Result<(), Trouble> {
    let start = new_key();
    // In byte order, which is not that of the alphabet.
    let [first, second] = ["Z", "a"].map(|end| format!("{start}{end}"));
    let job = start_job(scene, &["--also", &second, &first])?;
    job.expect_answer(&["held"])?;
    let mut program = scene.start(LONG_TTL)?;
    program.order(&format!("acquire-all {second} {first}"))?;
    scene.wait_for_waiters(&first, 1);
    job.finish()?;
    program.expect_answer(&["held"])?;

    let job = start_job(scene, &["--also", &first, &second])?;
    for key in [&first, &second] {
        scene.wait_for_waiters(key, 1);
        program.expect(&format!("release {key}"), "released")?;
    }
    job.expect_answer(&["held"])?;
    job.finish()
}

pub(super) fn released_by_the_command(scene: &Scene<'_>) -> Result<(), Trouble> {
    for usage in [None, Some("use reader"), Some("use permits 2 3")] {
        let key = new_key();
        let mut program = scene.start(LONG_TTL)?;
        if let Some(usage) = usage {
            program.expect(usage, "set")?;
        }
        program.expect(&format!("acquire {key}"), "held")?;
        let token = program.ask(&format!("detach {key}"))?;
        program.finish()?;
        if !scene.has_key(&key) {
            return Err("the detached lock has ended with its client".into());
        }
        output(command(scene)?.args(["release", "--token", &token, &key]))?;
        scene.wait_until_free(&key);
    }
    Ok(())
}

pub(super) fn acquired_by_the_command(scene: &Scene<'_>) -> Result<(), Trouble> {
    let mut program = scene.start(LONG_TTL)?;
    for options in [&[][..], &["--shared"], &["--limit", "3", "--permits", "2"]] {
        let key = new_key();
        let printed = output(command(scene)?.args(["acquire", "--ttl", "1h", &key]).args(options))?;
        let token = printed.split_whitespace().next().ok_or("the command printed no token")?;
        program.expect(&format!("resume {key} {token}"), "held")?;
        program.expect(&format!("release {key}"), "released")?;
        scene.wait_until_free(&key);
        program.expect(&format!("resume {key} {token}"), "refused")?;
    }
    Ok(())
}

/// Starts `tenure run` with a job that prints `held [SLOTS]`, and ends with its input.
fn start_job(scene: &Scene<'_>, arguments: &[&str]) -> Result<Program, Trouble> {
    let mut command = command(scene)?;
    command.args(["run", "--ttl", "1h"]).args(arguments);
    command.args(["--", "sh", "-c", r#"echo "held [$TENURE_SLOT]"; cat"#]);
    Program::spawn("the command", command)
}

fn command(scene: &Scene<'_>) -> Result<Command, Trouble> {
    Ok(installed::command()?.command(&scene.url()))
}
