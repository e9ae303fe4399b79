//! Defaults from variables and configuration files, and completion scripts.

use std::{fs, process::Command};

use tenure_testkit::cli::{key, shared};
use tenure_testkit::{Ran, TempDir, Tenure, Tool};

use crate::TENURE;

/// Runs a command that prints the lock's TTL, with this configuration file.
fn with_file(text: &str) -> (TempDir, impl Fn() -> Tenure) {
    let directory = TempDir::new();
    let file = directory.path().join("tenure.toml");
    fs::write(&file, text).unwrap();
    let file = file.to_str().unwrap().to_owned();
    (directory, move || Tenure::to("run").env("TENURE_CONFIG", &file))
}

#[test]
fn options_precede_variables_and_these_precede_files() {
    let text = format!("servers = [{:?}]\nttl = \"7s\"\nquiet = true\n", shared().url());
    let (_directory, run) = with_file(&text);
    let ttl = "echo $TENURE_TTL_MS";
    run().args([&key()]).sh(ttl).run().code(0).stdout("7000\n");
    let with_variable = || run().env("TENURE_TTL", "8s");
    with_variable().args([&key()]).sh(ttl).run().code(0).stdout("8000\n");
    with_variable().args(["--ttl", "9s", &key()]).sh(ttl).run().code(0).stdout("9000\n");
    run().env("TENURE_SERVERS", "redis://127.0.0.1:1").args(["-n", &key(), "true"]).run().code(69);
    let (_directory, run) = with_file("ttl = 7\n[run]\nttl = 8\n[acquire]\nttl = 9\n");
    run().server(shared()).args([&key()]).sh(ttl).run().code(0).stdout("8000\n");
}

#[test]
fn an_empty_or_relative_config_home_counts_as_unset_and_gets_a_warning() {
    let home = TempDir::new();
    for (directory, prefix) in [(".config", "home:"), ("other", "other:"), (".", "working:")] {
        let directory = home.path().join(directory);
        fs::create_dir_all(&directory).unwrap();
        fs::write(directory.join("tenure.toml"), format!("prefix = '{prefix}'")).unwrap();
    }
    let prefix_with = |variables: &[(&str, &str)]| {
        let mut run = Tool::built().command(&shared().url());
        run.env_remove("TENURE_CONFIG").env_remove("XDG_CONFIG_HOME").env("HOME", home.path());
        run.args(["run", "--quiet", &key(), "sh", "-c", "echo $TENURE_PREFIX"]);
        Ran::of(run.current_dir(home.path()).envs(variables.iter().copied())).code(0)
    };
    let other = home.path().join("other");
    let other = other.to_str().unwrap();

    prefix_with(&[]).stdout("home:\n").silent();
    prefix_with(&[("XDG_CONFIG_HOME", other)]).stdout("other:\n").silent();
    for value in ["", "other", "~/other"] {
        let ignored = ("XDG_CONFIG_HOME", value);
        let warning = ["XDG_CONFIG_HOME", ".config/tenure.toml", "prefix"];
        prefix_with(&[ignored]).stdout("home:\n").mentions(&warning);
        prefix_with(&[ignored, ("TENURE_CONFIG", "")]).stdout("\n").silent();
        prefix_with(&[ignored, ("HOME", other)]).stdout("\n").silent();
    }
}

#[test]
fn a_bad_default_names_its_source() {
    let failure = |text: &str, parts: &[&str]| {
        let (_directory, run) = with_file(text);
        run().server(shared()).args([&key(), "true"]).run().code(64).stdout("").mentions(parts);
    };
    failure("ttl = \"soon\"\n", &["soon", "the value is from", "tenure.toml"]);
    failure("quiet = \"soon\"\n", &["soon", "--quiet", "the value is from", "tenure.toml"]);
    for (text, parts) in [
        ("tll = 7", &["there is no setting \"tll\"", "is `ttl` meant?"][..]),
        ("server = 'memory://'", &["there is no setting \"server\"", "is `servers` meant?"]),
        ("local = true", &["there is no setting \"local\""]),
        ("[rnu]", &["there is no command \"rnu\"", "is `run` meant?"]),
        ("[ttl]\nrun = 7", &["there is no command \"ttl\""]),
        ("[run]\ntll = 7", &["there is no setting \"tll\""]),
        ("[run.acquire]\nttl = 7", &["there is no setting \"acquire\""]),
        ("[run]\nkeep = 7", &["tenure run has no option --keep"]),
        ("ttl = [7]", &["ttl has a value of the wrong type"]),
        ("ttl = 2026-12-24", &["ttl has a value of the wrong type"]),
        ("servers = [['memory://']]", &["servers has a value of the wrong type"]),
        ("ttl = ''", &["ttl is empty"]),
        ("servers = []", &["servers is empty"]),
        ("servers = ['memory://', ' ']", &["servers is empty"]),
        ("ttl = 7\nttl = 8", &["line 2", "duplicate key"]),
        ("ttl =", &["line 1"]),
    ] {
        failure(text, &[&["cannot use the configuration", "tenure.toml"], parts].concat());
    }
    let (_directory, run) = with_file("ttl = 7\nservers = redis://:S3CRET@localhost\n");
    let ran = run().args([&key(), "true"]).run().code(64).mentions(&["tenure.toml", "line 2"]);
    assert!(!ran.stderr.contains("S3CRET"), "{}", ran.stderr);
    let run = || Tenure::to("run").server(shared()).args([&key(), "true"]);
    let by_variable = run().env("TENURE_WAIT", "soon");
    by_variable.run().code(64).mentions(&["soon", "the value is from TENURE_WAIT"]);
    run().env("TENURE_CONFIG", "/nonexistent").run().code(64).mentions(&["\"/nonexistent\""]);
}

