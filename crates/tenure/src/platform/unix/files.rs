//! Files with passwords and certificates, which may be pipes.

use std::{
    fs::{File, Metadata, OpenOptions},
    io::{self, IsTerminal as _},
    os::unix::fs::{FileTypeExt as _, MetadataExt as _, OpenOptionsExt as _},
    path::Path,
};

use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    fs::{OFlags, fcntl_setfl},
    io::retry_on_intr,
};

/// Whether every user of the host can read the file.
pub(crate) fn is_public(metadata: &Metadata) -> bool {
    metadata.mode() & OTHERS_READ != 0
}

/// The device and the inode, which are the same for all paths of one pipe.
pub(crate) fn file_identity(metadata: &Metadata) -> (u64, u64) {
    (metadata.dev(), metadata.ino())
}

/// Opens a file for reading, and does not wait for a writer if it is a pipe.
pub(crate) fn open_without_blocking(path: &Path) -> io::Result<File> {
    let flags = (OFlags::NONBLOCK | OFlags::NOCTTY).bits().cast_signed();
    OpenOptions::new().read(true).custom_flags(flags).open(path)
}

/// Opens a file that can be read only once, such as a pipe. Reading blocks as long as a writer has
/// it open, since the writer may be asking a person for a passphrase. A named pipe that gets no
/// writer in time reads as empty.
pub(crate) fn open_pipe(path: &Path) -> io::Result<File> {
    let file = open_without_blocking(path)?;
    let kind = file.metadata()?.file_type();
    if kind.is_fifo() {
        retry_on_intr(|| poll(&mut [PollFd::new(&file, PollFlags::IN)], Some(&WRITER_LIMIT)))?;
    } else if !kind.is_file() && !file.is_terminal() {
        return Err(io::Error::other("it is not a regular file or a pipe"));
    }
    fcntl_setfl(&file, OFlags::empty())?;
    Ok(file)
}

/// How long to wait for the writer of a named pipe. It is enough for one that was started together
/// with this process.
const WRITER_LIMIT: Timespec = Timespec { tv_sec: 5, tv_nsec: 0 };

/// The permission of all other users to read a file.
const OTHERS_READ: u32 = 0o004;
