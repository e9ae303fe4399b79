//! Packs the staged command as a tar archive.

use std::path::Path;
use std::process::Command;

use super::files::{self, VERSION};
use super::platform::Platform;
use crate::command::{CommandFailure, run_quietly};

/// Writes `tenure-VERSION-VARIANT.tar.gz`. The command's manifest gives `cargo binstall` that name.
pub(super) fn pack(staged: &Path, variant: &str) -> Result<(), CommandFailure> {
    write(staged, &files::output().join(format!("tenure-{VERSION}-{variant}.tar.gz")))
}

fn write(staged: &Path, archive: &Path) -> Result<(), CommandFailure> {
    // The permissions must not depend on the umask of whoever builds.
    run_quietly(Command::new("chmod").args(["-R", "u=rwX,go=rX"]).arg(staged))?;
    let mut tar = Command::new("tar");
    tar.args(["--create", "--gzip"]);
    if Platform::HOST.system == "macos" {
        tar.args(["--uid=0", "--gid=0", "--no-xattrs", "--no-mac-metadata"]);
    } else {
        tar.args(["--owner=0", "--group=0"]);
    }
    tar.arg("--file").arg(archive);
    // An entry for the directory itself would change the owner and mode of where it is unpacked.
    let entries = files::entries(staged)?;
    tar.arg("--directory").arg(staged).args(entries.iter().map(|entry| files::name_of(entry)));
    run_quietly(&mut tar).map(drop)
}

#[cfg(test)]
mod tests {
    use std::process::{self, Command};
    use std::{env, fs};

    use crate::command::run_quietly;
    use crate::files;

    #[test]
    fn an_archive_has_no_entry_for_the_directory_that_it_is_unpacked_into() {
        let scratch = env::temp_dir().join(format!("xtask-archive-{}", process::id()));
        let staged = scratch.join("staged");
        let archive = scratch.join("tenure.tar.gz");
        files::write(&staged.join("bin/tenure"), "").unwrap();

        super::write(&staged, &archive).unwrap();

        let listed = run_quietly(Command::new("tar").args(["--list", "--file"]).arg(archive));
        assert_eq!(listed.unwrap(), "bin/\nbin/tenure\n");
        fs::remove_dir_all(scratch).unwrap();
    }
}
