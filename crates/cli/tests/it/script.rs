//! Locks for shell scripts: the queue in `status`, and the example of the manual.

use std::{path::Path, process::Command};

use tenure_testkit::cli::{PATIENCE, key, shared};
use tenure_testkit::{TempDir, Tenure, eventually};

use crate::TENURE;

fn to(command: &str) -> Tenure {
    Tenure::to(command).server(shared())
}

#[test]
fn status_lists_waiters_in_order() {
    let key = key();
    to("acquire").args(["--ttl", "60", "--label", "holder", &key]).run().code(0);
    let waiting = |count: usize| {
        let json = to("status").args(["--json", &key]).run().code(0).stdout;
        json.contains(&format!("\"waiting\":{count},"))
    };
    let mut running = Vec::new();
    for (count, label) in [(1, "first"), (2, "second one")] {
        let run = Tenure::to("run").server(shared()).args(["--label", label, &key]);
        running.push(run.sh("true").start());
        eventually(PATIENCE, "it waits", || waiting(count));
    }
    let words = to("status").args([&key]).run().code(0).silent().stdout;
    let lines: Vec<_> = words.lines().collect();
    assert!(lines[0].starts_with("held by holder for "), "{words}");
    assert!(lines[1].starts_with("first waits for "), "{words}");
    assert!(lines[2].starts_with("second one waits for "), "{words}");
    assert_eq!(lines.len(), 3, "{words}");
    let json = to("status").args(["--json", &key]).run().code(0).stdout;
    let (_, waiters) = json.split_once("\"waiters\":[{\"holder\":\"first\",").expect(&json);
    assert!(waiters.contains("},{\"holder\":\"second one\",\"waiting_ms\":"), "{json}");
    shared().cmd(&["DEL", &key]);
    // The lock was deleted by hand. The first waiter notices that by itself, and the second gets
    // the lock from the first.
    for run in running {
        run.wait().code(0).silent();
    }
    to("status").args([&key]).run().code(1).stdout("free\n");
}

#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn the_example_script_runs_under_the_lock_and_releases_it() {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/examples/nightly.sh");
    let dir = TempDir::new();
    let store = format!("file://{}", dir.path().join("locks.db").display());
    let bin = Path::new(TENURE).parent().unwrap();
    let path = format!("{}:{}", bin.display(), std::env::var("PATH").unwrap());
    for servers in [shared().url(), store] {
        let key = key();
        let run = || {
            let mut command = Command::new("sh");
            command.arg(&script).env("PATH", &path).env("NIGHTLY_KEY", &key);
            command.env("TENURE_SERVERS", &servers).current_dir(dir.path()).output().unwrap()
        };
        let ran = run();
        assert!(ran.status.success(), "{ran:?}");
        assert!(String::from_utf8_lossy(&ran.stdout).contains("report done"), "{ran:?}");
        let free = || Tenure::to("status").url(&servers).args([&key]).run();
        free().code(1).stdout("free\n");
        // If another client holds the lock, the script says so and does nothing.
        let acquire = Tenure::to("acquire").url(&servers).args(["--ttl", "60", &key]);
        let token = acquire.run().code(0).stdout;
        let ran = run();
        assert_eq!((ran.status.code(), ran.stdout.is_empty()), (Some(75), true), "{ran:?}");
        let release = Tenure::to("release").url(&servers).args(["--token", token.trim(), &key]);
        release.run().code(0);
    }
}
