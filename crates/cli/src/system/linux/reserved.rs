//! The two signals that the C library reserves for its threads and does not let programs use.
//!
//! The C library installs handlers for them once there are threads, and `exec` resets a handled
//! signal to its default. So if tenure inherited them as ignored, this module ignores them again
//! for the command, with raw system calls.
#![expect(unsafe_code, reason = "signals past the C library")]

use std::{ops::RangeInclusive, ptr};

/// The numbers of the reserved signals in glibc and musl.
pub(crate) const RESERVED: RangeInclusive<i32> = 32..=33;

/// The kernel's description of a signal's action. Only the first member matters for an ignored
/// signal. It is the same on all architectures except MIPS, where this module does nothing.
#[repr(C)]
#[derive(Debug, Default)]
struct Action {
    handler: usize,
    rest: [u64; 8],
}

/// Whether the signal is ignored.
pub(crate) fn is_reserved_ignored(signal: i32) -> bool {
    let mut action = Action::default();
    // SAFETY: the kernel fills in an action, which is not longer than ours. With a bad number or
    // length it fails, which leaves the default.
    unsafe { change(signal, ptr::null(), &raw mut action) };
    action.handler == libc::SIG_IGN
}

/// Ignores the signal. Can be called between `fork` and `exec`.
pub(crate) fn ignore_reserved(signal: i32) {
    let action = Action { handler: libc::SIG_IGN, ..Action::default() };
    // SAFETY: the kernel reads an action, which is not longer than ours and runs no code.
    unsafe { change(signal, &raw const action, ptr::null_mut()) };
}

/// # Safety
///
/// Each action must be valid or null, and the new one must run no code.
unsafe fn change(signal: i32, new: *const Action, old: *mut Action) {
    if !cfg!(any(target_arch = "mips", target_arch = "mips64")) {
        // SAFETY: as above. The kernel's signal sets have 8 bytes.
        _ = unsafe { libc::syscall(libc::SYS_rt_sigaction, signal, new, old, 8_usize) };
    }
}
