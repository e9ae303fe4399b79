//! Installs packages of Debian: on the host as root, or into a directory without root.

use std::fs;
use std::path::Path;
use std::process::Command;

use super::{directory, has};
use crate::command::{CommandFailure, root, run_quietly};
use crate::files::write;

/// Installs packages on the host. That needs root or sudo.
pub(super) fn install(packages: &[&str]) -> Result<(), CommandFailure> {
    println!("installing {}", packages.join(", "));
    apt_get(&["update"])?;
    apt_get(&[&["install", "--yes", "--no-install-recommends"], packages].concat())
}

fn apt_get(args: &[&str]) -> Result<(), CommandFailure> {
    let is_root = run_quietly(Command::new("id").arg("-u"))?.trim() == "0";
    // Suites install side by side, and `apt-get update` fails instead of waiting for another one.
    let mut command = Command::new("flock");
    command.arg("--close").arg(root());
    if !is_root {
        command.args(["sudo", "--non-interactive", "--preserve-env=DEBIAN_FRONTEND,RUNLEVEL"]);
    }
    command.arg("apt-get");
    // The host may be installing its own updates.
    command.args(["--option", "DPkg::Lock::Timeout=600"]);
    // With this run level, the package does not start a server.
    command.args(args).env("DEBIAN_FRONTEND", "noninteractive").env("RUNLEVEL", "1");
    run_quietly(&mut command).map(drop)
}

/// Whether the host has the programs that [`unpack`] needs.
pub(super) fn can_unpack() -> bool {
    has("apt-get") && has("dpkg-deb")
}

/// Makes the directory `to` with these packages, and with their dependencies that the host lacks.
/// `bin/PROGRAM` in it runs the packages' `/usr/bin/PROGRAM`. That needs no root.
pub(super) fn unpack(packages: &[&str], program: &str, to: &Path) -> Result<(), CommandFailure> {
    println!("unpacking {} with apt-get and dpkg-deb", packages.join(", "));
    directory::create(to, |dir| {
        let downloads = dir.join("downloads");
        download(packages, &downloads)?;
        let files =
            fs::read_dir(&downloads).map_err(|error| CommandFailure::at(&downloads, &error))?;
        for file in files {
            let file = file.map_err(|error| CommandFailure::at(&downloads, &error))?.path();
            if file.extension().is_some_and(|extension| extension == "deb") {
                run_quietly(Command::new("dpkg-deb").arg("--extract").arg(file).arg(dir))?;
            }
        }
        directory::remove(&downloads)?;
        let launcher = dir.join("bin").join(program);
        write(&launcher, LAUNCHER)?;
        run_quietly(Command::new("chmod").arg("+x").arg(launcher)).map(drop)
    })
}

/// Downloads the packages, and their dependencies that the host lacks, into a directory.
fn download(packages: &[&str], dir: &Path) -> Result<(), CommandFailure> {
    write(&dir.join("apt.conf"), APT_SETTINGS)?;
    let lists = dir.join("lists");
    fs::create_dir_all(&lists).map_err(|error| CommandFailure::at(&lists, &error))?;
    let apt_get = |args: &[&str], packages: &[&str]| {
        let mut command = Command::new("apt-get");
        command.args(["--config-file", "apt.conf"]).current_dir(dir);
        // The host's lists may be empty or outdated, and only root can update them.
        command.arg("--option").arg(format!("Dir::State::Lists={}", lists.display()));
        command.arg("--option").arg(format!("Dir::Cache={}", dir.display()));
        run_quietly(command.args(args).args(packages))
    };
    apt_get(&["update"], &[])?;
    let simulate = ["install", "--simulate", "--reinstall", "--no-install-recommends"];
    let plan = apt_get(&simulate, packages)?;
    apt_get(&["download"], &planned(&plan)).map(drop)
}

/// The packages that a simulated installation would unpack.
fn planned(plan: &str) -> Vec<&str> {
    let steps = plan.lines().filter_map(|line| line.strip_prefix("Inst "));
    steps.filter_map(|step| step.split_whitespace().next()).collect()
}

/// The host's hooks would change the host's own files. Container images turn the cache off, and
/// each call would then parse the lists again.
const APT_SETTINGS: &str = r#"
#clear APT::Update;
Acquire::Languages "none";
Dir::Cache::pkgcache "pkgcache.bin";
"#;

/// Runs the program of its own name with the unpacked libraries. `exec` keeps the process id, by
/// which the tests pause and stop a server.
const LAUNCHER: &str = r#"#!/bin/sh
root="${0%/*}/.."
for libraries in "$root"/lib/*-linux-* "$root"/usr/lib/*-linux-*; do
    export LD_LIBRARY_PATH="$libraries${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}"
done
exec "$root/usr/bin/${0##*/}" "$@"
"#;

#[cfg(test)]
mod tests {
    use super::planned;

    #[test]
    fn the_plan_names_new_and_reinstalled_packages() {
        let plan = "\
The following NEW packages will be installed:
  liblzf1
Inst liblzf1 (3.6-3 Debian:12.11/stable [amd64])
Inst redis-tools [5:7.0.15-1] (5:7.0.15-1 Debian:12.11/stable [amd64])
Conf liblzf1 (3.6-3 Debian:12.11/stable [amd64])
";
        assert_eq!(planned(plan), ["liblzf1", "redis-tools"]);
    }
}
