//! Supervises a command under one or more leases.
//!
//! It runs on the main thread, which sleeps on signals, futures and one timer. `run`, `once` and
//! `elect` share it.

use std::{pin::Pin, time::Duration};

use signal_hook::consts::{SIGCHLD, SIGCONT, SIGINT, SIGTERM, SIGTSTP, SIGTTIN, SIGTTOU};
use tenure::{Lease, LossReason};

use super::{
    leftovers::{Action, Leftovers, names_of},
    reenter::OuterWatch,
    schedule::{NextStep, Schedule},
};
use crate::{
    args::RunArgs,
    child::{Child, ChildState, CommandEnd, Survivors, Terminal, Ties},
    events::{Event, Events},
    messages::print_message,
    system::{Deadline, Moment, ProcessInfo, Recipients, stop},
};

/// A command that runs for as long as all its leases are valid.
pub(super) struct Supervisor<'a> {
    child: Child,
    leases: &'a [Lease],
    terminal: Option<&'a Terminal>,
    /// Tells nested `tenure run`s when they will be killed.
    deadline: &'a Deadline,
    schedule: Schedule,
    /// Whether to wait for all descendants, however the command ends.
    waits_for_all: bool,
    /// Whether forwarded signals go to the running command alone.
    is_single_child: bool,
    leftovers: Leftovers,
    /// Set once the command has received SIGTERM.
    ending: Option<Ending>,
    /// When a received SIGTERM is due to be forwarded, or was last forwarded.
    term: Option<Moment>,
    /// Whether a SIGTERM still has to be forwarded.
    term_is_due: bool,
    /// Whether tenure has already sent the command SIGCONT after both were suspended. The next
    /// suspension clears it.
    was_continued: bool,
}

/// The state of a command that has received SIGTERM.
struct Ending {
    /// The lost lease, or `None` if an enclosing `tenure run` is ending this one.
    lost: Option<LostLease>,
    kill_at: Moment,
    /// Whether a message has listed the processes that cannot be killed.
    survivors_were_named: bool,
}

/// The result of the supervision.
#[derive(Debug)]
pub(super) struct Ended {
    /// How the command ended.
    pub(super) end: CommandEnd,
    /// The first lease that was lost, if one was.
    pub(super) lost: Option<LostLease>,
    /// Whether Ctrl-C was typed while the command owned the terminal.
    pub(super) got_ctrl_c: bool,
}

/// A lease that is lost, or is given up because it is about to expire.
#[derive(Debug)]
pub(super) struct LostLease {
    pub(super) lease: Lease,
    pub(super) reason: LossReason,
}

impl<'a> Supervisor<'a> {
    pub(super) fn new(
        child: Child,
        leases: &'a [Lease],
        terminal: Option<&'a Terminal>,
        deadline: &'a Deadline,
        grace: Duration,
        wanted: &RunArgs,
    ) -> Self {
        let schedule = Schedule::new(grace, Moment::now());
        Self {
            child,
            leases,
            terminal,
            deadline,
            schedule,
            waits_for_all: wanted.waits_for_group,
            is_single_child: wanted.is_single_child,
            leftovers: Leftovers::new(
                terminal.is_some(),
                wanted.is_single_child,
                is_main_process_of_service(),
            ),
            ending: None,
            term: None,
            term_is_due: false,
            was_continued: false,
        }
    }

