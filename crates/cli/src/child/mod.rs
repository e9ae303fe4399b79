//! The command in its own process group, and its descendants.

mod freeze;
mod orphans;
pub(crate) mod program;
mod terminal;
mod ties;
pub(crate) mod witness;

use std::{
    cell::{Cell, RefCell},
    io,
    os::unix::process::CommandExt as _,
    process::{self, Command},
};

use rustix::{
    io::Errno,
    process::{
        Pid, Signal, WaitId, WaitIdOptions, WaitOptions, WaitStatus, kill_process,
        kill_process_group, test_kill_process, test_kill_process_group, wait, waitid, waitpid,
    },
};

pub(crate) use self::{orphans::Remaining, terminal::Terminal, ties::Ties};
use crate::{
    exit,
    messages::print_message,
    system::{self, ProcessInfo, adopt_orphans, descendants, group_of},
};

/// The running command and all its descendants.
///
/// Only [`Child::try_wait`] reaps the process. Until it returns [`ChildState::Ended`], the process
/// id cannot belong to another process.
#[derive(Debug)]
pub(crate) struct Child {
    pid: Pid,
    /// Whether the command is in tenure's own process group.
    shares_group: bool,
    /// How the command ended; set when it is reaped.
    end: Cell<Option<CommandEnd>>,
    /// The processes that already descended from tenure when it started the command. They were
    /// started by the program that tenure replaced through `exec`, and do not belong to the
    /// command.
    strangers: Vec<ProcessInfo>,
    /// Whether the warning about a process that cannot be signalled has been printed.
    refusal_was_said: Cell<bool>,
    /// The helper process that detects Ctrl-C. It is in the command's group while that group owns
    /// the terminal.
    witness: RefCell<Option<process::Child>>,
    /// How often the `witness` helper has seen Ctrl-C. All presses while the command runs count as
    /// one.
    ctrl_c_count: Cell<u32>,
}

/// The state of the command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ChildState {
    /// The command has not ended, and no new stop was reported.
    Running,
    /// A signal stopped the command.
    Stopped(i32),
    /// The command has ended, and was reaped.
    Ended(CommandEnd),
}

/// The descendants of the command that remain after a kill.
#[derive(Debug)]
pub(crate) enum Survivors {
    /// All descendants are gone, except for these, which cannot be signalled. The list may be
    /// empty.
    Refusing(Vec<ProcessInfo>),
    /// These descendants were still there after the last pass. Some of them may still be dying.
    Dying(Vec<ProcessInfo>),
}

/// How a command ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CommandEnd {
    /// By itself, with this exit status.
    Status(u8),
    /// By this signal.
    Signal(i32),
}

impl CommandEnd {
    /// The exit code that a shell would report.
    pub(crate) fn code(self) -> u8 {
        match self {
            Self::Status(status) => status,
            Self::Signal(signal) => exit::of_signal(signal),
        }
    }

    fn of(status: WaitStatus) -> Option<Self> {
        match (status.exit_status(), status.terminating_signal()) {
            (Some(code), _) => Some(Self::Status(u8::try_from(code).unwrap_or(u8::MAX))),
            (None, signal) => signal.map(Self::Signal),
        }
    }
}

impl Child {
    /// Starts the command in a process group of its own, unless it then could not use the terminal.
    /// The command gets the signal settings and the standard descriptors that tenure has inherited,
    /// and the terminal if tenure owns it.
    ///
    /// The kernel kills the command when the calling thread ends, so the same thread must wait for
    /// it.
    ///
    /// # Errors
    ///
    /// The system's error, which [`program::cannot_run`] explains.
    pub(crate) fn start(mut command: Command, terminal: Option<&Terminal>) -> io::Result<Self> {
        let shares_group = terminal.is_some_and(Terminal::is_shared);
        if !shares_group {
            command.process_group(0);
        }
        let handed_over = terminal.filter(|terminal| terminal.is_to_be_handed_over());
        system::prepare(&mut command, handed_over.map(Terminal::tty));
        let strangers = if has_children() { descendants(&[]) } else { Vec::new() };
        adopt_orphans();
        let child = command.spawn()?;
        let pid = Pid::from_child(&child);
        let end = Cell::new(None);
        let refusal_was_said = Cell::new(false);
        let witness = RefCell::new(handed_over.and_then(|_| witness::start(pid)));
        let ctrl_c_count = Cell::new(0);
        Ok(Self { pid, shares_group, end, strangers, refusal_was_said, witness, ctrl_c_count })
    }

