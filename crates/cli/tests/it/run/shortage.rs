//! A system that is short of resources.

use std::{fs, os::unix::fs::PermissionsExt as _, path::Path, process::Command};

use tenure_testkit::cli::{copy_program, in_a_session, is_free, key, start_setups};
use tenure_testkit::{Server, ServerKind, TempDir, with_mounts};

use crate::TENURE;

/// Runs the tool with each limit of descriptors, from too few to enough.
#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn a_shortage_of_descriptors_is_reported_and_leaves_no_lock() {
    let (urls, _deployments) = start_setups();
    for servers in &urls {
        let mut codes = Vec::new();
        for limit in 4..=LIMIT {
            let key = key();
            // The limit also applies to the shell. `status` runs without it.
            let line = format!(
                "(ulimit -n {limit}; exec $T run --wait 0 {key} sh -c 'exit 7'); echo $?; \
                 $T status {key} >&2; echo $?"
            );
            let mut command = in_a_session();
            command.args(["sh", "-c", &line]).env("T", TENURE).env("TENURE_SERVERS", servers);
            let output = command.output().unwrap();
            let message = String::from_utf8_lossy(&output.stderr).into_owned();
            let printed = String::from_utf8_lossy(&output.stdout).into_owned();
            let code = printed.lines().next().unwrap().to_owned();
            let case = format!("{servers} with {limit}: {printed:?} {message:?}");
            assert!(["71", "7"].contains(&&*code), "{case}");
            let reported =
                message.contains("os error 24") || message.contains("has run out of file");
            assert!(code == "7" || reported, "{case}");
            assert_eq!(printed.lines().nth(1), Some("1"), "it is free: {case}");
            codes.push(code);
        }
        let first = codes.first().unwrap();
        let last = codes.last().unwrap();
        assert_eq!((&**first, &**last), ("71", "7"), "{servers}: {codes:?}");
    }
}

/// Runs the tool with each limit of threads and processes, from too few to enough.
#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn a_shortage_of_threads_is_reported_and_leaves_no_lock() {
    let server = Server::builder(ServerKind::Redis70).tcp().start();
    let dir = TempDir::new();
    let tool = dir.path().join("tenure");
    copy_program(TENURE, &tool);
    fs::set_permissions(dir.path(), fs::Permissions::from_mode(0o755)).unwrap();
    let home = dir.path().join("home");
    fs::create_dir(&home).unwrap();
    fs::set_permissions(&home, fs::Permissions::from_mode(0o700)).unwrap();
    let by_name = format!("redis://localhost:{}", server.port().unwrap());
    let store = format!("file://{}/locks.db", home.display());
    for servers in [&server.url(), &by_name, &store] {
        let mut codes = Vec::new();
        for limit in 1..=5 {
            let mut command = without_other_processes(&home);
            command.arg("prlimit").arg(format!("--nproc={limit}")).arg(&tool);
            command.args(["run", "--wait", "0", "--server", servers, "k", "sh", "-c", "exit 7"]);
            let output = command.output().unwrap();
            let message = String::from_utf8_lossy(&output.stderr).into_owned();
            let code = output.status.code().unwrap();
            let reported =
                message.contains("os error 11") || message.contains("has run out of file");
            let case = format!("{servers} with {limit}: {code} {message}");
            assert!(code == 7 && message.is_empty() || code == 71 && reported, "{case}");
            assert!(message.lines().count() <= 1, "{case}");
            assert!(is_free(&server, "k"), "{case}");
            codes.push(code);
        }
        assert_eq!((codes[0], codes[4]), (71, 7), "{servers}: {codes:?}");
    }
}

/// The beginning of a command whose user owns this directory, and has no other processes that count
/// against its limit.
fn without_other_processes(home: &Path) -> Command {
    let mut command = in_a_session();
    if rustix::process::geteuid().is_root() {
        // Root itself has no such limit.
        let user = 4_000_000 + std::process::id();
        std::os::unix::fs::chown(home, Some(user), Some(user)).unwrap();
        let user = user.to_string();
        command.args(["setpriv", "--reuid", &user, "--regid", &user, "--clear-groups"]);
    } else {
        // Since Linux 5.14, each user namespace has its own count.
        let namespace = with_mounts("exec \"$@\"");
        command.arg(namespace.get_program()).args(namespace.get_args()).arg("sh");
    }
    command
}

/// This is enough for three servers.
const LIMIT: usize = 24;