    /// Waits until the command has ended, along with any leftover processes for which the lock is
    /// kept. Ends them all if a lease is lost. `outer` watches the hold of an outer run, if the
    /// command runs under one.
    pub(super) fn until_ended(
        mut self,
        events: &mut Events,
        mut outer: Option<OuterWatch<'_>>,
    ) -> Ended {
        let mut ties = Ties::new(&self.child);
        let mut losses: Vec<_> = self.leases.iter().map(|lease| Box::pin(lease.lost())).collect();
        let end = loop {
            match self.child.try_wait() {
                ChildState::Ended(end) => {
                    if !self.supervise_leftovers(end) {
                        break end;
                    }
                    // Take the terminal back once the command's process group is empty, or nobody
                    // would get Ctrl-C.
                    if let Some(terminal) = self.terminal
                        && !self.child.has_group()
                    {
                        terminal.take_back();
                    }
                }
                ChildState::Stopped(signal) => {
                    self.stopped(signal);
                    continue;
                }
                ChildState::Running => {}
            }
            let until = self.check(events, &mut losses);
            // After a loss, a search for process groups could delay the kill.
            let is_ending = self.ending.is_some();
            let until = if is_ending { until } else { ties.update(&self.child).min(until) };
            let until = self.forward_when_due().map_or(until, |due| due.min(until));
            let until = self.offer_terminal().map_or(until, |next| next.min(until));
            let until = outer.as_mut().map_or(until, |outer| outer.poll(events).min(until));
            // Poll while waiting for descendants of the command, since the end of a process that
            // tenure has not adopted causes no signal.
            let polls = self.waits_for_all || self.child.has_ended();
            let until = if polls { until.min(Moment::now() + OTHERS_INTERVAL) } else { until };
            match events.next(Some(until)) {
                Some(Event::Signal(SIGCONT)) => self.continue_command(),
                Some(Event::Signal(signal @ (SIGTSTP | SIGTTIN | SIGTTOU))) => {
                    self.told_to_stop(signal);
                }
                // After any other event, the loop checks everything again.
                Some(Event::Signal(SIGCHLD) | Event::Woken) | None => {}
                Some(Event::Signal(signal)) => {
                    self.leftovers.record_signal(signal);
                    self.forward(signal);
                }
            }
        };
        self.child.dismiss_witness();
        self.end_others(events);
        let got_ctrl_c = self.child.ctrl_c_count() > 0;
        Ended { end, lost: self.ending.and_then(|ending| ending.lost), got_ctrl_c }
    }

    /// Carries out what `Leftovers` decides for the processes that the command has left behind.
    /// Returns whether the lock is still kept for them.
    fn supervise_leftovers(&mut self, end: CommandEnd) -> bool {
        if self.ending.is_some() {
            return false;
        }
        if self.waits_for_all {
            return self.child.has_left_others();
        }
        if end == CommandEnd::Signal(SIGTERM) && is_main_process_of_service() {
            // Cancel the pending SIGTERM. systemd has signalled the whole unit, and a second
            // SIGTERM could cut a graceful shutdown short.
            self.term_is_due = false;
        }
        // After a loss, only report whether processes remain, and let the next `check` end them.
        // The code below could resume a suspended process, which would then work without the lock.
        if !self.are_leases_valid() {
            return self.child.has_group() || !self.child.remaining().workers.is_empty();
        }
        let linger_timeout = self.within_leases(LINGERING);
        let mut remaining = self.child.remaining();
        if !self.leftovers.are_stopping(&remaining, end) {
            // Collect any Ctrl-C that the witness helper has not reported yet. That Ctrl-C may just
            // have ended the only worker that does not ignore it.
            self.child.dismiss_witness();
            remaining.has_group = self.child.has_group();
        }
        let witnessed = self.child.ctrl_c_count();
        for action in
            self.leftovers.decide(&remaining, end, witnessed, Moment::now(), linger_timeout)
        {
            match action {
                Action::SignalCommandGroup(signal) => self.child.signal(signal),
                Action::Signal(process, signal) => self.child.signal_process(process, signal),
                Action::WatchForCtrlC => {
                    if let Some(terminal) = self.terminal {
                        terminal.keep_watching(&self.child);
                    }
                }
                Action::Print(message) => print_message(&message),
                Action::Wait => return true,
            }
        }
        false
    }

