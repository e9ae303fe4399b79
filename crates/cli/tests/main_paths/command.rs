//! What the command gets from the tool, and that only one runs at a time.

use std::fs;

use tenure_testkit::cli::{
    controlled_script, is_free, key, pid_in, server_and_store, shared, value,
};
use tenure_testkit::{TempDir, Tenure};

#[test]
fn the_environment_has_key_token_number_and_ttl() {
    let key = key();
    let mut fencing_tokens = Vec::new();
    for _ in 0..3 {
        let dir = TempDir::new();
        let (_, done, wait) = controlled_script(&dir);
        let script = format!(
            "printf '%s\\n' $TENURE_KEY $TENURE_TTL_MS $TENURE_TOKEN $TENURE_FENCE; {wait}"
        );
        let run =
            Tenure::to("run").server(shared()).args(["--ttl", "1.5m", &key]).sh(&script).start();
        let lines = run.lines(4);
        assert_eq!(lines[..2], [&key, "90000"]);
        assert_eq!(value(shared(), &key).text(), Some(lines[2].as_str()));
        fencing_tokens.push(lines[3].parse::<u64>().unwrap());
        fs::write(done, "").unwrap();
        run.wait().code(0).silent();
    }
    assert!(fencing_tokens.is_sorted_by(|a, b| a < b), "{fencing_tokens:?}");
}

#[test]
fn the_lock_is_held_under_the_label_while_the_command_runs() {
    let key = key();
    let dir = TempDir::new();
    let (ready, done, script) = controlled_script(&dir);
    let run = Tenure::to("run").server(shared()).args(["--label", "backup job", &key]).sh(&script);
    let running = run.start();
    pid_in(&ready);
    let token = value(shared(), &key);
    assert!(token.text().unwrap().ends_with("@backup%20job"), "{token:?}");
    fs::write(done, "").unwrap();
    running.wait().code(0);
    assert!(is_free(shared(), &key));
}

#[test]
fn input_outputs_and_arguments_pass_through_unchanged() {
    for words in [&["cat", "-v"][..], &["--", "cat", "-v"]] {
        let run = Tenure::to("run").server(shared()).args([&key()]).input(b"in\0put\n").args(words);
        run.run().code(0).stdout("in^@put\n").silent();
    }
    let run = Tenure::to("run").server(shared()).args([&key()]).sh("echo out; echo err >&2");
    let ran = run.run().code(0).stdout("out\n");
    assert_eq!(ran.stderr, "err\n");
    let run = Tenure::to("run").server(shared()).args([&key(), "--", "printf", "%s|"]);
    run.args(["a b", "", "*", "--"]).run().code(0).stdout("a b||*|--|").silent();
}

#[test]
fn options_after_the_key_belong_to_the_command() {
    for words in [&["echo", "-n", "--ttl", "1"][..], &["--", "echo", "-n", "--ttl", "1"]] {
        let run = Tenure::to("run").server(shared()).args([&key()]).args(words);
        run.run().code(0).stdout("--ttl 1").silent();
    }
    let run = Tenure::to("run").server(shared()).args([&key()]).args(["echo", "--", "--help"]);
    run.run().code(0).stdout("-- --help\n");
}

#[test]
fn contenders_run_one_at_a_time() {
    let dir = TempDir::new();
    for url in server_and_store() {
        let key = key();
        let file = dir.path().join("counter");
        fs::write(&file, "0").unwrap();
        // Read, pause, write: two commands at the same time would lose an increment.
        let path = file.display();
        let script = format!("n=$(cat {path}); sleep 0.05; echo $((n + 1)) > {path}");
        let contender = || Tenure::to("run").url(&url).args([&key]).sh(&script).start();
        let running: Vec<_> = (0..5).map(|_| contender()).collect();
        for one in running {
            one.wait().code(0).silent();
        }
        assert_eq!(fs::read_to_string(&file).unwrap().trim(), "5", "{url}");
    }
}
