//! `tenure run`: runs a command under a lock.

mod on_lost;
mod report;
mod schedule;
mod supervise;
mod under_lock;

use std::{
    ffi::OsString,
    fmt::Write as _,
    future::pending,
    hash::{BuildHasher as _, Hasher as _, RandomState},
    process::Command,
    time::{Duration, Instant},
};

use signal_hook::consts::{SIGCONT, SIGINT, SIGTSTP};
use tenure::{
    Client, FencingToken, Lock, LockGuard, Loss, LossReason, ReleaseError, RenewalFailure,
};

use self::{
    report::RunRecord,
    supervise::{Ended, Supervisor},
    under_lock::HeldLock,
};
use crate::{
    args::{RESERVE, RunArgs},
    child::{Child, CommandEnd, Terminal, check_program},
    client,
    duration::seconds,
    events::Events,
    exit,
    failure::{self, Failure},
    messages::{flush, print_message},
    system::{Deadline, Moment, interrupt_this_group},
    waiting::{self, OUTER_FENCES, WaitReporting, with_outer_fences},
};

/// Waits for the lock, runs the command, and releases the lock. Returns the command's exit code.
///
/// # Errors
///
/// A [`Failure`] if the tool must report something other than the command's exit code.
pub(crate) fn run(wanted: &RunArgs) -> Result<u8, Failure> {
    let report = wanted.report.as_ref().map(report::open).transpose()?;
    let mut record = RunRecord::new(wanted.key.as_encoded_bytes());
    let mut result = under_lock(wanted, &mut record);
    let code = result.as_ref().map_or_else(|failure| failure.code, |code| *code);
    if let Err(failure) = &result {
        record.failed(failure);
    }
    if wanted.quiet
        && let Err(failure) = &mut result
        && failure.skipped.is_some()
    {
        failure.message = None;
    }
    if let Some(report) = report
        && let Err(failure) = report.write(&record, code)
    {
        if code == 0 {
            result = Err(failure);
        } else {
            // The next error must not hide this one.
            failure.print();
        }
    }
    if record.interrupts_all {
        flush();
        interrupt_this_group();
    }
    result
}

/// The four steps of a run: connect, acquire, supervise, release.
fn under_lock(wanted: &RunArgs, record: &mut RunRecord) -> Result<u8, Failure> {
    let key = failure::quoted(wanted.key.as_encoded_bytes());
    if wanted.period.is_some() {
        // It would use up the run of a job that another host can run.
        check_program(&wanted.program)?;
    }
    let (client, lock) = connect(wanted)?;
    // Only now, since a signal must end the tool while it waits for a password from a pipe.
    let mut events = Events::watch().map_err(failure::cannot_watch)?;
    let warn = || {
        let warnings = client.warnings().iter().chain(&wanted.warnings);
        warnings.for_each(|warning| print_message(warning));
    };
    if !wanted.quiet {
        warn();
    }
    let delay = pause(wanted.jitter, &mut events)?;
    let held = acquire(wanted, &key, &lock, delay, &mut events, record)?;
    // Only on the host that runs the command, since cron sends mail for any output.
    if wanted.quiet {
        warn();
    }
    let number = held.guard().fencing_token();
    let (reason, failure) = match supervise(wanted, held.guard(), &mut events, record) {
        Ok(Ended { lost: Some(reason), .. }) => {
            let failure = held.guard().renewal_failure();
            // This releases what is left of the lock, so there is nothing to wait for.
            drop(held);
            (reason, failure)
        }
        Ok(Ended { end, .. }) => {
            match events.block_on(held.release(end.code(), client.clone())) {
                Ok(()) => {
                    print_released(wanted, &key, record);
                    // The engine ends with the process. Releases that a minority of the servers has
                    // not received yet are written at exit.
                    std::mem::forget((lock, client));
                    return Ok(end.code());
                }
                Err(ReleaseError::NotHeld(Loss { reason, failure, .. })) => {
                    (reason, failure.map(|failure| *failure))
                }
                Err(ReleaseError::AlreadyReleased { .. }) => (LossReason::Released, None),
                // The command finished in time, so its exit code counts.
                Err(error) => {
                    print_unconfirmed(&error, wanted, &key, record);
                    return Ok(end.code());
                }
            }
        }
        Err(failure) => {
            let released = events.block_on(held.withdraw(&lock));
            if let Err(error @ ReleaseError::Unconfirmed(_)) = released {
                print_unconfirmed(&error, wanted, &key, record);
            }
            return Err(failure);
        }
    };
    record.lost(&reason);
    on_lost::run(wanted, number, &reason, &mut events);
    Err(lost(&key, &reason, failure.as_ref()))
}

/// Creates the client and the lock. Sends nothing.
fn connect(wanted: &RunArgs) -> Result<(Client, Lock), Failure> {
    let client = client::connect_silently(&wanted.server)?;
    // With less, the command would be ended at once.
    let mut options = wanted.acquire.lock_options().min_validity(wanted.kill_after + RESERVE);
    if let Some(longest) = wanted.max_hold {
        options = options.max_hold(longest);
    }
    if let Some(least) = wanted.min_hold {
        options = options.min_hold(least);
    }
    let lock = client.lock(wanted.key.as_encoded_bytes()).with_options(options);
    Ok((client, lock))
}

/// Waits for a random part of this time, unless a signal ends the wait. Returns how long it took.
fn pause(jitter: Duration, events: &mut Events) -> Result<Duration, Failure> {
    if jitter.is_zero() {
        return Ok(Duration::ZERO);
    }
    // The standard library seeds its hash maps at random.
    let random = u32::try_from(RandomState::new().build_hasher().finish() >> 32).unwrap_or(0);
    let began = Moment::now();
    let until = began + jitter.mul_f64(f64::from(random) / f64::from(u32::MAX));
    waiting::ready_by(Some(until), pending::<()>(), events)?;
    Ok(Moment::now().since(began))
}

