//! A `tenure run` inside the command of another, whose deadlines it must keep.

use std::{fs, thread};

use rustix::process::Signal;
use tenure_testkit::cli::{is_free, is_running, key, lose, pid_in, shared, start_setups};
use tenure_testkit::{TempDir, Tenure, Value};

use crate::{TENURE, beside_others};

/// The innermost command records its signals in one file, and its start in another.
const INNERMOST: &str = "trap 'echo TERM >> $D/signals' TERM; echo $$ > $D/pid.new; \
                         mv $D/pid.new $D/pid; while :; do sleep 0.02; done";

/// A command that ignores SIGTERM below one, two and three tools. The inner tools run in sessions
/// of their own, or not.
#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn inner_runs_end_their_commands_and_release_before_the_outer_lease_ends() {
    let _host = beside_others();
    let (urls, _deployments) = start_setups();
    let cases = [
        (&urls[0], 1, ""),
        (&urls[0], 1, "setsid -w"),
        (&urls[0], 3, "setsid -w"),
        (&urls[1], 1, "setsid -w"),
        (&urls[2], 2, "setsid -w"),
    ];
    thread::scope(|scope| {
        for (servers, depth, way) in cases {
            scope.spawn(move || lose_the_outer_lock(servers, depth, way));
        }
    });
}

/// A quorum and a store report the loss at the next renewal, a third of the TTL later.
fn lose_the_outer_lock(servers: &str, depth: usize, way: &str) {
    let outer = key();
    let dir = TempDir::new();
    let inner: Vec<String> = (0..depth).map(|_| key()).collect();
    fs::write(dir.path().join("innermost"), INNERMOST).unwrap();
    let tools: String = inner.iter().map(|key| format!("{way} $T run --ttl 600 {key} ")).collect();
    // The shells' messages about the ends of their children are discarded.
    let script =
        format!("echo $TENURE_TOKEN > $D/token; exec 2>/dev/null; {tools} sh $D/innermost; exit 0");
    let run = Tenure::to("run").env("TENURE_SERVERS", servers).env("T", TENURE);
    let run = run.env("D", dir.path().to_str().unwrap());
    let options = ["--ttl", "9", "--node-limit", "2", "--kill-after", "3", &outer];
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

/// It has no command yet, and must not leave an entry in the queue.
#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn an_inner_run_stops_waiting_when_the_outer_lock_is_lost() {
    let _host = beside_others();
    let outer = key();
    let inner = key();
    let dir = TempDir::new();
    shared().cmd(&["SET", &inner, "somebody", "PX", "60000"]);
    let mut monitor = shared().monitor();
    let script = "echo $TENURE_TOKEN > $D/token; exec setsid -w $T run $K true 2>/dev/null";
    let run = Tenure::to("run").env("TENURE_SERVERS", &shared().url()).env("T", TENURE);
    let run = run.env("D", dir.path().to_str().unwrap()).env("K", &inner);
    let running = run.args(["--ttl", "10m", &outer]).sh(script).start();
    monitor.lines_until(|line| line.contains(&inner) && line.contains("EVAL"));
    lose(&shared().url(), &outer, &dir.path().join("token"));
    running.wait().code(70).mentions(&["lost the lock", &outer]);
    shared().cmd(&["DEL", &inner]);
    let queue = shared().cmd(&["KEYS", &format!("*{inner}*queue*")]);
    assert_eq!(queue, Value::Array(Vec::new()));
}

/// Each tool forwards a signal that only the outermost one got, and gives the command all the time
/// that it needs.
#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn a_signal_passes_through_inner_runs_once_and_sets_no_deadline() {
    let _host = beside_others();
    let outer = key();
    let inner = key();
    let dir = TempDir::new();
    let script = "trap 'echo TERM >> $D/signals; sleep 3; exit 5' TERM; echo $$ > $D/pid.new; \
                  mv $D/pid.new $D/pid; while :; do sleep 0.02; done";
    fs::write(dir.path().join("innermost"), script).unwrap();
    let run = Tenure::to("run").env("TENURE_SERVERS", &shared().url()).env("T", TENURE);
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
