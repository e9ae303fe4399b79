//! Code that runs between `fork` and `exec`.
#![expect(unsafe_code, reason = "the moment before exec, and the mask while a terminal is taken")]

use std::{
    io, mem,
    os::{
        fd::{AsRawFd as _, BorrowedFd},
        unix::process::CommandExt as _,
    },
    process::Command,
    ptr,
};

use rustix::{
    process::{Pid, getpid, getppid},
    termios::tcsetpgrp,
};

use super::{found, platform};

/// Prepares the child: it dies with the thread that starts it, takes the terminal if it is given
/// one, and gets the signal settings and standard descriptors that tenure has inherited.
///
/// The child takes the terminal itself, since the parent might be too late: the command may read it
/// at once.
pub(crate) fn prepare(command: &mut Command, terminal: Option<BorrowedFd<'_>>) {
    let parent = getpid();
    let terminal = terminal.map(|terminal| terminal.as_raw_fd());
    let before_exec = move || {
        platform::die_with_parent()?;
        // The parent may have died before the call above, and then there will be no signal.
        if getppid() != Some(parent) {
            return Err(io::Error::from_raw_os_error(libc::ESRCH));
        }
        if let Some(terminal) = terminal {
            // SAFETY: the caller's descriptor is open in the parent while it spawns, hence here.
            let terminal = unsafe { BorrowedFd::borrow_raw(terminal) };
            // Fails if the terminal is gone, which the command will notice itself.
            _ = take_terminal(terminal, getpid());
        }
        found::restore()
    };
    // SAFETY: between `fork` and `exec` the closure only makes system calls that may be made in a
    // signal handler; it allocates nothing, takes no lock, and touches nothing of the parent's.
    unsafe { command.pre_exec(before_exec) };
}

/// Lets the child begin with all signals blocked.
pub(crate) fn block_all_signals(command: &mut Command) {
    // SAFETY: `sigfillset` makes a valid set of the zeroed one, and both calls may be made between
    // `fork` and `exec`.
    unsafe {
        command.pre_exec(|| {
            let mut all: libc::sigset_t = mem::zeroed();
            libc::sigfillset(&raw mut all);
            libc::pthread_sigmask(libc::SIG_SETMASK, &raw const all, ptr::null_mut());
            Ok(())
        });
    }
}

/// Makes a group the owner of the terminal, even from the background.
pub(crate) fn take_terminal(terminal: BorrowedFd<'_>, group: Pid) -> io::Result<()> {
    // SAFETY: zeroed is a valid `sigset_t`, both sets live through the calls, and the mask of this
    // thread alone is changed and restored.
    unsafe {
        let mut output: libc::sigset_t = mem::zeroed();
        let mut before: libc::sigset_t = mem::zeroed();
        libc::sigemptyset(&raw mut output);
        libc::sigaddset(&raw mut output, libc::SIGTTOU);
        // Block SIGTTOU, with which `tcsetpgrp` would otherwise stop a background process.
        libc::pthread_sigmask(libc::SIG_BLOCK, &raw const output, &raw mut before);
        let taken = tcsetpgrp(terminal, group);
        libc::pthread_sigmask(libc::SIG_SETMASK, &raw const before, ptr::null_mut());
        Ok(taken?)
    }
}
