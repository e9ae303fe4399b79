//! Lets the kernel kill a process group when tenure dies.
#![expect(unsafe_code, reason = "rustix cannot set the owner and the signal of a descriptor")]

use std::{
    io,
    os::fd::{AsRawFd as _, OwnedFd},
    thread,
};

use rustix::process::Pid;

/// A pipe that sends SIGKILL to a process group if tenure ends without dropping it.
///
/// When one end of a pipe is closed, the kernel signals the owner of the other end. Both ends
/// belong to tenure and are armed, so it does not matter which is closed first. The kernel
/// remembers the group itself, so the signal cannot hit a later group with the same id.
///
/// The signal reaches a process of another user only if tenure is the host's root. The root of a
/// user namespace is not enough, although it may send that process a signal with `kill`.
#[derive(Debug)]
pub(crate) struct Tripwire {
    ends: [OwnedFd; 2],
}

impl Tripwire {
    /// Returns `None` if the group has ended, or if no descriptors are available.
    pub(crate) fn new(group: Pid) -> Option<Self> {
        let (reader, writer) = io::pipe().ok()?;
        let wire = Self { ends: [reader.into(), writer.into()] };
        // A negative owner is a process group.
        wire.set(libc::F_SETOWN, -group.as_raw_pid()).ok()?;
        wire.set(F_SETSIG, libc::SIGKILL).ok()?;
        wire.set(libc::F_SETFL, libc::O_ASYNC).ok()?;
        Some(wire)
    }

    /// Calls `fcntl` for both ends.
    fn set(&self, request: i32, value: i32) -> io::Result<()> {
        for end in &self.ends {
            // SAFETY: the descriptor is open, and all requests of this file take a number.
            if unsafe { libc::fcntl(end.as_raw_fd(), request, value) } == -1 {
                return Err(io::Error::last_os_error());
            }
        }
        Ok(())
    }
}

impl Drop for Tripwire {
    /// Disarms the wire, except in a panic, after which nobody would supervise the group.
    fn drop(&mut self) {
        if !thread::panicking() {
            _ = self.set(libc::F_SETFL, 0);
        }
    }
}

/// The request that replaces SIGIO by another signal, from `asm-generic/fcntl.h`. The crate `libc`
/// lacks it.
const F_SETSIG: i32 = 10;
