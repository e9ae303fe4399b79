//! `--prefix`.

use std::fs;

use tenure_testkit::TempDir;
use tenure_testkit::cli::{acquired, assert_has, at, everywhere, key};

#[test]
fn every_command_puts_the_prefix_before_its_key() {
    for servers in everywhere() {
        let prefix = key();
        let full = format!("\"{prefix}k\"");
        let to = |line: &str| at(servers, line).env("TENURE_PREFIX", &prefix);
        let token = acquired(servers, &format!("--label night {prefix}k"));
        for line in ["run -n k true", "acquire -n --ttl 9 k", "wait -w 0 k", "ping k"] {
            to(line).run().code(75).mentions(&[&full, "night"]);
        }
        to("once --period p k true").run().code(75).mentions(&[&full]);
        to("leader k").run().code(0).stdout("night\n");
        let json = to("status --json k").run().code(0).stdout;
        assert_has(&json, &[&format!("{{\"key\":\"k\",\"prefix\":\"{prefix}\",\"held\":true")]);
        to("extend --ttl 9 k").env("TENURE_TOKEN", &token).run().code(0);
        let token = to("steal --yes --ttl 20 k").run().code(0).words();
        to("release k").env("TENURE_TOKEN", &token).run().code(0).silent();
        to("elect --value me k")
            .sh(&format!("$T leader --prefix '' {prefix}k"))
            .run()
            .stdout("me\n");
    }
}

#[test]
fn an_inner_command_has_the_prefix_of_the_outer_one_and_adds_it_once() {
    let [servers, ..] = everywhere();
    let directory = TempDir::new();
    let file = directory.path().join("tenure.toml");
    fs::write(&file, "prefix = 'file:'\n").unwrap();
    let script = "echo $TENURE_PREFIX/$TENURE_KEY; $T extend --ttl 9 $TENURE_KEY";
    for (options, prefix) in
        [("", "file:"), ("--prefix own:", "own:"), ("--prefix=", ""), ("--no-default prefix", "")]
    {
        let key = key();
        let run = at(servers, &format!("run {options} {key}"));
        let ran = run.env("TENURE_CONFIG", file.to_str().unwrap()).sh(script).run();
        ran.code(0).silent().stdout(&format!("{prefix}/{key}\n"));
    }
}

/// So a script locks the same key whether or not it runs under another lock.
#[test]
fn an_inner_prefix_replaces_the_outer_one_unless_it_repeats_it() {
    let [servers, ..] = everywhere();
    let key = key();
    acquired(servers, &format!("--label replaced b:{key}"));
    acquired(servers, &format!("--label added a:b:{key}"));
    let script = r#"$T leader --prefix b: $TENURE_KEY
        $T leader --prefix "${TENURE_PREFIX}b:" $TENURE_KEY
        $T run --reentrant -n --prefix a: $TENURE_KEY echo same"#;
    let ran = at(servers, "run --prefix a:").args([&key]).sh(script).run();
    ran.code(0).silent().stdout("replaced\nadded\nsame\n");
}

#[test]
fn a_key_is_checked_with_its_prefix() {
    let [servers, ..] = everywhere();
    at(servers, "run --prefix a:tenure: fence true").run().code(64).mentions(&["a:tenure:fence"]);
    at(servers, "status --prefix a:").args([""]).run().code(64).mentions(&["empty"]);
    let long = "k".repeat(64 * 1024);
    at(servers, "status --prefix a:").args([long]).run().code(64).mentions(&["65538"]);
}
