//! The processes that an ended command has left.

use std::{collections::HashSet, mem, time::Duration};

use rustix::process::Pid;
use signal_hook::consts::{SIGCONT, SIGINT, SIGKILL, SIGTERM};

use crate::{
    child::{Child, CommandEnd, Remaining, Terminal},
    messages::print_message,
    system::{Moment, ProcessInfo},
};

/// Decides whether the lock is kept for them, and which signals they get.
///
/// A stop signal ends a wrapper such as `npm start` at once, while its worker still drains, and that
/// is work under the lock. After any other end, they are in the background, as under a shell.
#[derive(Debug, Default)]
pub(super) struct Leftovers<'a> {
    terminal: Option<&'a Terminal>,
    is_single_child: bool,
    /// The signals that the tool has received for the command.
    received: HashSet<i32>,
    /// Whether the tool has sent SIGTERM to the running command. systemd may have ended the command
    /// first, and has then signalled all its descendants too.
    has_forwarded_term: bool,
    /// The leaders of other groups to which the stop was passed on.
    signalled: HashSet<Pid>,
    /// How often Ctrl-C has reached the tool itself. While the command runs, only the first counts.
    ctrl_c_count: u32,
    /// Whether a second Ctrl-C has had its effect.
    was_terminated: bool,
    /// Until when they may end without a message.
    silent_until: Option<Moment>,
    was_announced: bool,
}

impl<'a> Leftovers<'a> {
    pub(super) fn new(terminal: Option<&'a Terminal>, is_single_child: bool) -> Self {
        Self { terminal, is_single_child, ..Self::default() }
    }

    pub(super) fn record_signal(&mut self, signal: i32) {
        self.received.insert(signal);
    }

    pub(super) fn record_forwarded_term(&mut self) {
        self.has_forwarded_term = true;
    }

    /// Returns whether this Ctrl-C is an ordinary SIGINT, and does not end the wait.
    pub(super) fn record_ctrl_c(&mut self, child: &Child) -> bool {
        let is_first = self.ctrl_c_count + child.ctrl_c_count() == 0;
        if is_first || child.has_ended() {
            self.ctrl_c_count += 1;
        }
        is_first || !child.has_ended()
    }

    /// Whether to wait longer after the command has ended. Says once what follows if processes
    /// outlive the command by more than `patience`.
    pub(super) fn are_awaited(
        &mut self,
        child: &Child,
        end: CommandEnd,
        patience: Duration,
    ) -> bool {
        let remaining = child.remaining();
        if !self.are_stopping(child, end, &remaining.workers) {
            // A Ctrl-C may just have ended the only worker that does not ignore it.
            child.dismiss_witness();
        }
        self.obey_ctrl_c(child, &remaining.workers);
        self.pass_stop_on(child, end, &remaining);
        let is_stop = self.stops(end).next().is_some();
        let has_workers = child.has_group() || !remaining.workers.is_empty();
        let warns_of_daemons = is_stop && !remaining.daemons.is_empty();
        let now = Moment::now();
        if now < *self.silent_until.get_or_insert(now + patience) {
            return has_workers || warns_of_daemons;
        }
        if has_workers && self.are_stopping(child, end, &remaining.workers) {
            self.watch_terminal(child);
            if !mem::replace(&mut self.was_announced, true) {
                self.announce(&remaining.workers);
                // A stopped process would never act on the signal.
                child.signal_orphaned_groups(&remaining.workers, SIGCONT);
            }
            return true;
        }
        if child.has_group() || has_workers && !self.received.is_empty() {
            print_message(
                "the command has ended, but processes that it started continue without the lock; \
                 use --wait-group to wait for them, or --shell bash if -c has bash syntax such as &>",
            );
        }
        if warns_of_daemons {
            print_message(&format!(
                "the command was stopped, but processes in other sessions continue without the \
                 lock: {}; use --wait-group to wait for them",
                names_of(&remaining.daemons)
            ));
        }
        false
    }

