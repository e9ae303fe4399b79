//! A configuration file that the user may not read, and that may set a prefix.

use std::{
    fs::{self, Permissions},
    os::unix::fs::PermissionsExt as _,
    process::Command,
};

use tenure_testkit::cli::{acquired, assert_has, key, shared};
use tenure_testkit::{Ran, Server, ServerKind, TempDir, Tool};

use crate::TENURE;

/// Calls tenure with these variables. Spaces separate its arguments.
fn call(servers: &str, line: &str, variables: &[(&str, &str)]) -> Ran {
    let directory = TempDir::new();
    let file = directory.path().join("tenure.toml");
    fs::write(&file, "prefix = 'lock:'").unwrap();
    fs::set_permissions(&file, Permissions::from_mode(0o000)).unwrap();
    // In a user namespace without a mapping, even root has no access.
    let mut command = Command::new("unshare");
    Tool::built().prepare(command.args(["--user", TENURE]).args(line.split(' ')), servers);
    command.env_remove("TENURE_CONFIG").env("XDG_CONFIG_HOME", directory.path());
    Ran::of(command.envs(variables.iter().copied()))
}

const WARNING: [&str; 3] = ["tenure.toml", "its settings are ignored", "make it readable"];

#[test]
#[ignore = "needs Linux, and root or user namespaces"]
fn a_call_that_would_drop_the_prefix_of_an_unreadable_file_is_refused() {
    let server = Server::builder(ServerKind::Redis70).tcp().start();
    for line in ["run k true", "once --every 1d k true", "acquire --ttl 9 k", "status k", "list"] {
        let ran = call(&server.url(), line, &[]).code(64).stdout("");
        let ran = ran.mentions(&["may set a prefix", "set TENURE_PREFIX"]);
        assert_eq!(ran.stderr.matches("tenure.toml").count(), 1, "{ran:?}");
    }
    assert_eq!(server.cmd(&["DBSIZE"]).int(), 0);
}

#[test]
#[ignore = "needs Linux, and root or user namespaces"]
fn a_call_that_needs_no_prefix_from_an_unreadable_file_runs_with_a_warning() {
    let servers = shared().url();
    let key = key();
    let works = |line: &str, variables: &[(&str, &str)]| {
        call(&servers, line, variables).code(0).mentions(&WARNING);
    };
    for variable in [("TENURE_PREFIX", "mine:"), ("TENURE_PREFIX", ""), ("TENURE_KEY", "outer")] {
        works(&format!("run --quiet {key} true"), &[variable]);
    }
    works(&format!("run --prefix= {key} true"), &[]);
    works(&format!("run --no-default prefix {key} true"), &[]);
    works("ping", &[]);
    let token = acquired(&servers, &key);
    works(&format!("extend --ttl 9 {key}"), &[("TENURE_TOKEN", &token)]);
    works(&format!("release {key}"), &[("TENURE_TOKEN", &token)]);
    call(&servers, "doctor", &[]).mentions(&WARNING);
    // The missing program ends this call before it creates a store in a real home directory.
    let local = call(&servers, "once --local --every 1d k ./missing", &[]).code(127);
    assert_has(&local.stderr, &WARNING);
}

#[test]
#[ignore = "needs Linux, and root or user namespaces"]
fn an_unreadable_file_is_named_in_the_errors_that_follow() {
    call("", "run k true", &[]).code(64).mentions(&["no server", "may be missing", "tenure.toml"]);
    call("", "--help", &[]).code(0).silent();
}
