//! `--on-lost`: a command that runs after the loss of the lock.

use std::process::{Command, Stdio};

use signal_hook::consts::{SIGCHLD, SIGCONT, SIGTSTP, SIGTTIN, SIGTTOU};
use tenure::LossReason;

use super::{environment, under_lock::Grant};
use crate::{
    args::RunArgs,
    child::{Child, ChildState, CommandEnd, Terminal, program},
    events::{Event, Events},
    messages::print_message,
    system::{Recipients, stop},
};

/// Runs the command of `--on-lost`, if there is one, and waits for its end. It gets the signals and
/// the terminal, but Ctrl-Z does not stop it.
pub(super) fn run(wanted: &RunArgs, grants: &[Grant], reason: &LossReason, events: &mut Events) {
    let Some(string) = &wanted.on_lost else { return };
    let mut command = Command::new(&wanted.shell);
    command.arg("-c").arg(string).stdin(Stdio::null());
    environment::name_locks(&mut command, wanted, grants);
    command.env("TENURE_LOST", reason.to_string());
    let terminal = Terminal::of_this_process();
    let child = match Child::start(command, terminal.as_ref()) {
        Ok(child) => child,
        Err(error) => {
            let failure = program::cannot_run(&wanted.shell, &error);
            return failure.hint("the command of --on-lost has not run").print();
        }
    };
    let hand_over = || terminal.as_ref().is_some_and(|terminal| terminal.hand_over(&child));
    let end = loop {
        match child.try_wait() {
            ChildState::Ended(end) => break end,
            // The command wants the terminal, which another shell job has. It stays stopped until
            // the shell gives tenure the terminal, and continues tenure.
            ChildState::Stopped(SIGTTIN | SIGTTOU) if !hand_over() => {}
            ChildState::Stopped(_) => child.signal(SIGCONT),
            ChildState::Running => {}
        }
        match events.next(None) {
            Some(Event::Signal(SIGCHLD | SIGTSTP) | Event::Woken) | None => {}
            Some(Event::Signal(signal @ (SIGTTIN | SIGTTOU))) => {
                // No lock is held any more, so the command may run on.
                if terminal.as_ref().is_some_and(|terminal| !terminal.yield_to_job(&child)) {
                    stop(Recipients::Tool, signal);
                }
            }
            Some(Event::Signal(signal)) => child.forward(signal),
        }
    };
    match end {
        CommandEnd::Status(0) => {}
        CommandEnd::Status(code) => {
            print_message(&format!("the command of --on-lost failed with code {code}"));
        }
        CommandEnd::Signal(signal) => {
            print_message(&format!("signal {signal} ended the command of --on-lost"));
        }
    }
}