    /// Ends the command if a lease is lost, or about to expire. Returns when to check again.
    fn check(
        &mut self,
        events: &Events,
        losses: &mut [Pin<Box<impl Future<Output = LossReason>>>],
    ) -> Moment {
        let now = Moment::now();
        if self.ending.is_some() {
            return self.kill_when_due(now);
        }
        let validities = self.leases.iter().map(|lease| (lease, lease.key_valid_for()));
        let Some((shortest, left)) = validities.min_by_key(|(_, left)| *left) else { return now };
        for (lease, lost) in self.leases.iter().zip(losses) {
            // Also ask the lease directly. After this process was suspended, the engine may not
            // have noticed the expiry yet.
            let is_lost = || lease.ensure_held().err().map(|loss| loss.reason);
            if let Some(reason) = events.poll(lost.as_mut()).or_else(is_lost) {
                let kill_at = self.schedule.after_loss(&reason, now);
                return self.end(lease, reason, kill_at);
            }
        }
        match self.schedule.step(now, left.unwrap_or_default()) {
            NextStep::CheckAt(at) => at,
            NextStep::EndBy(at) => self.end(shortest, LossReason::Expired, at),
        }
    }

    /// Sends SIGTERM to the command and its descendants, and tells nested `tenure run`s the time of
    /// the kill.
    fn end(&mut self, lease: &Lease, reason: LossReason, kill_at: Moment) -> Moment {
        // Publish the deadline first, since nested runs read it when the signal arrives.
        self.deadline.publish(kill_at);
        self.child.signal_all(SIGTERM);
        let lost = Some(LostLease { lease: lease.clone(), reason });
        self.ending = Some(Ending { lost, kill_at, survivors_were_named: false });
        kill_at
    }

    /// Kills everything that is left when it is time, and repeats that, since a dying process may
    /// have started another. Returns when to check again.
    fn kill_when_due(&mut self, now: Moment) -> Moment {
        let Some(ending) = &mut self.ending else { return now };
        if now < ending.kill_at {
            return ending.kill_at;
        }
        let survivors = match self.child.kill_all() {
            Survivors::Refusing(survivors) => survivors,
            Survivors::Dying(_) if now < ending.kill_at + DYING => return now + KILL_INTERVAL,
            Survivors::Dying(survivors) => survivors,
        };
        if !survivors.is_empty() && !std::mem::replace(&mut ending.survivors_were_named, true) {
            name(&survivors);
        }
        now + RETRY_INTERVAL
    }

    /// After a loss, ends the remaining descendants of the command, since they work under the lock
    /// as well. Without a loss they continue, as under a shell.
    fn end_others(&mut self, events: &mut Events) {
        while let Some(ending) = &self.ending
            && !ending.survivors_were_named
            && self.child.has_left_others()
        {
            let now = Moment::now();
            if now >= ending.kill_at + DYING {
                // Stop waiting, and name the survivors that are still listed. A process that is not
                // listed is dead, even if its parent never reaps it.
                let survivors = self.child.others();
                if !survivors.is_empty() {
                    name(&survivors);
                }
                return;
            }
            // The end of a process that tenure has not adopted causes no signal, so check
            // regularly.
            let until = self.kill_when_due(now).min(now + OTHERS_INTERVAL);
            _ = events.next(Some(until));
            self.child.try_wait();
        }
    }