    /// The signals that have ended the command. A wrapper may exit with any code after SIGTERM or
    /// SIGINT, but another signal may have meant a reload.
    fn stops(&self, end: CommandEnd) -> impl Iterator<Item = i32> {
        let is_stop = move |signal: &i32| {
            matches!(*signal, SIGTERM | SIGINT) || end == CommandEnd::Signal(*signal)
        };
        self.received.iter().copied().filter(is_stop)
    }

    /// Whether a stop applies to these workers. Only Linux lists them.
    fn are_stopping(&self, child: &Child, end: CommandEnd, workers: &[ProcessInfo]) -> bool {
        self.stops(end).any(|signal| {
            if signal == SIGTERM || self.is_single_child {
                return true;
            }
            // An interactive shell outlives a Ctrl-C, which was not meant for its background jobs.
            if end == CommandEnd::Status(0) && !child.has_group() {
                return false;
            }
            // A script's background jobs ignore SIGINT and SIGQUIT, and those of `nohup` SIGHUP.
            workers.is_empty() || workers.iter().any(|worker| !worker.ignores(signal))
        })
    }

    /// Gives the stop to the groups that it has missed. A second signal could cut a worker's
    /// draining short, so in doubt a process gets none.
    fn pass_stop_on(&mut self, child: &Child, end: CommandEnd, remaining: &Remaining) {
        let signal = match end {
            _ if self.has_forwarded_term => SIGTERM,
            CommandEnd::Signal(signal) if signal != SIGTERM => signal,
            _ => return,
        };
        let is_missing = self.received.contains(&signal) && child.misses_other_groups(signal);
        if self.is_single_child || !is_missing {
            return;
        }
        for leader in remaining.orphaned_leaders() {
            // A command that has caught the signal may have passed it on. `timeout` ignores a repeat.
            let is_harmless = end == CommandEnd::Signal(signal) || leader.name == "timeout";
            if !is_harmless || !self.signalled.insert(leader.pid) {
                continue;
            }
            if !leader.dies_of(signal) {
                // `timeout` and a nested tool pass it on themselves.
                child.signal_process(leader, signal);
                continue;
            }
            for member in remaining.workers.iter().filter(|worker| worker.group == leader.group) {
                child.signal_process(member, signal);
            }
        }
    }

    /// The first Ctrl-C is a stop, the second sends SIGTERM, and the third SIGKILL.
    fn obey_ctrl_c(&mut self, child: &Child, workers: &[ProcessInfo]) {
        let count = self.ctrl_c_count + child.ctrl_c_count();
        if count >= 1 {
            self.record_signal(SIGINT);
        }
        if count >= 2 && !mem::replace(&mut self.was_terminated, true) {
            self.record_signal(SIGTERM);
            child.signal_orphaned_groups(workers, SIGTERM);
            child.signal_orphaned_groups(workers, SIGCONT);
            self.watch_terminal(child);
            print_message("sent SIGTERM to the remaining processes; another Ctrl-C sends SIGKILL");
        }
        // Repeated at each check, since a dying process may have started another.
        if count >= 3 {
            child.signal(SIGKILL);
            for worker in workers {
                child.signal_process(worker, SIGKILL);
            }
        }
    }

    fn watch_terminal(&self, child: &Child) {
        if let Some(terminal) = self.terminal {
            terminal.keep_watching(child);
        }
    }

    fn announce(&self, workers: &[ProcessInfo]) {
        let mut message =
            "a signal has ended the command; keeping the lock until its processes have ended"
                .to_owned();
        if !workers.is_empty() {
            message = format!("{message}: {}", names_of(workers));
            if self.terminal.is_some() {
                message += "; a second Ctrl-C sends SIGTERM, and a third SIGKILL";
            } else {
                message += "; another signal is forwarded to them";
            }
        }
        print_message(&message);
    }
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
