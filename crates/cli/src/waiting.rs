//! Waits for the lock until it is acquired or a signal arrives.

use std::{cell::Cell, future::poll_fn, pin::pin, slice, task::Poll, time::Duration};

use signal_hook::consts::{SIGCHLD, SIGCONT, SIGTSTP, SIGTTIN, SIGTTOU};
use tenure::{
    Client, Inspection, Lock, TtlLeft,
    error::{AcquireError, InspectError, NodeError, NodeErrorKind},
    inspect::NodeReport,
};

use crate::{
    args::{AcquireSettings, ServerArgs},
    child::reap_orphans,
    duration::seconds,
    events::{Event, Events},
    exit,
    failure::{self, Failure, quoted},
    holder::described,
    level::shortcomings,
    messages::print_message,
    outer,
    system::{Moment, Recipients, stop},
};

/// What to print during a wait.
#[derive(Clone, Copy, Debug)]
pub(crate) struct WaitReporting<'a> {
    /// The lock's key, as shown in messages.
    pub(crate) key: &'a str,
    pub(crate) server: &'a ServerArgs,
    pub(crate) settings: &'a AcquireSettings,
}

/// Acquires the lock, unless a signal ends the wait. After a signal, the client is closed, which
/// waits up to 2 s for the servers to remove the caller from their queues. A second signal ends
/// that wait too.
///
/// # Errors
///
/// A [`Failure`] that distinguishes "held by another client", "unknown" and a signal.
pub(crate) fn until_signal<T>(
    acquiring: impl Future<Output = Result<T, AcquireError>>,
    client: &Client,
    lock: &Lock,
    events: &mut Events,
    reporting: WaitReporting<'_>,
) -> Result<T, Failure> {
    all_until_signal(acquiring, client, slice::from_ref(lock), events, reporting)
}

/// Like [`until_signal`], for one or more locks.
pub(crate) fn all_until_signal<T>(
    acquiring: impl Future<Output = Result<T, AcquireError>>,
    client: &Client,
    locks: &[Lock],
    events: &mut Events,
    reporting: WaitReporting<'_>,
) -> Result<T, Failure> {
    match wait_and_report(acquiring, locks, events, reporting) {
        Ok(result) => result.map_err(|error| not_acquired(locks, events, &error, reporting)),
        Err(signalled) => {
            // Close the client, to leave the queue. A failure does no harm, since the next release
            // skips a dead waiter.
            _ = ready_by(None, client.clone().close(), events);
            Err(signalled)
        }
    }
}

/// Awaits the acquisition, and reports a long wait. Fails, and drops the acquisition, at a signal.
fn wait_and_report<F: Future>(
    acquiring: F,
    locks: &[Lock],
    events: &mut Events,
    reporting: WaitReporting<'_>,
) -> Result<F::Output, Failure> {
    let mut acquiring = pin!(acquiring);
    // Poll the report on why the wait takes long alongside the acquisition. Its requests may hang
    // on a slow server, which must not delay the lock or a signal.
    let timer = ReportTimer::default();
    let mut report = pin!(report_waiting(locks, reporting, &timer));
    let mut is_reporting = reporting.settings.explains_wait;
    loop {
        if let Some(result) = events.poll(acquiring.as_mut()) {
            return Ok(result);
        }
        if is_reporting {
            is_reporting = events.poll(report.as_mut()).is_none();
        }
        next_event(events, timer.0.get())?;
    }
}

/// Awaits a future until this time; `None` if it is not ready by then.
///
/// # Errors
///
/// A silent [`Failure`] if a signal arrives first.
pub(crate) fn ready_by<F: Future>(
    until: Option<Moment>,
    future: F,
    events: &mut Events,
) -> Result<Option<F::Output>, Failure> {
    let mut future = pin!(future);
    loop {
        if let Some(output) = events.poll(future.as_mut()) {
            return Ok(Some(output));
        }
        if !next_event(events, until)? {
            return Ok(None);
        }
    }
}

/// Sleeps until the next event, or until this time. Returns whether there was an event.
fn next_event(events: &mut Events, until: Option<Moment>) -> Result<bool, Failure> {
    match events.next(until) {
        // As the first process of a container, tenure is the parent of all orphans.
        Some(Event::Signal(SIGCHLD)) => reap_orphans(),
        // After its first term, `tenure elect` still has handlers for these signals. So suspend the
        // process explicitly, as their default action would.
        Some(Event::Signal(signal @ (SIGTSTP | SIGTTIN | SIGTTOU))) => {
            stop(Recipients::Tool, signal);
        }
        Some(Event::Signal(SIGCONT) | Event::Woken) => {}
        Some(Event::Signal(signal)) if events.survives(signal) => {}
        Some(Event::Signal(signal)) => return Err(Failure::silent(exit::of_signal(signal))),
        None => return Ok(false),
    }
    Ok(true)
}