    /// Forwards a signal that tenure has received.
    fn forward(&mut self, signal: i32) {
        let now = Moment::now();
        if signal == SIGTERM {
            if self.ending.is_none()
                && let Some(kill_at) = Schedule::before_outer(&Deadline::of_outer(), now)
            {
                // Do not forward this SIGTERM: the enclosing `tenure run` has sent it to all its
                // descendants, including this command. Only schedule the kill.
                self.deadline.publish(kill_at);
                self.ending = Some(Ending { lost: None, kill_at, survivors_were_named: false });
                return;
            }
            // Ignore a SIGTERM that closely follows another. If a whole cgroup is signalled, nested
            // runs each get the signal and forward it, but the command must get it only once.
            if self.term.is_some_and(|term| now < term + SAME_TERM) {
                return;
            }
            let wait = if is_main_process_of_service() { SAME_TERM } else { Duration::ZERO };
            (self.term, self.term_is_due) = (Some(now + wait), true);
            return;
        }
        if signal == SIGINT && self.terminal.is_some_and(Terminal::take_ctrl_c) {
            // Tenure got this Ctrl-C from the terminal. Send it to the command's whole process
            // group, as the terminal would have done if that group owned it.
            let witnessed = self.child.ctrl_c_count();
            if self.waits_for_all || self.leftovers.record_ctrl_c(witnessed, self.child.has_ended())
            {
                self.pass_on_to_groups(signal);
            }
            return;
        }
        self.pass_on(signal);
    }

    fn pass_on(&mut self, signal: i32) {
        if self.is_single_child && !self.child.has_ended() {
            self.child.signal_alone(signal);
        } else {
            self.pass_on_to_groups(signal);
        }
    }

    /// Forwards a signal to process groups, but only to the processes that tenure waits for.
    fn pass_on_to_groups(&mut self, signal: i32) {
        if self.waits_for_all {
            return self.child.forward(signal);
        }
        let remaining = self.child.remaining();
        if self.child.has_ended() {
            self.leftovers.record_further_signal(signal);
            return self.child.signal_orphaned_groups(&remaining.workers, signal);
        }
        if let Some(command) = ProcessInfo::find(remaining.command) {
            self.leftovers.record_groups(signal, &command, &remaining);
        }
        self.child.forward(signal);
    }

    /// Forwards SIGTERM when it is due. Returns the due time if that is in the future.
    fn forward_when_due(&mut self) -> Option<Moment> {
        if !self.term_is_due {
            return None;
        }
        let term = self.term?;
        if Moment::now() < term {
            return Some(term);
        }
        self.term_is_due = false;
        // After a loss, all processes have received it already.
        if self.ending.is_none() {
            self.pass_on(SIGTERM);
        }
        if !self.child.has_ended() {
            self.leftovers.record_forwarded_term();
        }
        None
    }

