//! A signal ends a wrapper at once, while its worker still drains.

use std::{fs, path::Path};

use rustix::process::{Signal, kill_process};
use tenure_testkit::cli::{PATIENCE, expiry_ms, is_free, is_running, key, pid_in, shared};
use tenure_testkit::{TempDir, Tenure, eventually};

/// A script with a worker that notes each signal, and ends once the file `done` exists.
fn wrapper(directory: &Path, before: &str) -> String {
    let worker = "trap 'echo >> signals' TERM HUP; echo $$ > pid; \
                  while [ -e pid ] && [ ! -e done ]; do sleep 0.02; done";
    fs::write(directory.join("worker"), worker).unwrap();
    format!("cd {}; exec >/dev/null 2>&1; {before} sh worker & wait", directory.display())
}

#[test]
fn the_lock_is_kept_and_renewed_until_the_worker_has_drained() {
    for (verb, signal, trap, code) in [
        (&["run"][..], Signal::TERM, "", 143),
        (&["run"], Signal::HUP, "", 129),
        (&["elect"], Signal::TERM, "trap 'exit 0' TERM;", 0),
        (&["once", "--every", "1d"], Signal::TERM, "", 143),
    ] {
        let key = key();
        let dir = TempDir::new();
        let script = wrapper(dir.path(), trap);
        let tool = Tenure::to(verb[0]).server(shared()).args(&verb[1..]);
        let running = tool.args(["--ttl", "8s", &key]).sh(&script).start();
        let worker = pid_in(&dir.path().join("pid"));

        running.signal(signal);

        running.until_it_says("keeping the lock until");
        let expiry = expiry_ms(shared(), &key);
        assert!(expiry > 0, "{verb:?}");
        // Once is enough, since it takes a third of the TTL.
        if signal == Signal::HUP {
            eventually(PATIENCE, "the lock is renewed", || expiry_ms(shared(), &key) > expiry);
        }
        assert!(is_running(worker));
        fs::write(dir.path().join("done"), "").unwrap();
        running.wait().code(code);
        assert_eq!(fs::read_to_string(dir.path().join("signals")).unwrap(), "\n");
        assert!(is_free(shared(), &key), "{verb:?}");
    }
}

#[test]
fn a_stopped_worker_is_continued_so_that_it_can_end() {
    let key = key();
    let dir = TempDir::new();
    let script = wrapper(dir.path(), "");
    let running = Tenure::to("run").server(shared()).args([&key]).sh(&script).start();
    let worker = pid_in(&dir.path().join("pid"));
    kill_process(worker, Signal::STOP).unwrap();
    fs::write(dir.path().join("done"), "").unwrap();

    running.signal(Signal::TERM);

    running.wait().code(143);
    assert!(is_free(shared(), &key));
}
