//! The processes that an ended command has left in its process group.

use std::time::Duration;

use signal_hook::consts::{SIGCONT, SIGINT, SIGTERM};

use crate::{
    child::{Child, CommandEnd},
    messages::print_message,
    system::{Moment, ProcessInfo},
};

/// Decides whether the lock is kept for them.
///
/// A stop signal ends a wrapper such as `npm start` at once, while its worker still drains, and that
/// is work under the lock. After any other end, they are in the background, as under a shell.
#[derive(Debug, Default)]
pub(super) struct Leftovers {
    /// The signals that the tool has received for the command.
    signals: Vec<i32>,
    /// Until when they may end without a message.
    silent_until: Option<Moment>,
    was_announced: bool,
}

impl Leftovers {
    pub(super) fn record_signal(&mut self, signal: i32) {
        if !self.signals.contains(&signal) {
            self.signals.push(signal);
        }
    }

    /// Whether to wait longer for the group of a command that has ended. Says once what follows if
    /// the group outlives the command by more than `patience`.
    pub(super) fn are_awaited(
        &mut self,
        child: &Child,
        end: CommandEnd,
        patience: Duration,
    ) -> bool {
        if !child.has_group() {
            return false;
        }
        let now = Moment::now();
        if now < *self.silent_until.get_or_insert(now + patience) {
            return true;
        }
        if child.got_ctrl_c() {
            self.record_signal(SIGINT);
        }
        let members = child.group_members();
        if !self.signals.iter().any(|signal| is_stopping(*signal, end, &members)) {
            print_message(
                "the command has ended, but processes that it started continue without the lock; \
                 use --wait-group to wait for them, or --shell bash if -c has bash syntax such as &>",
            );
            return false;
        }
        if !std::mem::replace(&mut self.was_announced, true) {
            announce(&members);
            // A stopped process would never act on the signal.
            child.signal(SIGCONT);
        }
        true
    }
}

/// Whether this signal has ended the command, and is ending its group. Only Linux lists the members.
fn is_stopping(signal: i32, end: CommandEnd, members: &[ProcessInfo]) -> bool {
    if signal == SIGTERM {
        return true;
    }
    // A wrapper may exit with any code after SIGINT, but another signal may have meant a reload.
    let has_ended_command = signal == SIGINT || end == CommandEnd::Signal(signal);
    // A shell's background jobs ignore SIGINT and SIGQUIT, and those of `nohup` SIGHUP.
    let is_ignored = !members.is_empty() && members.iter().all(|member| member.ignores(signal));
    has_ended_command && !is_ignored
}

fn announce(members: &[ProcessInfo]) {
    let mut message =
        "a signal has ended the command; keeping the lock until its process group has ended"
            .to_owned();
    if !members.is_empty() {
        message = format!("{message}: {}", names_of(members));
    }
    print_message(&message);
}

/// The first few of these processes, for a message.
pub(super) fn names_of(processes: &[ProcessInfo]) -> String {
    let name = |process: &ProcessInfo| format!("{} ({})", process.pid, process.name);
    let names: Vec<_> = processes.iter().take(MAX_NAMES).map(name).collect();
    let more = if processes.len() > MAX_NAMES { ", …" } else { "" };
    format!("{}{more}", names.join(", "))
}

/// More names would hide the message.
const MAX_NAMES: usize = 8;
