//! Signals that tenure sends to itself, and changes to signal masks and dispositions.
#![expect(unsafe_code, reason = "signal dispositions and masks")]

use std::{mem, ptr};

use rustix::process::{Signal, getpid, kill_current_process_group, kill_process};

use super::found::is_ignored;

/// The standard signals that end a process by default and can be caught, except those for its own
/// faults, and those that Rust or tenure ignores.
pub(crate) const ENDING: &[i32] = &[
    libc::SIGINT,
    libc::SIGTERM,
    libc::SIGHUP,
    libc::SIGQUIT,
    libc::SIGUSR1,
    libc::SIGUSR2,
    libc::SIGABRT,
    libc::SIGALRM,
    libc::SIGVTALRM,
    libc::SIGPROF,
    libc::SIGXCPU,
    #[cfg(target_os = "linux")]
    libc::SIGIO,
    #[cfg(target_os = "linux")]
    libc::SIGPWR,
    #[cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))]
    libc::SIGSTKFLT,
];

/// Who gets a signal that tenure raises.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Recipients {
    /// Only this process, since the rest of its shell job has received the signal already.
    Tool,
    /// This process's whole group.
    Job,
}

/// Suspends the recipients, as Ctrl-Z does, until somebody sends them SIGCONT.
///
/// Returns at once if the kernel discards the signal, as it does for an orphaned process group,
/// which no shell could resume.
pub(crate) fn stop(recipients: Recipients, signal: i32) {
    let signal = match signal {
        libc::SIGTTIN => Signal::TTIN,
        libc::SIGTTOU => Signal::TTOU,
        // Use SIGTSTP, since SIGSTOP would also suspend an orphaned process group, which no shell
        // could resume.
        _ => Signal::TSTP,
    };
    raise(recipients, signal);
}

/// Interrupts the recipients, as Ctrl-C does, unless that signal is ignored.
pub(crate) fn interrupt(recipients: Recipients) {
    if !is_ignored(libc::SIGINT) {
        raise(recipients, Signal::INT);
    }
}

/// Sends a signal to the recipients. This process's handler is removed meanwhile, so the signal has
/// its default effect here.
fn raise(recipients: Recipients, signal: Signal) {
    receive(&[signal.as_raw()]);
    // SAFETY: zeroed is a valid `sigaction` and means SIG_DFL without flags; both live through the
    // calls; the handler that was there is put back.
    unsafe {
        let default: libc::sigaction = mem::zeroed();
        let mut before: libc::sigaction = mem::zeroed();
        libc::sigaction(signal.as_raw(), &raw const default, &raw mut before);
        // The signal is delivered before this call returns.
        _ = match recipients {
            Recipients::Tool => kill_process(getpid(), signal),
            Recipients::Job => kill_current_process_group(signal),
        };
        libc::sigaction(signal.as_raw(), &raw const before, ptr::null_mut());
    }
}

/// Unblocks these signals, which tenure's parent may have blocked. Without SIGCHLD, tenure would
/// not notice the end of the command. The command gets the original mask.
pub(crate) fn receive(signals: &[i32]) {
    change_mask(libc::SIG_UNBLOCK, signals);
}

/// Blocks SIGTTOU, so that this thread can write to the terminal from the background without being
/// suspended.
pub(crate) fn block_terminal_stops() {
    change_mask(libc::SIG_BLOCK, &[libc::SIGTTOU]);
}

fn change_mask(how: i32, signals: &[i32]) {
    // SAFETY: `sigemptyset` makes a valid set of the zeroed one, and a number that is no signal's
    // is answered by an error and not added.
    unsafe {
        let mut set: libc::sigset_t = mem::zeroed();
        libc::sigemptyset(&raw mut set);
        for signal in signals {
            libc::sigaddset(&raw mut set, *signal);
        }
        libc::pthread_sigmask(how, &raw const set, ptr::null_mut());
    }
}

/// Ignores SIGXFSZ, so that a write beyond the file size limit only fails. By default the signal
/// would kill this process, and leave its lock held.
pub(crate) fn outlive_file_limits() {
    // SAFETY: ignoring a signal runs no code.
    unsafe { libc::signal(libc::SIGXFSZ, libc::SIG_IGN) };
}