    /// How often Ctrl-C was typed while the command's group owned the terminal.
    pub(crate) fn ctrl_c_count(&self) -> u32 {
        self.ctrl_c_count.get()
    }

    fn start_witness(&self) {
        if self.witness_pid().is_none() {
            self.witness.replace(witness::start(self.pid));
        }
    }

    /// Ends the helper process that detects Ctrl-C, and counts a Ctrl-C that it had yet to report.
    pub(crate) fn dismiss_witness(&self) {
        if self.witness.take().is_some_and(witness::dismiss) {
            self.count_ctrl_c();
        }
    }

    fn count_ctrl_c(&self) {
        let earlier = if self.has_ended() { self.ctrl_c_count() } else { 0 };
        self.ctrl_c_count.set(earlier + 1);
    }

    fn witness_pid(&self) -> Option<Pid> {
        self.witness.borrow().as_ref().map(Pid::from_child)
    }

    /// Sends a signal to the command's group, and to the command itself if it has left the group.
    pub(crate) fn signal(&self, number: i32) {
        let Some(signal) = Signal::from_named_raw(number) else { return };
        if self.end.get().is_some() && !self.has_group() {
            return;
        }
        let mut sent = kill_process_group(self.pid, signal);
        // Signal the command directly if it has left its process group. This is checked after
        // signalling the group, so that a command that leaves at this moment is not missed.
        if self.end.get().is_none() && group_of(Some(self.pid)) != Some(self.pid) {
            sent = kill_process(self.pid, signal);
        }
        if sent == Err(Errno::PERM) {
            self.print_refusal(self.pid);
        }
    }

    /// Sends a signal to the command, and to no other process.
    pub(crate) fn signal_alone(&self, number: i32) {
        let Some(signal) = Signal::from_named_raw(number) else { return };
        if !self.has_ended() && kill_process(self.pid, signal) == Err(Errno::PERM) {
            self.print_refusal(self.pid);
        }
    }

    /// Forwards a signal to the command's process group. Once the command has ended, the signal
    /// also goes to the process groups of the orphans that it left behind, since tenure is then
    /// waiting for those to exit.
    pub(crate) fn forward(&self, number: i32) {
        if self.end.get().is_none() {
            match number {
                _ if !self.shares_group => self.signal(number),
                // The command shares tenure's process group, and the terminal sends these signals
                // to that whole group. So do not send them a second time.
                libc::SIGINT | libc::SIGQUIT | libc::SIGTSTP | libc::SIGTTIN | libc::SIGTTOU => {}
                _ => _ = self.signal_all(number),
            }
            return;
        }
        // Do not forward stop signals: tenure would not notice that a leftover process has stopped,
        // so it could not continue it.
        if matches!(number, libc::SIGTSTP | libc::SIGTTIN | libc::SIGTTOU) {
            return;
        }
        self.signal_orphaned_groups(&self.others(), number);
    }

    /// Sends a signal to the command and all its descendants, once to each. Returns the descendants
    /// that cannot be signalled.
    pub(crate) fn signal_all(&self, number: i32) -> Vec<ProcessInfo> {
        self.signal(number);
        let Some(signal) = Signal::from_named_raw(number) else { return Vec::new() };
        let group = self.pid.as_raw_nonzero().get();
        let mut others = self.others();
        others.retain(|process| {
            let sent = match process.group == group {
                true => test_kill_process(process.pid).map_err(io::Error::from),
                false => process.signal(signal),
            };
            sent.is_err_and(|error| error.raw_os_error() == Some(libc::EPERM))
        });
        if let Some(process) = others.first() {
            self.print_refusal(process.pid);
        }
        others
    }

    /// Kills the command and all its descendants, including those that they start in the meantime.
    pub(crate) fn kill_all(&self) -> Survivors {
        // Kill in repeated passes. A process may fork and exit between the listing and the signal,
        // but its children will hardly escape many passes in a row.
        for _ in 0..MAX_ROUNDS {
            let refusing = self.signal_all(libc::SIGKILL);
            self.reap();
            if self.others().len() <= refusing.len() {
                return Survivors::Refusing(refusing);
            }
        }
        Survivors::Dying(self.others())
    }

