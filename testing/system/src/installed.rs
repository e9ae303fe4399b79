//! Finds the packages under test. `cargo xtask` installs them, and names them in the environment.

use std::env;
use std::path::{self, PathBuf};
use std::process::Command;

use tenure_testkit::Tool;

use crate::Trouble;

/// Today's command.
pub(crate) fn command() -> Result<Tool, Trouble> {
    Ok(Tool::new("today", named_by("TENURE_COMMAND")?))
}

/// The interpreter that has the Python package.
pub(crate) fn python() -> Result<PathBuf, Trouble> {
    named_by("TENURE_PYTHON")
}

/// Fails unless that interpreter can import the package.
pub(crate) fn ensure_python_package() -> Result<(), Trouble> {
    let python = python()?;
    let shown = python.display();
    let advice = "install the package with `cargo xtask install:python`, or check TENURE_PYTHON";
    let status = Command::new(&python).args(["-c", "import tenure.asyncio"]).status();
    if !status.map_err(|e| format!("cannot run {shown}: {e}; {advice}"))?.success() {
        return Err(format!("{shown} cannot import the package; {advice}").into());
    }
    Ok(())
}

fn named_by(variable: &str) -> Result<PathBuf, Trouble> {
    let missing = || format!("{variable} is not set; run this through `cargo xtask`");
    // Not canonical: the interpreter of a virtual environment is a link.
    Ok(path::absolute(env::var_os(variable).ok_or_else(missing)?)?)
}
