//! A `tenure run` inside the command of another.

use std::fs;

use rustix::process::Signal;
use tenure_testkit::{Server, ServerKind, TempDir, eventually};

use crate::{
    setups::{Setups, lose},
    tool::{PATIENCE, TENURE, Tenure, is_free, is_running, key, pid_in, shared},
};

#[test]
fn inside_the_command_the_lock_is_busy_and_stays_held() {
    let socket = shared().socket().unwrap().display().to_string();
    for options in ["-n", "--wait 1"] {
        let key = key();
        let url = shared().url();
        let script = format!(
            "{TENURE} run --server {url} {options} {key} echo ran; echo $?; \
             redis-cli -s {socket} EXISTS {key}"
        );
        let ran = Tenure::new().server(shared()).args(["--label", "outer", &key]).sh(&script).run();
        let ran = ran.code(0).stdout("75\n1\n");
        assert!(ran.stderr.lines().last().unwrap().contains("is held by outer for "), "{ran:?}");
        assert!(is_free(shared(), &key));
    }
}

#[test]
fn waiting_for_ones_own_lock_is_reported_and_can_be_cancelled() {
    let key = key();
    let url = shared().url();
    let inner = [TENURE, "run", "--ttl", "10m", "--server", &url, &key, "echo", "ran"];
    let running = Tenure::new().server(shared()).args(["--ttl", "10m", &key]).args(inner).start();
    let message = running.first_words();
    assert!(message.contains("it waits for itself"), "{message}");
    running.signal(Signal::TERM);
    let ran = running.wait().code(143).stdout("");
    assert_eq!(ran.stderr, message);
    // The inner tool waits only briefly to leave the queue, so it may get a provisional grant.
    eventually(PATIENCE, "the lock is free", || is_free(shared(), &key));
}

#[test]
fn a_wait_for_the_lock_of_an_outer_but_one_run_is_reported() {
    let one = key();
    let two = key();
    let url = shared().url();
    let inner = [&one, TENURE, "run", &two, TENURE, "run", &one, "true"];
    let running = Tenure::new().url(&url).args(inner).start();
    let message = running.first_words();
    assert!(message.contains(&one) && message.contains("it waits for itself"), "{message}");
    running.signal(Signal::TERM);
    running.wait().code(143);
}

#[test]
fn the_same_key_on_another_server_is_another_lock() {
    let key = key();
    let other = Server::start(ServerKind::Redis70);
    let held = Tenure::to("acquire").server(&other).args(["--ttl", "60", "--label", "somebody"]);
    held.args([&key]).run().code(0);
    let url = other.url();
    let inner = [&key, TENURE, "run", "-v", "--server", &url, &key, "true"];
    let running = Tenure::new().server(shared()).args(inner).start();
    let message = running.first_words();
    assert!(message.contains("is held by somebody"), "{message}");
    assert!(!message.contains(';'), "more than the holder: {message}");
    running.signal(Signal::TERM);
    running.wait().code(143);
}

/// The innermost command records its signals in one file, and its start in another.
const INNERMOST: &str = "trap 'echo TERM >> $D/signals' TERM; echo $$ > $D/pid.new; \
                         mv $D/pid.new $D/pid; while :; do sleep 0.02; done";