/// Waits for the lock, and records the result. The call began `delay` ago.
fn acquire(
    wanted: &RunArgs,
    key: &str,
    lock: &Lock,
    delay: Duration,
    events: &mut Events,
    record: &mut RunRecord,
) -> Result<HeldLock, Failure> {
    let began = Instant::now();
    let settings = &wanted.acquire;
    let reporting = WaitReporting { key, server: &wanted.server, settings };
    let acquired = match &wanted.period {
        None => waiting::acquire(lock, events, reporting).map(HeldLock::Run),
        Some(job) => under_lock::begin(job, delay, lock, events, reporting)
            .map(|run| HeldLock::Period(Box::new(run))),
    };
    record.waited(began.elapsed());
    let held = acquired?;
    record.acquired(held.guard());
    if settings.verbose {
        let (number, waited) = (held.guard().fencing_token(), seconds(began.elapsed()));
        print_message(&format!("acquired the lock {key} after {waited}, number {number}"));
    }
    Ok(held)
}

/// Runs the command while the lock is held, and ends it if the lock is lost.
fn supervise(
    wanted: &RunArgs,
    guard: &LockGuard,
    events: &mut Events,
    record: &mut RunRecord,
) -> Result<Ended, Failure> {
    for signal in [SIGTSTP, SIGCONT] {
        events.watch_also(signal).map_err(failure::cannot_watch)?;
    }
    let (terminal, deadline) = (Terminal::of_this_process(), Deadline::new());
    let terminal = terminal.as_ref();
    let child = start(wanted, guard, terminal, &deadline)?;
    let supervisor = Supervisor::new(child, guard, terminal, &deadline, wanted.kill_after);
    let ended = supervisor.until_ended(events, wanted.waits_for_group);
    let by_signal = matches!(ended.end, CommandEnd::Signal(_));
    let had_terminal = terminal.is_some_and(|terminal| terminal.take_back_from_ended(by_signal));
    // Ctrl-C was only sent to the command. Without tenure, it would have reached the whole group,
    // and so would also have ended the surrounding script or shell loop.
    record.interrupts_all = had_terminal && ended.end == CommandEnd::Signal(SIGINT);
    record.ended(&ended);
    Ok(ended)
}

fn start(
    wanted: &RunArgs,
    guard: &LockGuard,
    terminal: Option<&Terminal>,
    deadline: &Deadline,
) -> Result<Child, Failure> {
    let mut command = Command::new(&wanted.program);
    command.args(&wanted.args).envs(variables(wanted, guard.fencing_token()));
    command.env("TENURE_TOKEN", guard.token().as_str());
    command.env("TENURE_TTL_MS", wanted.acquire.ttl.as_millis().to_string());
    command.env(Deadline::VARIABLE, deadline.variable());
    command.env(OUTER_FENCES, with_outer_fences(guard.fencing_token()));
    Child::start(command, terminal).map_err(|failure| failure.hint("the lock is released again"))
}

/// The variables that name the lock and its servers.
fn variables(wanted: &RunArgs, number: FencingToken) -> Vec<(&'static str, OsString)> {
    let mut variables =
        vec![("TENURE_KEY", wanted.key.clone()), ("TENURE_FENCE", number.to_string().into())];
    if wanted.names_server {
        variables.push(("TENURE_SERVERS", client::addresses_for_command(&wanted.server).into()));
    }
    variables
}

fn lost(key: &str, reason: &LossReason, failure: Option<&RenewalFailure>) -> Failure {
    let mut what = format!("lost the lock {key} while the command ran: {reason}");
    let failure = failure.filter(|_| *reason == LossReason::Expired);
    if let Some(failure) = failure {
        _ = write!(what, "; {failure}");
    }
    let refusal = failure.filter(|failure| failure.is_refusal());
    let failure = Failure::new(exit::LOST, what);
    match reason {
        _ if refusal.is_some() => {
            failure.hint("renewals must be permitted for as long as a lock is held")
        }
        LossReason::Expired => failure.hint("a longer --ttl survives longer outages"),
        LossReason::Paused { .. } => failure.hint("a longer --ttl survives longer pauses"),
        LossReason::Released => {
            failure.hint("do not release it with TENURE_TOKEN before the command has ended")
        }
        LossReason::MaxHold => failure.hint("raise --max-hold if the work takes longer"),
        _ => failure
            .hint("another client may have worked at the same time: see TENURE_FENCE in --help"),
    }
}

fn print_released(wanted: &RunArgs, key: &str, record: &RunRecord) {
    if !wanted.acquire.verbose {
        return;
    }
    let held = record.held();
    print_message(&match wanted.min_hold.and_then(|least| least.checked_sub(held)) {
        Some(left) if !left.is_zero() => {
            format!("the lock {key} stays held for another {}, its minimum hold", seconds(left))
        }
        _ => format!("released the lock {key} after {}", seconds(held)),
    });
}

fn print_unconfirmed(error: &ReleaseError, wanted: &RunArgs, key: &str, record: &mut RunRecord) {
    let mut what = format!("the release of {key} is not confirmed; the lock ends with its TTL");
    if wanted.period.is_some() {
        what += ", and the job may run again in this period";
    }
    let failure = failure::indeterminate(&what, error);
    record.reason(failure.message.as_deref());
    if let Some(message) = failure.message {
        print_message(&message);
    }
}
