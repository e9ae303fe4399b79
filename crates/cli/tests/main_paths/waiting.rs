//! Waiting for a lock that another client holds.

use std::fs;

use tenure_testkit::cli::{is_free, key, shared, until_held};
use tenure_testkit::{TempDir, Tenure};

#[test]
fn by_default_all_run_in_turn_and_without_waiting_only_one_does() {
    let help = Tenure::to("run").args(["--help"]).run().code(0).stdout;
    assert!(help.starts_with("Wait for the lock, run a command"), "{help}");
    let key = key();
    let dir = TempDir::new();
    let go_on = dir.path().join("go_on");
    let script = format!("echo ran; while [ ! -e {} ]; do sleep 0.02; done", go_on.display());
    let start = |options: &[&str]| {
        let run = Tenure::to("run").server(shared()).args(options).args([&key]).sh(&script);
        run.start()
    };
    let first = start(&["-n"]);
    until_held(&key);
    let others: Vec<_> = (0..4).map(|_| start(&["-n"])).collect();
    for other in others {
        other.wait().code(75).stdout("");
    }
    let waiting: Vec<_> = (0..4).map(|_| start(&[])).collect();
    fs::write(&go_on, "").unwrap();
    first.wait().code(0).stdout("ran\n");
    for one in waiting {
        one.wait().code(0).stdout("ran\n").silent();
    }
}

#[test]
fn verbose_names_the_holder_while_waiting() {
    let key = key();
    shared().cmd(&["SET", &key, "somebody", "PX", "600000"]);
    let run = Tenure::to("run").server(shared()).args(["--verbose", &key]).sh("echo ran");
    let running = run.start();
    let message = running.first_words();
    assert!(
        message.contains("waiting for the lock") && message.contains("of 8 bytes"),
        "{message}"
    );
    shared().cmd(&["DEL", &key]);
    let ran = running.wait().code(0).stdout("ran\n");
    let lines: Vec<_> = ran.stderr.lines().collect();
    assert_eq!(lines.len(), 3, "{ran:?}");
    assert!(
        lines[1].contains("acquired the lock") && lines[1].contains(", fencing token "),
        "{ran:?}"
    );
    assert!(lines[2].contains("released the lock"), "{ran:?}");
    assert!(is_free(shared(), &key));
}
