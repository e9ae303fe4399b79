//! Installs packages of conda-forge with micromamba, mamba or conda. That needs no root.

use std::fmt;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::{directory, has};
use crate::command::{CommandFailure, root, run_quietly};

/// A package of conda-forge. Its programs must still work after their directory is renamed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CondaPackage<'a> {
    pub(crate) name: &'a str,
    pub(crate) version: &'a str,
}

impl CondaPackage<'_> {
    /// The directory for a tool. It is named after the version, so a new version is installed anew.
    pub(crate) fn tool_dir(&self) -> PathBuf {
        root().join("target/tools").join(format!("{}-{}", self.name, self.version))
    }
}

impl fmt::Display for CondaPackage<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}=={}", self.name, self.version)
    }
}

/// Makes the directory `to` with a package and its dependencies. `advice` says how else to get it.
pub(crate) fn install(
    package: &CondaPackage<'_>,
    to: &Path,
    advice: &str,
) -> Result<(), CommandFailure> {
    let Some(client) = client() else {
        return Err(CommandFailure::new(format!(
            "cannot install {package} from conda-forge: put micromamba, mamba or conda into PATH, \
             or {advice}"
        )));
    };
    println!("installing {package} with {client}");
    let created = directory::create(to, |prefix| {
        let mut command = Command::new(client);
        command.args(["create", "--yes", "--quiet", "--prefix"]).arg(prefix);
        command.args(["--override-channels", "--channel", "conda-forge"]);
        command.arg(package.to_string());
        // A client locks its cache. With one cache for servers and one for tools, CI's tests never
        // wait for its checks, which run at the lowest priority.
        command.env("CONDA_PKGS_DIRS", to.with_file_name("conda-cache"));
        run_quietly(&mut command).map(drop)
    });
    created.map_err(|failure| CommandFailure::new(format!("{failure}\nOr {advice}")))
}

/// The fastest client that is in `PATH`.
pub(super) fn client() -> Option<&'static str> {
    ["micromamba", "mamba", "conda"].into_iter().find(|client| has(client))
}