/// The timer of the future that reports a long wait: the time at which its current pause ends. The
/// main thread sleeps until then, and polls that future.
#[derive(Debug, Default)]
struct ReportTimer(Cell<Option<Moment>>);

impl ReportTimer {
    async fn pause(&self, span: Duration) {
        let end = Moment::now() + span;
        self.0.set(Some(end));
        poll_fn(|_| if Moment::now() < end { Poll::Pending } else { Poll::Ready(()) }).await;
        self.0.set(None);
    }
}

/// Prints what tenure is waiting for, with `--verbose` or if the wait has an unusual cause. Then
/// checks periodically, and prints once if the lock's state becomes unknown, or a server refuses to
/// grant it.
async fn report_waiting(locks: &[Lock], reporting: WaitReporting<'_>, timer: &ReportTimer) {
    let WaitReporting { key, server, settings } = reporting;
    timer.pause(NOTICE).await;
    // With `--verbose`, name the holder only if a single lock is wanted. With several locks, the
    // holder of some may be this process itself.
    let names_holder = settings.verbose && locks.len() == 1;
    if settings.verbose && !names_holder {
        print_message(&format!("waiting for the lock {key}"));
    }
    for lock in locks {
        print_holder(lock, held(lock).await.as_ref(), names_holder);
    }
    let Some(lock) = locks.first() else { return };
    // Ask for the servers' reports only for a quorum, or with `--verbose`. A single server that
    // answers the wait has nothing more to report, except its level of features.
    let asks_nodes = settings.verbose || server.are_several();
    let nodes = if asks_nodes { lock.nodes().await.unwrap_or_default() } else { Vec::new() };
    if let Some(trouble) = trouble(&nodes, reporting) {
        print_message(&format!("waiting for the lock {key}: {trouble}"));
    }
    if settings.verbose {
        nodes.iter().flat_map(shortcomings).for_each(|words| print_message(&words));
    }
    // Skip the periodic checks for an embedded store. It has no outages, and the checks of hundreds
    // of waiters would keep it busy.
    if server.has_store() {
        return;
    }
    let mut was_tried = false;
    loop {
        timer.pause(CHECK_INTERVAL).await;
        match lock.inspect().await {
            Err(error) => return print_outage(key, &error),
            // The lock is free, yet the wait goes on. The server may be refusing writes, which an
            // inspection does not show, so make one trial acquisition.
            Ok(now) if now.held.is_none() && !was_tried => {
                was_tried = true;
                if let Some(error) = refusal(lock).await {
                    return print_still_waiting(key, &failure::chain(&error));
                }
            }
            Ok(_) => {}
        }
    }
}

/// Tries the lock at each server, and returns the first error. Ignores servers that will grant
/// locks again by themselves after a known time.
async fn refusal(lock: &Lock) -> Option<NodeError> {
    let reports = lock.try_nodes().await.ok()?;
    let mut errors = reports.into_iter().filter_map(|report| report.trouble);
    errors.find(|error| error.votes_in().is_none())
}

/// Prints that the wait continues although too few servers answer.
pub(crate) fn print_outage(key: &str, error: &InspectError) {
    print_still_waiting(key, &failure::reasons(error));
}

fn print_still_waiting(key: &str, reason: &str) {
    print_message(&format!("still waiting for the lock {key}, but {reason}"));
}

/// Prints who holds the lock. Without `verbose`, prints this only if the wait may never end: if a
/// surrounding command holds the lock, or its key has no TTL.
pub(crate) fn print_holder(lock: &Lock, now: Option<&Inspection>, verbose: bool) {
    let Ok(key) = lock.key() else { return };
    let nested = now.is_some_and(|now| outer::holds(key, now));
    let ttl_left = now.and_then(|now| now.held.as_ref()).map(|held| held.ttl_left);
    if !verbose && !nested && ttl_left != Some(TtlLeft::Never) {
        return;
    }
    let holder = now.and_then(described);
    let holder = holder.map_or_else(String::new, |holder| format!(", which is held by {holder}"));
    let own = match now {
        _ if !nested => "",
        // Say only "may wait for itself", since the release of another share can still make room.
        Some(Inspection { shares: Some(_), .. }) => {
            "; this process runs under a reader or permit holder of it, so it may wait for itself"
        }
        _ => "; this process runs under that lock, so it waits for itself",
    };
    let key = quoted(key.as_bytes());
    print_message(&format!("waiting for the lock {key}{holder}{own}"));
}

