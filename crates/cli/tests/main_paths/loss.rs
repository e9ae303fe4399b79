//! A lock that is lost while the command runs.

use tenure_testkit::cli::{OBEDIENT, is_free, key, shared};
use tenure_testkit::{Process, Tenure};

/// Runs [`OBEDIENT`] under the lock, and waits until it handles SIGTERM.
fn start_obedient(arguments: &[&str]) -> Process {
    let running = Tenure::to("run").server(shared()).args(arguments).sh(OBEDIENT).start();
    running.lines(1);
    running
}

#[test]
fn a_deleted_key_ends_the_command_and_is_not_recreated() {
    let key = key();
    let mut monitor = shared().monitor();
    let running = start_obedient(&["--ttl", "10m", &key]);
    shared().cmd(&["DEL", &key]);
    running.wait().code(70).stdout("ready\nTERM\n").mentions(&["lost the lock", &key, "gone"]);
    assert!(is_free(shared(), &key));
    let grants = monitor.so_far();
    let grants = grants.iter().filter(|line| line.contains("lua") && line.contains("\"SET\""));
    let ours = grants.filter(|line| line.contains(&format!("\"{key}\""))).count();
    assert_eq!(ours, 1, "it was granted once");
}

#[test]
fn a_command_for_losses_runs_after_the_other_has_ended() {
    let key = key();
    let on_lost = "echo $TENURE_KEY: $TENURE_LOST";
    let running = start_obedient(&["--ttl", "10m", "--on-lost", on_lost, &key]);
    shared().cmd(&["DEL", &key]);
    let ran = running.wait().code(70);
    assert!(ran.stdout.starts_with(&format!("ready\nTERM\n{key}: ")), "{}", ran.stdout);
}

#[test]
fn another_holder_is_named_and_left_alone() {
    let key = key();
    let running = start_obedient(&["--ttl", "10m", &key]);
    shared().cmd(&["SET", &key, "somebody", "PX", "600000"]);
    let ran = running.wait().code(70).stdout("ready\nTERM\n");
    ran.mentions(&["lost the lock", &key, "another library's value of 8 bytes"]);
    assert!(!is_free(shared(), &key));
}
