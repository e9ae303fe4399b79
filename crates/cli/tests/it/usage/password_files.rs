//! The files with the passwords of servers.

use std::{fs, os::unix::fs::PermissionsExt as _, process::Command};

use rustix::process::Signal;
use tenure_testkit::cli::{key, shared};
use tenure_testkit::{Server, ServerKind, TempDir, Tenure};

use crate::TENURE;

/// Writes a password into a file that others cannot read, since that would cause a warning.
fn file_with(password: &str) -> (TempDir, String) {
    let dir = TempDir::new();
    let file = dir.path().join("password");
    fs::write(&file, password).unwrap();
    fs::set_permissions(&file, fs::Permissions::from_mode(0o600)).unwrap();
    let file = file.to_str().unwrap().to_owned();
    (dir, file)
}

fn with_password(password: &str) -> Server {
    Server::builder(ServerKind::Redis70).tcp().password(password).start()
}

#[test]
fn a_password_file_serves_the_servers_without_a_password() {
    let server = with_password("s3cret");
    let ((_dir, file), url) = (file_with("s3cret\n"), server.url());
    let run = || Tenure::to("run").url(&url);
    run().args([&key(), "true"]).run().code(69).mentions(&["requires a password"]);
    run().args(["--password-file", &file, &key()]).sh("echo ran").run().code(0).stdout("ran\n");
    let inner = format!("{TENURE} run {} echo inner", key());
    let run = run().env("TENURE_PASSWORD_FILE", &file).args([&key()]).sh(&inner).run();
    run.code(0).stdout("inner\n");
}

#[test]
fn a_relative_name_leads_the_command_to_the_same_file_from_another_directory() {
    let (server, (dir, _)) = (with_password("s3cret"), file_with("s3cret"));
    let url = server.url();
    let inner = format!("cd /; {TENURE} run {} echo inner", key());
    let named = format!("{url}?password_file=password");
    for options in [&["--server", &url, "--password-file", "password"][..], &["--server", &named]] {
        let mut run = Command::new(TENURE);
        run.arg("run").args(options).args([&key(), "sh", "-c", &inner]);
        let ran = run.current_dir(dir.path()).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&ran.stdout), "inner\n", "{ran:?}");
    }
}

#[test]
fn a_password_file_may_be_saved_by_any_editor() {
    let server = with_password("s3cret");
    let run = |file: &str| {
        Tenure::to("run").url(&server.url()).args(["--password-file", file, &key(), "true"]).run()
    };
    let (_dir, file) = file_with("\u{feff}s3cret\r\n");
    run(&file).code(0).silent();
    fs::write(&file, "s3cret \n").unwrap();
    let said = run(&file).code(69).stderr;
    assert!(said.contains("ends with white space") && !said.contains("s3cret"), "{said}");
    server.cmd(&["CONFIG", "SET", "requirepass", "s3cret "]);
    run(&file).code(0);
    fs::write(&file, b"\xff\xfes\x003\0").unwrap();
    run(&file).code(64).mentions(&["save it as UTF-8"]);
}

#[test]
fn a_configuration_names_a_password_file_beside_it_or_at_home() {
    let server = with_password("s3cret");
    let (with_file, _) = file_with("s3cret");
    let with_file = with_file.path();
    let without = TempDir::new();
    let without = without.path();
    let inner = format!("cd /; {TENURE} run {} echo inner", key());
    for (written, beside, home, working) in [
        ("password", with_file, without, without),
        ("~/password", without, with_file, without),
        ("password", without, without, with_file),
    ] {
        let configuration = beside.join("tenure.toml");
        fs::write(&configuration, format!("\u{feff}password-file = {written:?}\r\n")).unwrap();
        let mut run = Command::new(TENURE);
        run.args(["run", "--server", &server.url(), &key(), "sh", "-c", &inner]);
        run.env("TENURE_CONFIG", configuration).env("HOME", home).current_dir(working);
        let ran = run.output().unwrap();
        assert_eq!(String::from_utf8_lossy(&ran.stdout), "inner\n", "{written}: {ran:?}");
    }
}

