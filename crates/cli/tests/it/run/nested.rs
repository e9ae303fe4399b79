//! A `tenure run` inside the command of another.

use std::fs;

use rustix::process::Signal;
use tenure_testkit::cli::{PATIENCE, at, controlled_script, is_free, key, shared};
use tenure_testkit::{Server, ServerKind, TempDir, Tenure, eventually};

use crate::TENURE;

#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn inside_the_command_the_lock_is_busy_and_stays_held() {
    let key = key();
    let script = "$T run -n $TENURE_KEY echo ran; echo $?; $T leader $TENURE_KEY";
    let ran = at(&shared().url(), "run --label outer").args([&key]).sh(script).run();
    ran.code(0).stdout("75\nouter\n").mentions(&["is held by outer for "]);
    assert!(is_free(shared(), &key));
}

/// The outer command ends only when the server knows that the inner tool has gone. The scenario
/// `a_nested_wait_that_is_cancelled_leaves_no_lock` has a release that comes earlier.
#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn waiting_for_ones_own_lock_is_reported_and_can_be_cancelled() {
    let key = key();
    let dir = TempDir::new();
    let (_, done, wait) = controlled_script(&dir);
    let script = format!("trap : TERM; $T run $TENURE_KEY echo ran; echo $?; {wait}");
    let running = at(&shared().url(), "run --ttl 10m").args([&key]).sh(&script).start();
    let message = running.first_words();
    assert!(message.contains("it waits for itself"), "{message}");
    running.signal(Signal::TERM);
    running.lines(1);
    eventually(PATIENCE, "nobody waits", || {
        at(&shared().url(), "status --json").args([&key]).run().stdout.contains("\"waiting\":0,")
    });
    fs::write(done, "").unwrap();
    let ran = running.wait().code(0).stdout("143\n");
    assert_eq!(ran.stderr, message);
    assert!(is_free(shared(), &key));
}

#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn a_wait_for_the_lock_of_an_outer_but_one_run_is_reported() {
    let one = key();
    let two = key();
    let url = shared().url();
    let inner = [&one, TENURE, "run", &two, TENURE, "run", &one, "true"];
    let running = Tenure::to("run").url(&url).args(inner).start();
    let message = running.first_words();
    assert!(message.contains(&one) && message.contains("it waits for itself"), "{message}");
    running.signal(Signal::TERM);
    running.wait().code(143);
}

#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn the_same_key_on_another_server_is_another_lock() {
    let key = key();
    let other = Server::start(ServerKind::Redis70);
    let held = Tenure::to("acquire").server(&other).args(["--ttl", "60", "--label", "somebody"]);
    held.args([&key]).run().code(0);
    let url = other.url();
    let inner = [&key, TENURE, "run", "-v", "--server", &url, &key, "true"];
    let running = Tenure::to("run").server(shared()).args(inner).start();
    let message = running.first_words();
    assert!(message.contains("is held by somebody"), "{message}");
    assert!(!message.contains(';'), "more than the holder: {message}");
    running.signal(Signal::TERM);
    running.wait().code(143);
}