/// Others may block the reader, or never end.
#[test]
fn a_configuration_must_be_a_short_regular_file() {
    let directory = TempDir::new();
    let path = |name: &str| directory.path().join(name).to_str().unwrap().to_owned();
    assert!(Command::new("mkfifo").arg(path("pipe")).status().unwrap().success());
    fs::write(path("long"), "#".repeat(65_537)).unwrap();
    let with = |verb, file: &str| Tenure::to(verb).env("TENURE_CONFIG", file);
    for (file, error_text) in [
        (path("pipe"), "not a regular file"),
        (path(""), "not a regular file"),
        ("/dev/zero".into(), "not a regular file"),
        (path("long"), "longer than 64 KiB"),
    ] {
        with("run", &file).args(["--local", "k", "true"]).run().code(64).mentions(&[error_text]);
        with("--help", &file).run().code(0).silent();
    }
    with("run", "/dev/null").server(shared()).args([&key(), "true"]).run().code(0).silent();
}

#[test]
fn help_works_with_any_configuration() {
    let directory = TempDir::new();
    let file = directory.path().join("tenure.toml");
    for text in ["ttl =", "[rnu]", "ttl = 'soon'"] {
        fs::write(&file, text).unwrap();
        let to = |verb| Tenure::to(verb).env("TENURE_CONFIG", file.to_str().unwrap());
        for (verb, argument) in [
            ("--help", None),
            ("-h", None),
            ("--version", None),
            ("run", Some("--help")),
            ("help", Some("run")),
            ("completions", Some("bash")),
        ] {
            let ran = to(verb).args(argument).run().code(0).silent();
            assert!(ran.stdout.contains("tenure"), "{text} {verb}: {ran:?}");
        }
        to("run").args(["--local", "k", "true"]).run().code(64);
    }
}

#[test]
fn a_switch_in_a_variable_may_have_capitals() {
    let run = |value| Tenure::to("run").server(shared()).env("TENURE_VERBOSE", value);
    for value in ["TRUE", "Yes"] {
        assert!(run(value).args([&key(), "true"]).run().code(0).stderr.contains("acquired"));
    }
    run("False").args([&key(), "true"]).run().code(0).silent();
}

#[test]
fn an_option_precedes_a_default_that_contradicts_it() {
    let (_directory, run) = with_file("quiet = true\nverbose = true\nwait = 60\n");
    let run = || run().server(shared());
    run().args(["-q", &key(), "true"]).run().code(0).silent();
    assert!(run().args(["-v", &key(), "true"]).run().code(0).stderr.contains("acquired"));
    let inner = |options: &str| {
        let key = key();
        let inner = format!("{} run {options} {key} true", TENURE);
        run().args(["-q", &key]).sh(&inner).run()
    };
    inner("-q -n").code(75).silent();
    inner("-v -n").code(75).mentions(&["is held by"]);
}

#[test]
fn each_shell_has_its_completions() {
    for shell in ["bash", "zsh", "fish", "powershell", "elvish"] {
        let ran = Tenure::to("completions").args([shell]).run().code(0);
        assert!(ran.stdout.contains("min-hold"), "{shell}");
    }
    Tenure::to("completions").args(["cobol"]).run().code(64).mentions(&["cobol"]);
}

#[test]
fn the_command_line_turns_off_any_default() {
    let (_directory, run) = with_file("min-hold = \"1m\"\nno-env = true\n");
    let run = || run().server(shared()).env("TENURE_TTL", "7s");
    let key = key();
    let script = "echo $TENURE_TTL_MS";
    let off = ["-n", "--no-default", "ttl,min-hold", &key];
    run().args(off).sh(script).run().code(0).stdout("30000\n");
    run().args(["-n", "--min-hold", "0", &key]).sh(script).run().code(0).stdout("7000\n");
    run().args(["-n", &key, "true"]).run().code(0);
    run().args(["-n", &key, "true"]).run().code(75).mentions(&["cooling down"]);
    let misspelt = run().args(["--no-default", "minhold", &key, "true"]).run();
    misspelt.code(64).mentions(&["--no-default", "is `min-hold` meant?"]);
}
