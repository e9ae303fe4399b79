//! Files that exist only in the memory of this process.

use std::{
    fs::{self, File},
    io::{self, Write as _},
    os::fd::AsRawFd as _,
    path::{Path, PathBuf},
};

use rustix::fs::{MemfdFlags, Mode, fchmod, memfd_create};

/// Makes a file with a secret, and returns the path at which processes of the same user can read
/// it while it is open. It is on no disk, so nothing remains if this process is killed.
pub(crate) fn file_in_memory(bytes: &[u8]) -> io::Result<(File, PathBuf)> {
    let mut file = File::from(memfd_create("tenure", MemfdFlags::CLOEXEC)?);
    fchmod(&file, Mode::RUSR)?;
    file.write_all(bytes)?;
    // Resolve `/proc/self` instead of using the process id, since `/proc` may belong to another PID
    // namespace.
    let process = Path::new("/proc").join(fs::read_link("/proc/self")?);
    let path = process.join("fd").join(file.as_raw_fd().to_string());
    Ok((file, path))
}
