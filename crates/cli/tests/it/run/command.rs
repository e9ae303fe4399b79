//! The environment of the command, its output, and the processes that it leaves.

use std::{collections::BTreeSet, fs, process::Command};

use tenure_testkit::cli::{PATIENCE, controlled_script, is_running, key, pid_in, shared};
use tenure_testkit::{TempDir, Tenure, eventually};

use crate::TENURE;

#[test]
fn a_lock_can_be_held_until_all_processes_have_ended() {
    let key = key();
    let dir = TempDir::new();
    let (ready, done, wait) = controlled_script(&dir);
    let script = format!("({wait}; echo last) & echo first");
    let run = Tenure::to("run").server(shared()).args(["--wait-group", &key]).sh(&script).start();
    // In a subshell, `$$` is still the command.
    let command = pid_in(&ready);
    eventually(PATIENCE, "the command has ended", || !is_running(command));
    let next = Tenure::to("run").server(shared()).args(["-v", &key, "true"]).start();
    next.until_it_says("waiting for the lock");
    fs::write(done, "").unwrap();
    run.wait().code(0).stdout("first\nlast\n");
    next.wait().code(0);
}

#[test]
fn the_environment_is_inherited_with_six_more_variables() {
    let mut env = Command::new("env");
    env.env("TOOLVAR", "x y").env("TENURE_SERVERS", shared().url());
    let before = env.output().unwrap().stdout;
    let mut run = Command::new(TENURE);
    run.args(["run", &key(), "--", "env"]).env("TOOLVAR", "x y");
    let within = run.env("TENURE_SERVERS", shared().url()).output().unwrap().stdout;
    let names = |output: &[u8]| -> BTreeSet<String> {
        String::from_utf8_lossy(output).lines().map(str::to_owned).collect()
    };
    let before = names(&before);
    let within = names(&within);
    assert_eq!(before.difference(&within).collect::<Vec<_>>(), Vec::<&String>::new());
    let more: Vec<_> =
        within.difference(&before).map(|line| line.split('=').next().unwrap()).collect();
    assert_eq!(
        more,
        [
            "TENURE_DEADLINES",
            "TENURE_FENCE",
            "TENURE_KEY",
            "TENURE_OUTER_FENCES",
            "TENURE_TOKEN",
            "TENURE_TTL_MS"
        ]
    );
}

#[test]
fn output_is_not_buffered() {
    let dir = TempDir::new();
    let seen = dir.path().join("seen");
    let script =
        format!("echo first; while [ ! -e {} ]; do sleep 0.02; done; echo second", seen.display());
    let running = Tenure::to("run").server(shared()).args([key()]).sh(&script).start();
    // The command continues only after its first line has arrived here.
    assert_eq!(running.receive(), "first");
    fs::write(&seen, "").unwrap();
    assert_eq!(running.receive(), "second");
    running.wait().code(0);
}

#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn the_option_local_uses_the_store_of_this_host() {
    let key = key();
    let inner = format!("{TENURE} status --local {key} && {TENURE} run --local -n {key} true");
    let ran = Tenure::to("run").args(["--local", "--label", "me", &key]).sh(&inner).run();
    let ran = ran.code(75).mentions(&["is held by me for "]);
    assert!(ran.stdout.starts_with("held by me for "), "{ran:?}");
    Tenure::to("status").args(["--local", &key]).run().code(1).stdout("free\n").silent();
}

#[test]
fn help_explains_the_ttl_with_and_without_renewal() {
    let of = |command| Tenure::to(command).args(["--help"]).run().code(0).silent().words();
    let run = of("run");
    assert!(
        run.contains("renewed every third of its TTL while CMD runs, however long that is"),
        "{run}"
    );
    assert!(of("acquire").contains("The lock is not renewed: it ends with its TTL"));
}
