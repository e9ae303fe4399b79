//! The embedded store is not available, since it could not distinguish the leases of this boot from
//! earlier ones, nor a local file system from a shared one.

use std::{
    fs::OpenOptions,
    io,
    os::{fd::OwnedFd, unix::fs::OpenOptionsExt as _},
    path::{Path, PathBuf},
};

use rustix::fs::OFlags;

/// Why the store cannot distinguish leases of this boot from those of an earlier one.
#[derive(Debug, thiserror::Error)]
#[error("tenure cannot distinguish the boots of this system; use a server")]
pub(crate) struct BootUnknown;

impl BootUnknown {
    /// Always `None`, since no I/O error causes this error here.
    #[expect(clippy::unused_self, reason = "there is one on Linux")]
    pub(crate) const fn io(&self) -> Option<&io::Error> {
        None
    }
}

/// Reads the id of the boot, and the offset of this process's lease clock in nanoseconds.
pub(crate) fn read_boot() -> Result<(String, i64), BootUnknown> {
    Err(BootUnknown)
}

/// Creates a private file unless it exists.
pub(crate) fn create(file: &Path, mode: u32) -> io::Result<()> {
    match OpenOptions::new().write(true).create_new(true).mode(mode).open(file) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(error),
        _ => Ok(()),
    }
}

/// Always reports a foreign file system, since none is known to be local here.
#[expect(clippy::unnecessary_wraps, reason = "it fails on Linux")]
pub(crate) fn foreign_file_system(_: &Path) -> io::Result<Option<String>> {
    Ok(Some("of a system that this version does not know".into()))
}

pub(crate) fn is_mount_point(_: &Path) -> bool {
    false
}

/// The flags for opening a directory only to refer to it.
pub(crate) const DIRECTORY: OFlags = OFlags::DIRECTORY;

/// Always `None`: this system has no short path to an open directory.
pub(crate) fn short_path(_: &OwnedFd) -> Option<PathBuf> {
    None
}
