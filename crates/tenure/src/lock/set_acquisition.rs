//! Acquires the locks of a set.
//!
//! A set waits for a key only while it holds all earlier keys and no later one, so sets cannot
//! deadlock. It takes the first key alone, so that callers of the same set compete only for that
//! key. Then it tries more and more keys at once, without waiting. If another client holds one, the
//! set releases the later keys and waits in that key's queue. It then starts again with few keys at
//! once, so that little is acquired in vain.

use futures_util::future::join_all;
use tenure_core::{Timestamp, Wait};
use tracing::Instrument as _;

use super::{
    Lock, Missed,
    run::unless,
    set_answers::all_answers,
    set_entries::{Entry, entries},
    set_guard::LockSetGuard,
    wait_budget::{WaitBudget, sleep_until},
};
use crate::{
    clock,
    engine::{AcquireKind, Command, ONE_ATTEMPT, Rank},
    error::{AcquireError, Loss},
    event,
    guard::LockGuard,
};

/// Acquires all locks or none. Begins again if one is lost while it waits for another.
pub(super) async fn acquire_all(
    locks: &[Lock],
    wait: Wait,
) -> Result<Result<LockSetGuard, Missed>, AcquireError> {
    let mut budget = WaitBudget::begin(wait);
    let entries = entries(locks)?;
    loop {
        let mut guard = LockSetGuard::empty();
        match acquire_each(&entries, &budget, &mut guard).await {
            Ok(None) => return Ok(Ok(guard.complete())),
            Ok(Some(missed)) => {
                let waited = budget.waited();
                // Ignore the result: a release that fails is repeated in the background.
                _ = guard.release().await;
                return Ok(Err(Missed { waited, ..missed }));
            }
            Err(AcquireError::Lost(_)) if !budget.is_over() => drop(guard),
            // The server may be gone, so do not wait for the releases. Dropping `guard` sends them
            // in the background.
            Err(error) => return Err(error),
        }
        if let Some(first) = locks.first() {
            budget.pause(&first.engine).await;
        }
    }
}

/// Acquires the locks in order, and adds them to `guard`. Returns `None` once it has all, or the
/// miss if another client holds one until the wait is over.
async fn acquire_each(
    entries: &[Entry],
    budget: &WaitBudget,
    guard: &mut LockSetGuard,
) -> Result<Option<Missed>, AcquireError> {
    let mut at_once = 1;
    let mut postponed = clock::now();
    while guard.len() < entries.len() {
        let next: Vec<_> = entries.iter().skip(guard.len()).take(at_once).collect();
        let waits = next.len() == 1;
        let wait = if waits { budget.left() } else { ONE_ATTEMPT };
        let rank = guard.guards().filter_map(|held| held.cell().rank()).min();
        let requests: Vec<_> = next.iter().map(|it| ask_for(it, wait, budget, rank)).collect();
        // Boxed, since the future of each waiter must stay small.
        let answers = Box::pin(async { all_answers(join_all(requests).await).await });
        let lost = keep_until_lost(entries, guard, &mut postponed);
        let results = unless(answers, lost).await.map_err(AcquireError::Lost)?;
        let is_last = waits || budget.is_over();
        at_once *= GROWTH;
        // Leaving this loop drops the later results, which releases their locks.
        for (entry, result) in next.into_iter().zip(results) {
            match result {
                Ok(Ok(acquired)) => guard.push(entry, acquired),
                Ok(Err(missed)) if is_last => return Ok(Some(missed)),
                Err(error) if is_last => return Err(error),
                Ok(Err(_)) | Err(_) => {
                    at_once = 1;
                    break;
                }
            }
        }
    }
    Ok(None)
}

/// Waits until a lock of an incomplete set is lost. Meanwhile it keeps restarting the locks'
/// maximum holds, so that waiting for the other locks does not use them up. The restarts happen
/// only while the caller polls, so a hung caller still loses its locks.
async fn keep_until_lost(
    entries: &[Entry],
    guard: &LockSetGuard,
    postponed: &mut Timestamp,
) -> Loss {
    let held = entries.iter().take(guard.len());
    let shortest = held.filter_map(|entry| entry.max_stall).min();
    let (Some(shortest), Some(first)) = (shortest, entries.first()) else {
        return guard.lost().await;
    };
    loop {
        let due = *postponed + shortest / 3;
        if let Err(loss) = unless(sleep_until(&first.lock.engine, due), guard.lost()).await {
            return loss;
        }
        if clock::now() < due {
            // The sleep ended early, so the engine has stopped.
            return guard.lost().await;
        }
        *postponed = clock::now();
        for (entry, member) in entries.iter().zip(guard.guards()) {
            if let Some(longest) = entry.max_stall {
                member.restart_max_hold(longest);
            }
        }
    }
}

/// Sends the request for one lock of a set, and returns the future of its result. The lock's
/// minimum and maximum hold begin only in [`LockSetGuard::complete`].
async fn ask_for(
    Entry { lock, max_stall, .. }: &Entry,
    wait: Wait,
    budget: &WaitBudget,
    rank_of_set: Option<Rank>,
) -> impl Future<Output = Result<Result<LockGuard, Missed>, AcquireError>> {
    let sent = async {
        let mut request = lock.acquire_request(AcquireKind::IfFree, wait)?;
        request.settings.max_hold = *max_stall;
        request.deadline = budget.answer_by();
        request.ranking.rank_of_set = rank_of_set;
        let key = request.key.clone();
        let span = event::acquisition(&request.key, &request.class);
        let answer = lock.engine.submit(|reply| Command::Acquire { request, reply }).await;
        Ok::<_, AcquireError>((key, answer.instrument(span)))
    };
    let sent = sent.await;
    async move {
        let (key, answer) = sent?;
        lock.lease_in(answer.await.ok(), key)
    }
}

/// The factor by which the number of keys tried at once grows. With it, the largest set of free
/// keys takes five round trips.
const GROWTH: usize = 8;
