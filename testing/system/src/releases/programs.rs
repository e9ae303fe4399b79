//! Runs the frozen programs in Python and Go against a server, with today's package and modules.

use std::path::Path;
use std::process::Command;

use tenure_testkit::{Deployment, ServerKind, workspace_dir};

use super::list::{RELEASES, Release};
use super::versions::frozen_server;
use crate::Trouble;

/// `python` is an interpreter that has the package. Returns whether all programs passed.
pub(crate) fn run_frozen_python(python: &Path) -> Result<bool, Trouble> {
    let server = frozen_server(ServerKind::any());
    let mut pytest = Command::new(python);
    // `-B` keeps compiled files out of the sources.
    pytest.current_dir(workspace_dir()).args(["-B", "-m", "pytest"]);
    for release in releases_with_python_and_go() {
        pytest.arg(release.frozen().join(format!("test_{}.py", release.commit)));
    }
    passes(&mut pytest, &server)
}

/// Returns whether all programs passed.
pub(crate) fn run_frozen_go() -> Result<bool, Trouble> {
    let mut have_all_passed = true;
    for release in releases_with_python_and_go() {
        let server = frozen_server(ServerKind::any());
        let mut go = Command::new("go");
        // This module provides all their imports.
        go.current_dir(workspace_dir().join("go/gocron")).env("CGO_ENABLED", "0");
        go.args(["test", "-count=1", "-vet=off", "-timeout=2m"]);
        go.args(["api.go", "api_test.go"].map(|name| release.frozen().join(name)));
        println!("the frozen Go program of {}", release.commit);
        have_all_passed &= passes(&mut go, &server)?;
    }
    Ok(have_all_passed)
}

fn releases_with_python_and_go() -> impl Iterator<Item = &'static Release> {
    RELEASES.iter().filter(|release| release.is_at_least("a829bdd8"))
}

fn passes(program: &mut Command, server: &Deployment) -> Result<bool, Trouble> {
    program.env("TENURE_TEST_URL", server.url());
    let status = program.status().map_err(|error| format!("cannot run {program:?}: {error}"))?;
    Ok(status.success())
}
