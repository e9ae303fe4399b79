//! What the test programs of the command share: deployments, short ways to call [`Tool::built`]
//! there, and the scripts and faults that the command meets.

#![expect(clippy::must_use_candidate, reason = "many callers only wait, or only assert")]
#![expect(clippy::unwrap_used, reason = "the helpers of tests fail as the tests do")]

#[cfg(feature = "dashboard")]
pub mod dashboard;
mod shell;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use rustix::fs::OFlags;
use rustix::io::Errno;
use rustix::process::{Pid, Signal};

pub use self::shell::{CTRL_C, CTRL_Z, Shell, terminal};
use crate::session::detach;
pub use crate::tool::PATIENCE;
use crate::{
    Deployment, Process, Server, ServerKind, Setup, TempDir, Tenure, Tool, Value, eventually,
    unique_key,
};

/// One server for all tests that do not disturb it. Each test uses its own keys.
pub fn shared() -> &'static Server {
    static SERVER: LazyLock<Server> =
        LazyLock::new(|| Server::builder(ServerKind::any()).own_session().start());
    &SERVER
}

/// Servers of all kinds, which vote at once.
pub fn quorum(count: usize) -> Deployment {
    let quorum = Deployment::start(Setup::Quorum(count));
    opened(quorum.servers());
    quorum
}

/// Opens these new servers by hand: they have lost no lock.
pub fn opened<'a>(servers: impl IntoIterator<Item = &'a Server>) {
    for server in servers {
        Tenure::to("init").url(&server.url()).args(["--max-ttl", "1"]).run().code(0);
    }
}

/// A store whose file exists, which `status` and `list` would not create. Only Linux has the
/// store, so another server takes its place on other systems.
fn store() -> Deployment {
    let is_linux = cfg!(all(target_os = "linux", not(tenure_portable)));
    let store = Deployment::start(if is_linux { Setup::Store } else { Setup::Server });
    at(&store.url(), "ping").run().code(0);
    store
}

/// The addresses of the shared server, a new quorum and a new store, and the latter two.
pub fn start_setups() -> ([String; 3], [Deployment; 2]) {
    let quorum = quorum(3);
    let store = store();
    ([shared().url(), quorum.url_with("durable=yes"), store.url()], [quorum, store])
}

/// One server, a quorum and a store, which tests share.
pub fn everywhere() -> [&'static str; 3] {
    static SETUPS: LazyLock<([String; 3], [Deployment; 2])> = LazyLock::new(start_setups);
    SETUPS.0.each_ref().map(String::as_str)
}

/// The shared server and, where the system has one, the shared store.
pub fn server_and_store() -> Vec<String> {
    static STORE: LazyLock<Deployment> = LazyLock::new(store);
    let mut urls = vec![shared().url()];
    if cfg!(all(target_os = "linux", not(tenure_portable))) {
        urls.push(STORE.url());
    }
    urls
}

/// A cluster and a group of sentinels, which tests share.
pub fn routed() -> [&'static str; 2] {
    static BOTH: LazyLock<[Deployment; 2]> = LazyLock::new(|| {
        let of = |setup| Deployment::builder(setup).kind(ServerKind::Redis70);
        [of(Setup::Cluster).replicas(0).start(), of(Setup::Sentinel).replicas(1).start()]
    });
    static URLS: LazyLock<[String; 2]> = LazyLock::new(|| BOTH.each_ref().map(Deployment::url));
    URLS.each_ref().map(String::as_str)
}

/// A subcommand for these servers, with options that spaces separate. Its scripts call `$T`.
pub fn at(servers: &str, line: &str) -> Tenure {
    let mut words = line.split_whitespace();
    let tenure = Tenure::to(words.next().expect("a subcommand")).args(words);
    tenure.env("TENURE_SERVERS", servers).env("T", Tool::built().program().to_str().unwrap())
}

/// Acquires a lock or a share for a minute, and returns the token.
pub fn acquired(servers: &str, options: &str) -> String {
    at(servers, &format!("acquire -n --ttl 60 {options}")).run().code(0).words()
}

/// Waits until the status of a lock contains these words, and returns it.
pub fn until_status(servers: &str, key: &str, words: &str) -> String {
    let mut status = String::new();
    eventually(PATIENCE, words, || {
        status = at(servers, "status").args([key]).run().stdout;
        status.contains(words)
    });
    status
}

/// Expects each of the parts in the text.
#[track_caller]
pub fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no {part:?} in {text}");
    }
}

/// Takes the lock from the holder whose token is in this file.
pub fn lose(servers: &str, key: &str, file: &Path) {
    let token = || fs::read_to_string(file).ok().filter(|token| token.ends_with('\n'));
    eventually(PATIENCE, "the token is written", || token().is_some());
    let release = Tenure::to("release").env("TENURE_SERVERS", servers);
    release.args(["--token", token().unwrap().trim(), key]).run().code(0).silent();
}

/// Ends the lease of a holder that has died, as its TTL would.
pub fn expire(servers: &str, key: &str) {
    at(servers, "release --force --yes").args([key]).run().code(0);
}

