//! Inherited descriptors.
#![expect(unsafe_code, reason = "descriptors that are known by their number")]

use std::{
    fs::File,
    io,
    os::fd::{AsFd as _, BorrowedFd, FromRawFd as _},
};

use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    fs::{OFlags, fcntl_getfl},
};

use super::found::was_closed;

/// Standard output or standard error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Standard {
    Output,
    Error,
}

impl Standard {
    /// Whether a line can be written now without blocking, if nobody else writes.
    pub(crate) fn is_writable(self) -> bool {
        let output = io::stdout();
        let error = io::stderr();
        let to = match self {
            Self::Output => output.as_fd(),
            Self::Error => error.as_fd(),
        };
        let now = Timespec { tv_sec: 0, tv_nsec: 0 };
        poll(&mut [PollFd::new(&to, PollFlags::OUT)], Some(&now)) == Ok(1)
    }

    /// Writes all bytes. Blocks while nobody reads.
    ///
    /// # Errors
    ///
    /// An error of the operating system. If the descriptor was closed when tenure started, the
    /// error is EBADF, although Rust's runtime has replaced the descriptor by `/dev/null`.
    pub(crate) fn write_all(self, mut bytes: &[u8]) -> io::Result<()> {
        let output = io::stdout();
        let error = io::stderr();
        let (number, to) = match self {
            Self::Output => (libc::STDOUT_FILENO, output.as_fd()),
            Self::Error => (libc::STDERR_FILENO, error.as_fd()),
        };
        if was_closed(number) {
            return Err(io::Error::from_raw_os_error(libc::EBADF));
        }
        while !bytes.is_empty() {
            match rustix::io::write(to, bytes) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(count) => bytes = bytes.get(count..).unwrap_or_default(),
                Err(rustix::io::Errno::INTR) => {}
                // Another process that shares this descriptor has made it non-blocking.
                Err(rustix::io::Errno::AGAIN) => wait_until_writable(to)?,
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }
}

fn wait_until_writable(to: BorrowedFd<'_>) -> io::Result<()> {
    match poll(&mut [PollFd::new(&to, PollFlags::OUT)], None) {
        Ok(_) | Err(rustix::io::Errno::INTR) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// Duplicates an inherited descriptor as a file.
///
/// Unless it is a standard descriptor, it is also marked close-on-exec. If the command inherited
/// it, a program that reads the report would have to wait for the command's background processes to
/// close it.
///
/// # Errors
///
/// An error of the operating system if nothing is open with that number, or an error if the
/// descriptor is not open for writing.
pub(crate) fn inherited(number: i32) -> io::Result<File> {
    if was_closed(number) {
        return Err(io::Error::from_raw_os_error(libc::EBADF));
    }
    // SAFETY: this creates a new descriptor or fails, whatever the number is.
    let own = unsafe { libc::fcntl(number, libc::F_DUPFD_CLOEXEC, libc::STDERR_FILENO + 1) };
    if own == -1 {
        return Err(io::Error::last_os_error());
    }
    // SAFETY: the descriptor was created above, and nothing else owns it.
    let own = unsafe { File::from_raw_fd(own) };
    let mode = fcntl_getfl(&own)? & OFlags::ACCMODE;
    if mode != OFlags::WRONLY && mode != OFlags::RDWR {
        let what = "it is not open for writing";
        return Err(io::Error::new(io::ErrorKind::PermissionDenied, what));
    }
    if number > libc::STDERR_FILENO {
        // SAFETY: sets a flag of a descriptor that is open.
        unsafe { libc::fcntl(number, libc::F_SETFD, libc::FD_CLOEXEC) };
    }
    Ok(own)
}
