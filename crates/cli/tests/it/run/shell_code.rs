//! Shell code in the place of the program.

use std::{fs, os::unix::fs::PermissionsExt as _};

use tenure_testkit::cli::{copy_program, key, shared};
use tenure_testkit::{TempDir, Tenure};

const ADVICE: &str = "the command runs without a shell, so use -c";

/// A call of each subcommand that runs a command, up to its key.
fn calls() -> [Tenure; 3] {
    [Tenure::to("run"), Tenure::to("once").args(["--every", "1d"]), Tenure::to("elect")]
        .map(|call| call.server(shared()).args(["--report", "1", &key()]))
}

#[test]
fn shell_code_gets_advice_and_only_its_first_word_is_shown() {
    let too_long_for_a_name = format!("KEY=hunter2{}", "x".repeat(300));
    for (code, shown, exit_code) in [
        ("a | b", "\"a\"", 127),
        ("a&&b", "\"a\"", 127),
        ("mysql -phunter2", "\"mysql\"", 127),
        ("/bin/echo hunter2", "\"/bin/echo\"", 127),
        ("./missing hunter2 >/dev/null", "\"./missing\"", 127),
        ("FOO=hunter2", "\"FOO=\"", 127),
        ("URL=redis://:hunter2@host cmd", "\"URL=\"", 127),
        (too_long_for_a_name.as_str(), "\"KEY=\"", 126),
    ] {
        for call in calls() {
            let ran = call.args(["--", code, "true"]).run().code(exit_code);
            let ran = ran.mentions(&[&format!("whose name begins with {shown}: "), ADVICE]);
            assert!(ran.stdout.contains(r#""outcome":"not_started""#), "{ran:?}");
            assert!(!ran.stdout.contains("hunter2"), "{ran:?}");
            assert!(!ran.stderr.contains("hunter2"), "{ran:?}");
        }
    }
}

/// An empty name comes from an unset variable. It leads to each directory of `PATH` itself.
#[test]
fn an_empty_name_is_a_missing_program() {
    for call in calls() {
        let ran =
            call.args(["--", ""]).run().code(127).mentions(&["cannot run \"\"", "No such file"]);
        assert!(!ran.stderr.contains("the file exists"), "{ran:?}");
    }
}

#[test]
fn the_advised_form_runs_shell_code() {
    for call in calls() {
        let ran = call.args(["-c", "FOO=ran printenv FOO | cat"]).run().code(0);
        assert!(ran.stdout.starts_with("ran\n"), "{ran:?}");
    }
}

#[test]
fn a_program_whose_name_looks_like_shell_code_runs() {
    const NAME: &str = "FOO=1 a | b";
    let directory = TempDir::new();
    let path = directory.path().join(NAME);
    copy_program("/bin/sh", &path);
    for program in [NAME, path.to_str().unwrap()] {
        for call in calls() {
            let call = call.env("PATH", directory.path().to_str().unwrap());
            call.args(["--", program, "-c", "exit 7"]).run().code(7).silent();
        }
    }
}

#[test]
fn other_programs_that_cannot_run_are_named_in_full_without_the_advice() {
    let directory = TempDir::new();
    let not_executable = directory.path().join("a & b");
    fs::write(&not_executable, "").unwrap();
    let without_interpreter = directory.path().join("c & d");
    fs::write(&without_interpreter, "#!/nonexistent/python\n").unwrap();
    fs::set_permissions(&without_interpreter, fs::Permissions::from_mode(0o700)).unwrap();
    for (program, exit_code) in [
        ("no-such-program", 127),
        ("./day=1/run", 127),
        (not_executable.to_str().unwrap(), 126),
        (without_interpreter.to_str().unwrap(), 127),
    ] {
        for call in calls() {
            let ran = call.args(["--", program]).run().code(exit_code).mentions(&[program]);
            assert!(!ran.stderr.contains(ADVICE), "{ran:?}");
        }
    }
    let run = Tenure::to("run").server(shared()).args([&key(), "--"]);
    run.args([without_interpreter.to_str().unwrap()]).run().code(127).mentions(&["#! line"]);
    let run = Tenure::to("run").server(shared()).args([&key(), "--", "no-such-program"]);
    assert!(!run.run().code(127).stderr.contains("#!"));
    // This call has `-c` already.
    let run = Tenure::to("run").server(shared()).args(["--shell", "sh -e", "-c", "true", &key()]);
    let ran = run.run().code(127).mentions(&["cannot run \"sh -e\""]);
    assert!(!ran.stderr.contains(ADVICE), "{ran:?}");
}

/// The rest may be part of the path, so the advice might be wrong, or an argument with a secret.
#[test]
fn a_missing_path_is_shown_up_to_its_first_space_without_the_advice() {
    for program in ["/nonexistent/my hunter2/run", "/nonexistent/my -phunter2"] {
        for call in calls() {
            let ran = call.args(["--", program]).run().code(127);
            let ran = ran.mentions(&["whose name begins with \"/nonexistent/my\": "]);
            assert!(!ran.stderr.contains(ADVICE), "{ran:?}");
            assert!(!ran.stdout.contains("hunter2"), "{ran:?}");
            assert!(!ran.stderr.contains("hunter2"), "{ran:?}");
        }
    }
}
