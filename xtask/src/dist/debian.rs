//! Lays out the staged files as Debian expects them, and packs them with `dpkg-deb`.

use std::fs;
use std::path::Path;
use std::process::Command;

use super::{Architecture, copy, copy_files, make_directory, write};
use crate::command::{CommandFailure, run, run_quietly};

/// Writes the Debian package of the staged files to `dist`.
pub(super) fn pack(
    architecture: Architecture,
    dist: &Path,
    staged: &Path,
) -> Result<(), CommandFailure> {
    let tree = dist.join("debian");
    for (file, directory) in PLACES {
        let directory = tree.join(directory);
        make_directory(&directory)?;
        let name = Path::new(file).file_name().unwrap_or_default();
        copy(&staged.join(file), &directory.join(name))?;
    }
    let manual = tree.join("usr/share/man/man1");
    make_directory(&manual)?;
    copy_files(&staged.join("man"), &manual)?;
    run_quietly(Command::new("gzip").args(["--best", "--no-name", "--recursive"]).arg(&manual))?;
    write(&tree.join("usr/share/doc/tenure/copyright"), COPYRIGHT)?;

    let usage = run_quietly(Command::new("du").arg("-sk").arg(&tree))?;
    let kibibytes = usage.split_whitespace().next().unwrap_or_default();
    make_directory(&tree.join("DEBIAN"))?;
    write(&tree.join("DEBIAN/control"), &control(architecture, kibibytes))?;
    // The permissions must not depend on the umask of whoever builds.
    run_quietly(Command::new("chmod").args(["-R", "u=rwX,go=rX"]).arg(&tree))?;
    // Ubuntu's default is zstd, which older versions of dpkg cannot read.
    let build = ["--root-owner-group", "-Zgzip", "--build"];
    run(Command::new("dpkg-deb").args(build).arg(&tree).arg(dist))?;
    drop(fs::remove_dir_all(&tree));
    Ok(())
}

/// The staged files, and the directories that they are installed in.
const PLACES: [(&str, &str); 7] = [
    ("tenure", "usr/bin"),
    ("README.md", "usr/share/doc/tenure"),
    ("LICENSE-APACHE", "usr/share/doc/tenure"),
    ("LICENSE-MIT", "usr/share/doc/tenure"),
    ("completions/tenure", "usr/share/bash-completion/completions"),
    ("completions/_tenure", "usr/share/zsh/vendor-completions"),
    ("completions/tenure.fish", "usr/share/fish/vendor_completions.d"),
];

const COPYRIGHT: &str = concat!(
    "Copyright: the authors of tenure\n",
    "License: ",
    env!("CARGO_PKG_LICENSE"),
    "\n The texts are in LICENSE-MIT and LICENSE-APACHE, beside this file.\n"
);

fn control(architecture: Architecture, kibibytes: &str) -> String {
    let version = env!("CARGO_PKG_VERSION");
    let architecture = architecture.debian_name;
    format!(
        "\
Package: tenure
Version: {version}-1
Architecture: {architecture}
Section: utils
Priority: optional
Maintainer: the authors of tenure
Installed-Size: {kibibytes}
Depends: libc6 (>= 2.17)
Description: run a command while holding a lock on Redis, Valkey or this host
 Runs commands and scripts under a lock that several hosts share.
"
    )
}