/// A full pipe that nobody reads.
pub fn full_pipe() -> (std::io::PipeReader, std::io::PipeWriter) {
    let (reader, writer) = std::io::pipe().unwrap();
    let flags = rustix::fs::fcntl_getfl(&writer).unwrap();
    rustix::fs::fcntl_setfl(&writer, flags | OFlags::NONBLOCK).unwrap();
    while rustix::io::write(&writer, &[b'x'; 4096]) != Err(Errno::AGAIN) {}
    rustix::fs::fcntl_setfl(&writer, flags).unwrap();
    (reader, writer)
}

/// The rows of `tenure list` below the headings, as their cells.
pub fn rows(servers: &str, options: &str) -> Vec<Vec<String>> {
    let table = at(servers, &format!("list {options}")).run().code(0).silent().stdout;
    let cells = |line: &str| {
        line.split("  ").map(str::trim).filter(|cell| !cell.is_empty()).map(str::to_owned).collect()
    };
    table.lines().skip(1).map(cells).collect()
}

/// The objects of `tenure list --json`, sorted by their keys.
pub fn objects(servers: &str, options: &str) -> Vec<serde_json::Value> {
    let lines = at(servers, &format!("list --json {options}")).run().code(0).silent().stdout;
    let mut objects: Vec<serde_json::Value> =
        lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    objects.sort_by_key(|object| object["id"].to_string());
    objects
}

/// The beginning of a command line that runs in a new session. The program is its next argument.
pub fn in_a_session() -> Command {
    let mut command = Command::new("env");
    detach(&mut command);
    command
}

/// Starts a command line of [`in_a_session`] or `setsid`. Dropping the result kills the session.
pub fn start_session(command: &mut Command) -> Process {
    Process::start_leader(command).with_patience(PATIENCE)
}

/// Copies a program by another process. A child of another test could inherit a descriptor of this
/// one, and a program that is open for writing cannot run.
pub fn copy_program(from: &str, to: &Path) {
    let copied = Command::new("cp").arg(from).arg(to).status().unwrap();
    assert!(copied.success(), "cp {from}: {copied}");
}

/// Waits until the lock is held on the shared server.
pub fn until_held(key: &str) {
    eventually(PATIENCE, "the lock is held", || !is_free(shared(), key));
}

/// A key that no other test uses.
pub fn key() -> String {
    unique_key("cli")
}

/// Whether nobody holds the lock.
pub fn is_free(server: &Server, key: &str) -> bool {
    server.cmd(&["EXISTS", key]) == Value::Int(0)
}

/// The value of the key.
pub fn value(server: &Server, key: &str) -> Value {
    server.cmd(&["GET", key])
}

/// The TTL that the key has left. Negative if it has none, or is missing.
pub fn ttl_ms(server: &Server, key: &str) -> i64 {
    server.cmd(&["PTTL", key]).int()
}

/// When the key expires, in milliseconds since the epoch. Negative if it never does, or is missing.
pub fn expiry_ms(server: &Server, key: &str) -> i64 {
    server.cmd(&["PEXPIRETIME", key]).int()
}

/// Whether a process exists and has not ended. It needs `/proc`.
pub fn is_running(pid: Pid) -> bool {
    let stat = fs::read_to_string(format!("/proc/{}/stat", pid.as_raw_nonzero()));
    // The name in parentheses may contain any character. The state follows the last parenthesis.
    stat.is_ok_and(|stat| {
        stat.rsplit(") ").next().is_some_and(|rest| !rest.starts_with(['Z', 'X']))
    })
}

/// Waits until a script has written a process id into a file.
pub fn pid_in(file: &Path) -> Pid {
    let read = || fs::read_to_string(file).ok()?.trim().parse().ok().and_then(Pid::from_raw);
    eventually(PATIENCE, "a process number is printed", || read().is_some());
    read().expect("it was there")
}

/// A script that runs until a file exists: the file for its process id, the file that ends it, and
/// the script.
pub fn controlled_script(dir: &TempDir) -> (PathBuf, PathBuf, String) {
    let ready = dir.path().join("ready");
    let done = dir.path().join("done");
    let script = format!(
        "echo $$ > {}; while [ ! -e {} ]; do sleep 0.02; done",
        ready.display(),
        done.display()
    );
    (ready, done, script)
}

/// A command that prints a line once it handles SIGTERM. At that signal it prints another, and
/// exits with success. The shell's message about the end of `sleep`, which gets the signal as well,
/// is discarded.
pub const OBEDIENT: &str =
    "exec 2>/dev/null; trap 'echo TERM; exit 0' TERM; echo ready; while :; do sleep 0.02; done";

/// The signals that the tool forwards: all with a name that end a process by default, except those
/// for its own faults, and SIGPIPE and SIGXFSZ, which the tool ignores.
pub fn handed_on() -> impl Iterator<Item = Signal> {
    let kept = [
        Signal::KILL,
        Signal::ILL,
        Signal::TRAP,
        Signal::BUS,
        Signal::FPE,
        Signal::SEGV,
        Signal::SYS,
        Signal::PIPE,
        Signal::XFSZ,
        // By default, these do not end a process.
        Signal::CHILD,
        Signal::CONT,
        Signal::STOP,
        Signal::TSTP,
        Signal::TTIN,
        Signal::TTOU,
        Signal::URG,
        Signal::WINCH,
    ];
    (1..32).filter_map(Signal::from_named_raw).filter(move |signal| !kept.contains(signal))
}
