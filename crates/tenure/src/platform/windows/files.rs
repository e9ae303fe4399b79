//! Files with passwords and certificates. Only regular files are read.

use std::{
    fs::{File, Metadata},
    io,
    path::{Path, PathBuf},
};

/// Always false: access control lists are not examined, so no file gets a warning.
pub(crate) const fn is_public(_metadata: &Metadata) -> bool {
    false
}

/// Returns a constant: no pipe is ever read on Windows, so none has to be recognized.
pub(crate) const fn file_identity(_metadata: &Metadata) -> (u64, u64) {
    (0, 0)
}

/// Opens a file for reading. Windows does not wait for the other end of a pipe.
pub(crate) fn open_without_blocking(path: &Path) -> io::Result<File> {
    File::open(path)
}

/// Refuses a file that can be read only once.
pub(crate) fn open_pipe(_path: &Path) -> io::Result<File> {
    Err(io::Error::other("it is not a regular file"))
}

/// Always fails: on Windows, other processes have no path to a file in the memory of this one.
pub(crate) fn file_in_memory(_bytes: &[u8]) -> io::Result<(File, PathBuf)> {
    Err(io::ErrorKind::Unsupported.into())
}
