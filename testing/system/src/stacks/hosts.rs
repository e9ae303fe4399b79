//! Locks inside of real frameworks, servers and terminals. Each program checks itself.

use std::process::Command;

use libtest_mimic::Trial;
use tenure_testkit::{Server, ServerKind, Setup, TempDir, workspace_dir};

use super::built;
use crate::scenarios::smallest;
use crate::with_servers::addresses;
use crate::{Trouble, cases, installed};

const HOSTS: [(&str, &str); 7] = [
    ("go", "clients"),
    ("node", "nestjs"),
    ("node", "sinon"),
    ("node", "mock-timers"),
    ("python", "uwsgi"),
    ("python", "celery"),
    ("python", "terminal"),
];

pub(super) fn trials(languages: &[&str]) -> Vec<Trial> {
    let chosen = HOSTS.into_iter().filter(|(language, _)| languages.contains(language));
    let trial = |(language, host)| {
        let check = move || Ok(check(language, host).map_err(|trouble| trouble.to_string())?);
        cases::new(format!("stacks::hosts::{host}"), check)
    };
    chosen.map(trial).collect()
}

fn check(language: &str, host: &str) -> Result<(), Trouble> {
    if language == "go" {
        return check_go_clients();
    }
    let locks = Server::builder(ServerKind::any()).tcp().start();
    let directory = TempDir::new();
    let mut program = if language == "node" {
        let mut node = Command::new("node");
        node.arg(built()?.join("node/hosts.js"));
        node
    } else {
        let mut python = Command::new(installed::python()?);
        python.arg("-B").arg(workspace_dir().join("testing/stacks/python/hosts.py"));
        python
    };
    program.arg(host).env("TENURE_SERVERS", locks.url()).current_dir(directory.path());
    succeeds(&mut program)
}

fn check_go_clients() -> Result<(), Trouble> {
    const PASSWORD: &str = "swordfish";
    let server = Server::builder(ServerKind::any()).tcp().password(PASSWORD).start();
    let cluster = smallest(Setup::Cluster).kind(ServerKind::any()).start();
    let mut program = Command::new(built()?.join("go/stacks"));
    program
        .arg("clients")
        .env("SERVER", addresses(std::slice::from_ref(&server)))
        .env("PASSWORD", PASSWORD);
    succeeds(program.env("NODES", addresses(cluster.servers())))
}

fn succeeds(program: &mut Command) -> Result<(), Trouble> {
    let ended = program.output()?;
    if !ended.status.success() {
        let errors = String::from_utf8_lossy(&ended.stderr);
        return Err(format!("the program ended with {}:\n{errors}", ended.status).into());
    }
    Ok(())
}