/// A command that ignores SIGTERM below one, two and three tools. The inner tools run in sessions
/// of their own, or not.
#[test]
fn inner_runs_end_their_commands_and_release_before_the_outer_lease_ends() {
    let setups = Setups::start();
    for (servers, depth, way) in [
        (&setups.urls[0], 1, ""),
        (&setups.urls[0], 1, "setsid -w"),
        (&setups.urls[0], 3, "setsid -w"),
        (&setups.urls[1], 1, "setsid -w"),
        (&setups.urls[2], 2, "setsid -w"),
    ] {
        let outer = key();
        let dir = TempDir::new();
        let inner: Vec<String> = (0..depth).map(|_| key()).collect();
        fs::write(dir.path().join("innermost"), INNERMOST).unwrap();
        let tools: String =
            inner.iter().map(|key| format!("{way} $T run --ttl 600 {key} ")).collect();
        // The shells' messages about the ends of their children are discarded.
        let script = format!(
            "echo $TENURE_TOKEN > $D/token; exec 2>/dev/null; {tools} sh $D/innermost; exit 0"
        );
        let run = Tenure::new().env("TENURE_SERVERS", servers).env("T", TENURE);
        let run = run.env("D", dir.path().to_str().unwrap());
        let options = ["--ttl", "20", "--kill-after", "3", &outer];
        let running = run.args(options).sh(&script).start();
        let innermost = pid_in(&dir.path().join("pid"));
        lose(servers, &outer, &dir.path().join("token"));
        let case = format!("{depth} inside, {way:?}, {servers}");
        let ran = running.wait().code(70);
        ran.mentions(&["lost the lock", &outer]);
        assert!(!is_running(innermost), "{case}");
        for key in &inner {
            let status = Tenure::to("status").env("TENURE_SERVERS", servers).args([key]).run();
            assert!(status.stdout.starts_with("free\n"), "{case}: {status:?}");
        }
        let reported = fs::read_to_string(dir.path().join("signals")).unwrap();
        assert_eq!(reported, "TERM\n", "{case}");
    }
}

/// It has no command yet, and must not leave an entry in the queue.
#[test]
fn an_inner_run_stops_waiting_when_the_outer_lock_is_lost() {
    let outer = key();
    let inner = key();
    let dir = TempDir::new();
    shared().cmd(&["SET", &inner, "somebody", "PX", "60000"]);
    let mut monitor = shared().monitor();
    let script = "echo $TENURE_TOKEN > $D/token; exec setsid -w $T run $K true 2>/dev/null";
    let run = Tenure::new().env("TENURE_SERVERS", &shared().url()).env("T", TENURE);
    let run = run.env("D", dir.path().to_str().unwrap()).env("K", &inner);
    let running = run.args(["--ttl", "20", "--kill-after", "3", &outer]).sh(script).start();
    monitor.lines_until(|line| line.contains(&inner) && line.contains("EVAL"));
    lose(&shared().url(), &outer, &dir.path().join("token"));
    running.wait().code(70).mentions(&["lost the lock", &outer]);
    shared().cmd(&["DEL", &inner]);
    let queue = shared().cmd(&["KEYS", &format!("*{inner}*queue*")]);
    assert_eq!(queue, tenure_testkit::Value::Array(Vec::new()));
}

/// Each tool forwards a signal that only the outermost one got, and gives the command all the time
/// that it needs.
#[test]
fn a_signal_passes_through_inner_runs_once_and_sets_no_deadline() {
    let outer = key();
    let inner = key();
    let dir = TempDir::new();
    let script = "trap 'echo TERM >> $D/signals; sleep 3; exit 5' TERM; echo $$ > $D/pid.new; \
                  mv $D/pid.new $D/pid; while :; do sleep 0.02; done";
    fs::write(dir.path().join("innermost"), script).unwrap();
    let run = Tenure::new().env("TENURE_SERVERS", &shared().url()).env("T", TENURE);
    let run = run.env("D", dir.path().to_str().unwrap()).env("K", &inner);
    let options = ["--ttl", "3", "--kill-after", "200ms", &outer];
    let script = "exec 2>/dev/null; exec $T run --ttl 3 $K sh $D/innermost";
    let running = run.args(options).sh(script).start();
    pid_in(&dir.path().join("pid"));
    running.signal(Signal::TERM);
    running.wait().code(5).silent();
    assert_eq!(fs::read_to_string(dir.path().join("signals")).unwrap(), "TERM\n");
    assert!(is_free(shared(), &outer) && is_free(shared(), &inner));
}
