//! Passwords and lock tokens stay out of the process list and the command's environment.

use std::{fs, process::Command};

use tenure_testkit::cli::{PATIENCE, at, key};
use tenure_testkit::{Server, ServerKind, TempDir, Tenure, eventually};

use crate::TENURE;

/// A server with a password, and an address that contains it.
fn guarded_server() -> (Server, String) {
    let server = Server::builder(ServerKind::Redis70).tcp().password("S3CRET").start();
    let address = server.url().replace("://", "://:S3CRET@");
    (server, address)
}

/// Writes a configuration file, and returns its path.
fn configure(directory: &TempDir, text: &str) -> String {
    let file = directory.path().join("tenure.toml");
    fs::write(&file, text).unwrap();
    file.to_str().unwrap().to_owned()
}

#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn the_process_list_shows_no_password_while_the_command_runs() {
    let (_server, address) = guarded_server();
    let key = key();
    let script = format!("cat /proc/$PPID/cmdline; {TENURE} run inner echo nested");
    let ran = Tenure::to("run").url(&address).args([&key]).sh(&script).run().code(0);
    assert!(ran.stdout.contains(&key) && ran.stdout.ends_with("\0nested\n"), "{ran:?}");
    assert!(!ran.stdout.contains("S3CRET"), "{ran:?}");
}

#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn the_process_list_shows_no_token_while_a_release_waits() {
    let (server, address) = guarded_server();
    let token = at(&address, "acquire --ttl 60 k").run().code(0).words();
    // The release waits for its password, which comes through a named pipe.
    let directory = TempDir::new();
    let pipe = directory.path().join("pipe");
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    let release = at(&server.url(), "release --password-file").args([&pipe]);
    let release = release.args(["--token", &token, "k"]).start();
    let hidden = format!("--token\0{}\0k\0", "x".repeat(token.len()));
    eventually(PATIENCE, "the token is hidden", || {
        fs::read_to_string(format!("/proc/{}/cmdline", release.id())).unwrap().ends_with(&hidden)
    });
    fs::write(pipe, "S3CRET\n").unwrap();
    release.wait().code(0);
}

#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn a_configured_password_reaches_a_nested_call_but_not_the_environment() {
    let (_server, address) = guarded_server();
    let directory = TempDir::new();
    let file = configure(&directory, &format!("servers = [{address:?}]"));
    // The innermost call cannot fall back on the file.
    let script = format!(
        "env; {TENURE} run a env; TENURE_CONFIG= {TENURE} run b {TENURE} run c echo nested"
    );
    let run = Tenure::to("run").env("TENURE_CONFIG", &file).args([key()]).sh(&script);
    let ran = run.run().code(0).silent();
    assert!(ran.stdout.ends_with("\nnested\n") && !ran.stdout.contains("S3CRET"), "{ran:?}");
}

/// Such as a service that a deployment has restarted, and that keeps the environment.
#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn a_call_after_the_outer_run_reads_the_configured_password_only_for_the_same_server() {
    let (_server, address) = guarded_server();
    let directory = TempDir::new();
    let file = configure(&directory, &format!("servers = [{address:?}]"));
    let run = || Tenure::to("run").env("TENURE_CONFIG", &file).args(["k"]);
    let inherited = run().sh("echo $TENURE_SERVERS").run().code(0).words();
    let later = || run().env("TENURE_SERVERS", &inherited).sh("echo ran").run();
    later().code(0).stdout("ran\n").silent();

    configure(&directory, &format!("servers = [\"{address}/1\"]"));
    later().code(64).stdout("").mentions(&["the password file"]);
}