fn not_acquired(
    locks: &[Lock],
    events: &mut Events,
    error: &AcquireError,
    reporting: WaitReporting<'_>,
) -> Failure {
    let WaitReporting { key, settings, .. } = reporting;
    match error {
        AcquireError::Config { error, .. } => failure::of_config(error),
        AcquireError::TimedOut { key, holder: last, waited, .. } => {
            let lock = locks.iter().find(|lock| lock.key().is_ok_and(|its| its == key));
            let now = lock.and_then(|lock| events.block_on(held(lock)));
            let key = quoted(key.as_bytes());
            let holder = now.as_ref().and_then(described).unwrap_or_else(|| last.to_string());
            let waited = match waited.as_millis() {
                0..100 => String::new(),
                _ => format!(" after a wait of {}", seconds(*waited)),
            };
            let mut what = format!("the lock {key} is held by {holder}{waited}");
            if settings.share.is_some() && now.as_ref().is_some_and(has_queue_behind_shares) {
                what += "; a reader or permit holder does not pass those who wait";
            }
            let holder =
                now.and_then(|now| now.held).map_or_else(|| last.clone(), |held| held.holder);
            Failure::skip(settings.busy, what, Some(holder))
        }
        AcquireError::NotALock { key, found, .. } => {
            let failure = failure::not_a_lock(&quoted(key.as_bytes()), found);
            let failure = failure.hint("name another key");
            Failure { holder: Some(found.clone()), ..failure }
        }
        // This does not count as a skip, so neither `--quiet` nor `-E` hides it.
        AcquireError::OtherCalendar { ours, theirs, holder, ends_in, .. } => {
            let what = format!(
                "the job {key} is not run, since its schedules disagree: this call has {ours}, but \
                 {holder} ran it by {theirs}, and the period of that run ends in {}",
                seconds(*ends_in)
            );
            Failure::new(exit::OTHER_CALENDAR, what)
                .hint("give all hosts the same --cron and --tz")
                .hint("to change the schedule, add --was 'EXPR' or --was 'CRON_TZ=ZONE EXPR' with the old one")
                .hint("--force runs the job now")
                .hint("after a rollback, see \"Rolling back a schedule\" in docs/schedules.md")
        }
        AcquireError::OtherInterval { holder, .. } => {
            let what = format!(
                "the job {key} is not run, since {holder} has just run it in another interval or \
                 kind of period"
            );
            Failure::new(exit::OTHER_CALENDAR, what)
                .hint(
                    "give all hosts the same --every or --cron, or each interval a KEY of its own",
                )
                .hint("--force runs the job now")
        }
        AcquireError::ClockSetBack { due_again_in, .. } => {
            let what = format!(
                "the job {key} is skipped for {}: the server's clock was set back by more than a \
                 period since the last run",
                seconds(*due_again_in)
            );
            let hint = "if the clock is right now, run the job once with --force, which corrects \
                        the record";
            Failure::new(exit::OTHER_CALENDAR, what).hint(hint)
        }
        error => failure::indeterminate(
            &format!("could not determine whether the lock {key} is free"),
            error,
        ),
    }
}

/// Whether shares hold the lock while others are queued. A new share must not pass the queue, so it
/// may have been refused although there is room.
fn has_queue_behind_shares(now: &Inspection) -> bool {
    now.shares.is_some() && !now.waiters.is_empty()
}

/// Inspects the lock to learn its holder. Returns `None` if the inspection fails.
async fn held(lock: &Lock) -> Option<Inspection> {
    lock.inspect().await.ok()
}

/// Returns why a server of a quorum would not grant the lock now. Without `--verbose`, only a
/// restart or a clock step is reported, since a wait for a free lock would otherwise be surprising.
fn trouble(nodes: &[NodeReport], reporting: WaitReporting<'_>) -> Option<String> {
    use NodeErrorKind as Kind;
    if nodes.len() < 2 {
        return None;
    }
    let is_reported = |error: &&NodeError| {
        reporting.settings.verbose || matches!(error.kind(), Kind::Restarted | Kind::ClockStepped)
    };
    let mut troubles = nodes.iter().filter_map(|node| node.trouble.as_ref());
    troubles.find(is_reported).map(|error| failure::chain(error))
}

/// How long a wait must last before it is reported.
const NOTICE: Duration = Duration::from_millis(200);

/// How often to check whether the servers still answer. A hundred waiters cause 20 small requests
/// per second.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