    /// Reports, once, a process with other credentials that cannot be signalled.
    fn print_refusal(&self, pid: Pid) {
        if self.refusal_was_said.replace(true) {
            return;
        }
        let name = ProcessInfo::find(pid).map(|process| format!(" ({})", process.name));
        print_message(&format!(
            "process {pid}{} runs with other credentials and cannot be signalled: it may continue \
             without the lock; run `sudo tenure run`, not `tenure run sudo`",
            name.unwrap_or_default()
        ));
    }

    /// The descendants of the command, without the command itself.
    pub(crate) fn others(&self) -> Vec<ProcessInfo> {
        let mut all = descendants(&self.strangers);
        all.retain(|process| process.pid != self.pid || self.end.get().is_some());
        all.retain(|process| Some(process.pid) != self.witness_pid());
        all
    }

    /// Whether descendants remain after the command was reaped.
    pub(crate) fn has_left_others(&self) -> bool {
        // Also check the process group, which works even on systems that cannot list processes.
        !self.others().is_empty() || self.has_group()
    }

    /// Whether `group` is the process group of the command, or of one of its descendants.
    fn includes(&self, group: Pid) -> bool {
        group == self.pid
            || self.others().iter().any(|one| one.group == group.as_raw_nonzero().get())
    }

    /// Whether a process in the command's process group is suspended, while the command itself is
    /// not.
    pub(crate) fn has_stopped_member(&self) -> bool {
        self.group_members().iter().any(|one| one.is_stopped)
            && ProcessInfo::find(self.pid).is_none_or(|command| !command.is_stopped)
    }

    /// The descendants in the command's group.
    pub(crate) fn group_members(&self) -> Vec<ProcessInfo> {
        let mut members = self.others();
        members.retain(|one| one.group == self.pid.as_raw_nonzero().get());
        members
    }

    /// Whether the command has ended, and was reaped.
    pub(crate) fn has_ended(&self) -> bool {
        self.end.get().is_some()
    }

    /// Whether the command's group has a process.
    pub(crate) fn has_group(&self) -> bool {
        test_kill_process_group(self.pid).is_ok()
    }

    /// Returns the state of the command without blocking. Also reaps the orphans that tenure has
    /// adopted.
    pub(crate) fn try_wait(&self) -> ChildState {
        if self.end.get().is_none() {
            let found = waitpid(Some(self.pid), WaitOptions::NOHANG | WaitOptions::UNTRACED);
            // Waiting cannot fail, since nobody else reaps this child.
            if let Ok(Some((_, status))) = found {
                if let Some(signal) = status.stopping_signal() {
                    return ChildState::Stopped(signal);
                }
                self.set_end(status);
            }
        }
        self.reap();
        self.end.get().map_or(ChildState::Running, ChildState::Ended)
    }

    fn set_end(&self, status: WaitStatus) {
        self.dismiss_witness();
        self.end.set(CommandEnd::of(status));
    }

    /// Reaps all children that have ended, including the command.
    fn reap(&self) {
        loop {
            match wait(WaitOptions::NOHANG) {
                Ok(Some((pid, status))) if pid == self.pid && self.end.get().is_none() => {
                    self.set_end(status);
                }
                Ok(Some((pid, status))) if Some(pid) == self.witness_pid() => {
                    self.witness.take();
                    if status.exit_status() == Some(0) {
                        self.count_ctrl_c();
                    }
                }
                Ok(Some(_)) | Err(Errno::INTR) => {}
                Ok(None) | Err(_) => break,
            }
        }
        // End the helper that detects Ctrl-C once it is the last member of the command's process
        // group, or the group would never become empty.
        if self.has_ended() && self.witness_pid().is_some() && self.group_members().is_empty() {
            self.dismiss_witness();
        }
    }
}

/// The most passes over the process list when stopping or killing all descendants. Together they
/// take about as long as a program needs to start another.
const MAX_ROUNDS: usize = 50;

/// Reaps the orphans that tenure has adopted. For use while no command runs.
pub(crate) fn reap_orphans() {
    while matches!(wait(WaitOptions::NOHANG), Ok(Some(_)) | Err(Errno::INTR)) {}
}

/// Whether this process has children, including ones that have ended.
fn has_children() -> bool {
    let options = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
    !matches!(waitid(WaitId::All, options), Err(Errno::CHILD))
}