    /// Returns the terminal if tenure may be suspended with its shell job. Returns `None` after a
    /// loss, since tenure must then end the command first.
    fn job_control(&self) -> Option<&'a Terminal> {
        let is_held = self.ending.is_none() && self.are_leases_valid();
        self.terminal.filter(|terminal| is_held && terminal.has_job_control())
    }

    fn are_leases_valid(&self) -> bool {
        self.leases.iter().all(|lease| lease.valid_for().is_some())
    }

    /// Shortens a wait so that it ends well before any lease does.
    fn within_leases(&self, wait: Duration) -> Duration {
        let halves = self.leases.iter().map(|lease| lease.key_valid_for().unwrap_or_default() / 2);
        halves.fold(wait, Duration::min)
    }

    /// Handles a signal that would suspend tenure. It comes from Ctrl-Z while tenure's process
    /// group owns the terminal, or because another process of that group wants the terminal.
    fn told_to_stop(&mut self, signal: i32) {
        self.was_continued = false;
        if self.is_single_child && self.terminal.is_none() {
            return self.child.signal_alone(signal);
        }
        let Some(terminal) = self.job_control() else { return self.child.forward(signal) };
        if signal == SIGTSTP || !terminal.yield_to_job(&self.child) {
            self.child.signal(SIGTSTP);
            self.suspend(terminal, Recipients::Tool, signal);
            self.continue_command();
        }
        self.was_continued = true;
    }

    /// Gives the command's process group the terminal if a child of the command was suspended for
    /// using it. This needs polling, since tenure gets no signal if the command itself ignores
    /// SIGTTIN, as `timeout` does. Returns when to check again.
    fn offer_terminal(&mut self) -> Option<Moment> {
        let terminal = self.job_control().filter(|terminal| terminal.is_withheld())?;
        if self.child.has_stopped_member() && terminal.hand_over(&self.child) {
            self.was_continued = false;
            self.continue_command();
        }
        Some(Moment::now() + PROMPT_INTERVAL)
    }

    /// Handles a command that was suspended, either by Ctrl-Z or for using a terminal that it does
    /// not own.
    fn stopped(&mut self, signal: i32) {
        self.was_continued = false;
        let wants_terminal = signal == SIGTTIN || signal == SIGTTOU;
        if wants_terminal && self.terminal.is_some_and(|it| it.hand_over(&self.child)) {
            self.continue_command();
            return;
        }
        // Do nothing without job control, as under cron: whoever suspended the command will also
        // resume it. Do nothing after a loss either, since the command is then about to be ended.
        let Some(terminal) = self.job_control() else { return };
        self.suspend(terminal, Recipients::Job, signal);
        // Resume the command, unless it wants the terminal. In that case it is resumed when tenure
        // gets SIGCONT. Resuming it here could loop forever: if the kernel refused to suspend
        // tenure, the command would at once be suspended again.
        if !wants_terminal {
            self.continue_command();
            self.was_continued = true;
        }
    }

    /// Suspends tenure until the shell resumes it. Nothing is renewed in the meantime, so tenure
    /// suspends itself only if it could suspend all its descendants.
    fn suspend(&self, terminal: &Terminal, recipients: Recipients, signal: i32) {
        let frozen = self.child.freeze(self.within_leases(STOPPING));
        if frozen.is_complete {
            terminal.take_back_from(&self.child);
            stop(recipients, signal);
        }
        if self.are_leases_valid() {
            frozen.thaw();
        }
    }

    /// Resumes a suspended command, and returns the terminal to it if it had the terminal. Does
    /// nothing if a lease has ended, which the next check handles.
    fn continue_command(&self) {
        if !self.are_leases_valid() {
            return;
        }
        if let Some(terminal) = self.terminal {
            terminal.resume(&self.child);
        }
        // Send SIGCONT only once per suspension. The SIGCONT that resumed tenure also leads here,
        // and a second one would undo a Ctrl-Z that was typed in the meantime.
        if !self.was_continued {
            self.child.signal(SIGCONT);
        }
    }
}

/// Whether tenure is the main process of a systemd unit. By default systemd signals all processes
/// of a unit, including the command, so tenure waits before it forwards the signal.
fn is_main_process_of_service() -> bool {
    let main = std::env::var("SYSTEMD_EXEC_PID").ok().and_then(|pid| pid.parse().ok());
    main == Some(std::process::id())
}

/// Reports processes that cannot be killed.
fn name(survivors: &[ProcessInfo]) {
    let names = names_of(survivors);
    print_message(&format!(
        "these processes cannot be ended and may continue without the lock: {names}"
    ));
}

/// How long the command's process group has to obey a stop signal such as Ctrl-Z, before it gets
/// SIGSTOP.
const STOPPING: Duration = Duration::from_millis(250);

/// How long a process such as `tee` may outlive the command without a message.
const LINGERING: Duration = Duration::from_millis(100);

/// How often to check whether a child of the command waits for the terminal.
const PROMPT_INTERVAL: Duration = Duration::from_millis(250);

/// How often to repeat the kill.
const KILL_INTERVAL: Duration = Duration::from_millis(10);

/// How often to check whether all descendants have ended, before the time of the kill.
const OTHERS_INTERVAL: Duration = Duration::from_millis(50);

/// How often to retry killing a command that could not be killed.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// How long to wait for killed processes, which end late on a busy machine.
const DYING: Duration = Duration::from_secs(5);

/// Another SIGTERM within this time is considered the same one.
const SAME_TERM: Duration = Duration::from_millis(500);