/// A server that gets a password refuses it with other words than a missing one.
#[test]
fn the_command_sends_a_password_only_to_the_server_that_it_is_for() {
    let server = with_password("s3cret");
    let other = with_password("different");
    let (_dir, file) = file_with("s3cret");
    let inner = format!("{TENURE} run --server {} {} true", other.url(), key());
    let run = Tenure::to("run").server(&server).args(["--password-file", &file]);
    run.args([&key()]).sh(&inner).run().code(69).mentions(&["requires a password"]);
}

/// Runs a script of bash, in which `$0` is the tool, and returns its code and output.
fn bash(script: &str, args: &[&str]) -> (Option<i32>, String) {
    let ran = Command::new("bash").args(["-c", script, TENURE]).args(args).output().unwrap();
    (ran.status.code(), String::from_utf8_lossy(&[ran.stdout, ran.stderr].concat()).into_owned())
}

#[test]
fn a_password_may_come_from_any_pipe() {
    let server = with_password("s3cret");
    let dir = TempDir::new();
    let fifo = dir.path().join("fifo");
    for script in [
        r#""$0" run --server "$1" --password-file <(echo s3cret) k echo ran"#,
        r#""$0" run --server "$1?password_file="<(printf s3cret) k echo ran"#,
        r#""$0" run --server "$1?username_file="<(echo default) --password-file <(echo s3cret) \
           k echo ran"#,
        // The rest of the input is the command's.
        r#"printf 's3cret\nran\n' | "$0" run --server "$1" --password-file /dev/stdin k cat"#,
        // The writer comes after the reader.
        r#"mkfifo "$2"; (sleep 0.2; echo s3cret >"$2"; rm "$2") &
           "$0" run --server "$1" --password-file "$2" k echo ran"#,
    ] {
        let ran = bash(script, &[&server.url(), fifo.to_str().unwrap()]);
        assert_eq!(ran, (Some(0), "ran\n".into()), "{script}");
    }
}

#[test]
fn an_empty_or_endless_pipe_is_refused() {
    for (writer, error_text) in [("true", "nothing was written"), ("cat /dev/zero", "than 64 KiB")]
    {
        let script = format!(r#""$0" run --server "$1" --password-file <({writer}) k echo ran"#);
        let (code, output) = bash(&script, &[&shared().url()]);
        assert_eq!(code, Some(64), "{output}");
        assert!(output.contains("the password file") && output.contains(error_text), "{output}");
    }
}

#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn one_pipe_serves_a_quorum_its_reconnects_and_the_command() {
    let servers = [(); 3].map(|()| with_password("s3cret"));
    let urls = servers.each_ref().map(Server::url).join(",");
    let init = Tenure::to("init").url(&urls).args(["--password-file", "/dev/stdin"]);
    init.input(b"s3cret\n").run().code(0);
    let dir = TempDir::new();
    let done = dir.path().join("done");
    let script = format!(
        "env; echo held >&2; until [ -e {} ]; do sleep 0.05; done
         echo other | {TENURE} run inner echo nested",
        done.display()
    );
    let tool = Tenure::to("run").url(&urls).args(["--password-file", "/dev/stdin", "outer"]);
    let running = tool.input(b"s3cret\n").sh(&script).start();
    running.first_words();
    for server in &servers {
        server.cmd(&["CLIENT", "KILL", "SKIPME", "yes"]);
    }
    fs::write(done, "").unwrap();
    let ran = running.wait().code(0);
    // The release is confirmed, or there would be a warning.
    assert_eq!(ran.stderr, "held\n");
    assert!(ran.stdout.ends_with("nested\n") && !ran.stdout.contains("s3cret"), "{}", ran.stdout);
}

#[test]
fn a_signal_ends_the_wait_for_a_pipe() {
    for (verb, args) in [
        ("acquire", &["--ttl", "9", "k"][..]),
        ("status", &["k"]),
        ("run", &["k", "true"]),
        ("wait", &["k"]),
    ] {
        let dir = TempDir::new();
        let fifo = dir.path().join("fifo");
        assert!(Command::new("mkfifo").arg(&fifo).status().unwrap().success());
        let tool = Tenure::to(verb).server(shared());
        let running = tool.args(["--password-file", fifo.to_str().unwrap()]).args(args).start();
        // Returns when the tool has opened the other end.
        let _writer = fs::OpenOptions::new().write(true).open(&fifo).unwrap();
        running.signal(Signal::TERM);
        assert_eq!(running.wait().code, None, "{verb}");
    }
}
