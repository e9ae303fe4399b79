//! `&>` in the string of `-c`, which dash takes for the start of a background job.

use std::fs;

use tenure_testkit::cli::{
    PATIENCE, at, controlled_script, is_free, is_running, key, pid_in, shared,
};
use tenure_testkit::{TempDir, Tenure, eventually};

fn to(line: &str) -> Tenure {
    at(&shared().url(), line)
}

#[test]
#[ignore = "needs dash"]
fn a_redirection_that_the_shell_misreads_is_refused_and_leaves_the_job_due() {
    let key = key();
    let dir = TempDir::new();
    let log = dir.path().join("log");
    let code = format!("echo S3CRET &>> {}", log.display());
    for verb in ["run", "elect", "once --period tonight"] {
        for words in [["-c", &code, &key], [&key, "-c", &code]] {
            let ran = to(&format!("{verb} --shell dash")).args(words).run().code(64).stdout("");
            let ran = ran.mentions(&["without the lock", "--shell bash"]);
            assert!(!ran.stderr.contains("S3CRET"), "{ran:?}");
        }
    }
    for flags in ["-c", "-ec", "-e -c", "-c -e", "-o errexit -c", "-c --"] {
        let call = to(&format!("once --period tonight {key} -- dash {flags}")).args([&code]);
        call.run().code(64).stdout("").mentions(&["without the lock"]);
    }
    assert!(!log.exists());

    to("once --period tonight --shell bash -c").args([&code, &key]).run().code(0).silent();
    assert_eq!(fs::read_to_string(log).unwrap(), "S3CRET\n");
}

#[test]
#[ignore = "needs dash"]
fn a_redirection_for_another_shell_is_not_refused() {
    for code in ["bash -c 'echo no &>/dev/null'", "bash <<END\necho no &>/dev/null\nEND"] {
        to("run --shell dash -c").args([code, &key()]).run().code(0).stdout("").silent();
    }
    to("run").args([&key(), "--", "echo", "-c", "a &> b"]).run().code(0).stdout("-c a &> b\n");
}

#[test]
#[ignore = "needs dash"]
fn the_arguments_of_a_script_are_not_taken_for_code() {
    let dir = TempDir::new();
    let script = dir.path().join("script");
    fs::write(&script, "echo \"$2\"").unwrap();
    let call = |flags| to(&format!("run {} -- dash {flags}", key()));
    let of_file = call("-e").args([script.to_str().unwrap(), "-c", "a &> b"]);
    of_file.run().code(0).stdout("a &> b\n").silent();
    call("-ec").args(["echo \"$0\"", "a &> b"]).run().code(0).stdout("a &> b\n").silent();
}

#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn a_daemon_that_the_command_leaves_behind_lives_on_without_the_lock() {
    let key = key();
    let dir = TempDir::new();
    let (ready, done, daemon) = controlled_script(&dir);
    let code = format!(
        "nohup sh -c '{daemon}; echo finished' 2>/dev/null > {log} &",
        log = dir.path().join("log").display()
    );
    let running = to("run -c").args([&code, &key]).start();
    let daemon = pid_in(&ready);
    eventually(PATIENCE, "tenure has ended", || !is_running(running.pid()));
    assert!(is_free(shared(), &key));

    fs::write(done, "").unwrap();
    eventually(PATIENCE, "the daemon has ended", || !is_running(daemon));
    assert_eq!(fs::read_to_string(dir.path().join("log")).unwrap(), "finished\n");
    running.wait().code(0);
}
