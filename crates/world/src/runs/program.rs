//! A client's program: its tasks hold locks through the public API.

use std::{cell::RefCell, rc::Rc, time::Duration};

use tenure::{
    Client, Lease, Lock, LockGuard, LockOptions, LossReason, Once, Period, Renewal, Token, Wait,
};
use tenure_core::Share;
use tokio::task::JoinSet;

use super::{
    meeting::Meeting,
    plan::{ClientPlan, HoldEnd, Plan, PlannedHold},
};
use crate::{agenda::nanos, story::Story};

/// The name of the period of every job.
const PERIOD: &str = "today";

/// What clients report about their holds, for the invariants.
#[derive(Debug, Default)]
pub(super) struct Claims {
    pub(super) all: Vec<Claim>,
    /// A client knows that one of its keys may remain until its TTL ends.
    pub(super) may_stay: bool,
    /// The clients that began the job, in order.
    pub(super) runs: Vec<usize>,
    pub(super) detached: Vec<Detached>,
    /// The locks that another library has taken, and until when.
    pub(super) foreign: Vec<(usize, u64)>,
    /// A client that got the lock later than its plan permits, and by how many milliseconds.
    pub(super) late: Option<(usize, u64)>,
}

/// A lease, as its holder sees it.
#[derive(Debug)]
pub(super) struct Claim {
    pub(super) client: usize,
    pub(super) key: usize,
    pub(super) lease: Lease,
    /// `None` for an exclusive lease.
    pub(super) share: Option<Share>,
    /// When the call began, and when it returned.
    pub(super) began: u64,
    pub(super) acquired: u64,
    /// The lease had not expired when the call returned. A stopped client may see its grant late.
    pub(super) was_valid: bool,
    /// When the servers proved that the client had held the lock throughout.
    pub(super) proved: Option<u64>,
    /// The holder has released the lock, or has stopped because of a loss.
    pub(super) is_over: bool,
}

impl Claim {
    /// Whether the two must not be held together: one is exclusive, or they have a slot in common.
    pub(super) fn conflicts_with(&self, other: &Self) -> bool {
        let is_exclusive = self.share.is_none() || other.share.is_none();
        let is_taken = |slot| other.lease.slots().contains(slot);
        self.key == other.key && (is_exclusive || self.lease.slots().iter().any(is_taken))
    }
}

/// A lease that its holder has left to its TTL.
#[derive(Debug)]
pub(super) struct Detached {
    pub(super) client: usize,
    pub(super) key: usize,
    pub(super) token: Token,
    /// Its TTL ends no earlier, since it counts from a moment within the call.
    pub(super) until: u64,
}

/// The program of one client.
pub(super) struct ClientProgram {
    pub(super) index: usize,
    pub(super) client: Client,
    pub(super) story: Story,
    pub(super) claims: Rc<RefCell<Claims>>,
}

/// The name of a key.
pub(super) fn key_name(key: usize) -> String {
    format!("job{key}")
}

fn options(hold: &PlannedHold) -> LockOptions {
    let ms = Duration::from_millis;
    let wait = hold.wait_ms.map_or(Wait::Forever, |wait| Wait::Within(ms(wait)));
    let renewal = if hold.is_renewed { Renewal::Background } else { Renewal::Manual };
    let options = LockOptions::new().ttl(ms(hold.ttl_ms)).max_ttl(ms(Plan::MAX_TTL_MS));
    options.wait(wait).renewal(renewal)
}

impl ClientProgram {
    /// Holds all planned locks, and closes the client.
    pub(super) async fn run(self: Rc<Self>, plan: ClientPlan) {
        let mut others = JoinSet::new();
        let meeting = Rc::new(Meeting::new(plan.tasks));
        for task in 1..plan.tasks as u64 {
            let holds = Rc::clone(&self).hold_all(task, plan.holds.clone(), Rc::clone(&meeting));
            others.spawn_local(holds);
        }
        Rc::clone(&self).hold_all(0, plan.holds, meeting).await;
        others.join_all().await;
        match self.client.clone().close().await {
            Ok(()) => self.log(|| "has ended".to_owned()),
            Err(error) => self.stays(|| format!("has ended: {error}")),
        }
    }

    async fn hold_all(self: Rc<Self>, task: u64, holds: Vec<PlannedHold>, meeting: Rc<Meeting>) {
        for hold in &holds {
            self.sleep(hold.pause_ms + task * hold.stagger_ms).await;
            if hold.is_burst {
                meeting.wait().await;
            }
            let key = (hold.key + usize::from(hold.is_burst && task % 2 == 1)) % 2;
            self.hold(&PlannedHold { key, ..*hold }).await;
        }
    }

    async fn hold(&self, hold: &PlannedHold) {
        let name = key_name(hold.key);
        let lock = match hold.share {
            None => self.client.lock(&name),
            Some(Share::READER) => self.client.rw_lock(&name).read(),
            Some(share) => self.client.semaphore(&name, share.limit()).permits(share.permits()),
        };
        let lock = lock.with_options(options(hold));
        let began = self.now();
        self.log(|| format!("wants {name}{}", terms(hold.share)));
        if hold.end == HoldEnd::Job {
            return self.job(hold, &lock, began).await;
        }
        let acquired = match hold.cancelled_after_ms {
            Some(limit) => {
                tokio::select! {
                    biased;
                    acquired = lock.acquire() => Some(acquired),
                    () = self.sleep(limit) => None,
                }
            }
            None => Some(lock.acquire().await),
        };
        match acquired {
            Some(Ok(guard)) => self.held(hold, &lock, guard, began).await,
            Some(Err(error)) => self.log(|| format!("did not acquire it: {error}")),
            None => self.log(|| "gives up".to_owned()),
        }
    }

    async fn job(&self, hold: &PlannedHold, lock: &Lock, began: u64) {
        let run = match lock.once(&Period::named(PERIOD)).await {
            Ok(Once::Due(run)) => run,
            // To restore a record, the call may have held the lock, and released it by its token.
            Ok(skipped) => return self.stays(|| format!("skips the job: {skipped:?}")),
            Err(error) => return self.log(|| format!("did not begin the job: {error}")),
        };
        self.log(|| "runs the job".to_owned());
        self.claims.borrow_mut().runs.push(self.index);
        let claim = self.claim(hold.key, run.guard().lease(), began);
        let loss = self.until_lost(run.guard(), hold.hold_ms).await;
        self.claims.borrow_mut().all[claim].is_over = true;
        if loss.is_none()
            && let Err(error) = run.succeed().await
        {
            self.log(|| format!("did not record its success: {error}"));
        }
    }

    async fn held(&self, hold: &PlannedHold, lock: &Lock, guard: LockGuard, began: u64) {
        let now_ms = self.now() / 1_000_000;
        if let Some(due_ms) = hold.due_ms.filter(|due_ms| now_ms > *due_ms) {
            self.claims.borrow_mut().late = Some((self.index, now_ms - due_ms));
        }
        let claim = self.claim(hold.key, guard.lease(), began);
        if hold.end == HoldEnd::Extend
            && let Err(error) = guard.extend(Duration::from_millis(Plan::MAX_TTL_MS)).await
        {
            self.log(|| format!("did not extend it: {error}"));
        }
        let mut loss = self.until_lost(&guard, hold.hold_ms).await;
        if let (Some(reason), HoldEnd::Revalidate) = (&loss, hold.end)
            && reason.ran_out()
            && guard.revalidate().await.is_ok()
        {
            self.log(|| "has proved that it held the lock throughout".to_owned());
            self.claims.borrow_mut().all[claim].proved = Some(self.now());
            loss = self.until_lost(&guard, hold.hold_ms).await;
        }
        self.claims.borrow_mut().all[claim].is_over = true;
        match (loss, hold.end) {
            (Some(reason), _) => {
                self.log(|| format!("has lost it: {reason}"));
                drop(guard);
            }
            (None, HoldEnd::Drop) => drop(guard),
            (None, HoldEnd::Resume) => {
                let token = guard.detach();
                let began = self.now();
                match lock.resume(token).await {
                    Ok(Some(guard)) => self.held_again(hold, guard, began).await,
                    Ok(None) => self.stays(|| "did not get it back".to_owned()),
                    Err(error) => self.stays(|| format!("did not resume it: {error}")),
                }
            }
            (None, HoldEnd::Downgrade) => {
                let began = self.now();
                let both = self.client.rw_lock(key_name(hold.key)).with_options(options(hold));
                match both.downgrade(guard).await {
                    Ok(guard) => self.held_again(hold, guard, began).await,
                    Err(error) => self.stays(|| format!("did not downgrade it: {error}")),
                }
            }
            (None, HoldEnd::ReleaseByToken) => {
                let token = guard.detach();
                match lock.release(&token).await {
                    // The release is sent only once, so one of several servers may keep the key.
                    Ok(()) => self.stays(|| "has released it by its token".to_owned()),
                    Err(error) => self.stays(|| format!("did not release it: {error}")),
                }
            }
            (None, HoldEnd::Detach) => {
                let until = began + hold.ttl_ms * 990_000;
                let token = guard.detach();
                let detached = Detached { client: self.index, key: hold.key, token, until };
                self.claims.borrow_mut().detached.push(detached);
                self.stays(|| "has detached it".to_owned());
            }
            (None, HoldEnd::Release | HoldEnd::Extend | HoldEnd::Revalidate | HoldEnd::Job) => {
                self.released(guard).await;
            }
        }
    }

    async fn held_again(&self, hold: &PlannedHold, guard: LockGuard, began: u64) {
        let claim = self.claim(hold.key, guard.lease(), began);
        _ = self.until_lost(&guard, hold.hold_ms / 2).await;
        self.claims.borrow_mut().all[claim].is_over = true;
        self.released(guard).await;
    }

    async fn released(&self, guard: LockGuard) {
        self.log(|| "releases".to_owned());
        let released = guard.release().await;
        self.log(|| match released {
            Ok(()) => "has released".to_owned(),
            Err(error) => format!("did not release it: {error}"),
        });
    }

    fn claim(&self, key: usize, lease: Lease, began: u64) -> usize {
        let number = lease.fencing_token().get();
        let share = lease.token().share();
        self.log(|| match lease.slots() {
            [] => format!("holds {} with number {number}", key_name(key)),
            slots => format!("holds the slots {slots:?} of {} with number {number}", key_name(key)),
        });
        let acquired = self.now();
        let was_valid = lease.valid_for().is_some();
        let client = self.index;
        let proved = None;
        let is_over = false;
        let claim =
            Claim { client, key, lease, share, began, acquired, was_valid, proved, is_over };
        let mut claims = self.claims.borrow_mut();
        claims.all.push(claim);
        claims.all.len() - 1
    }

    /// Works for this long, or until the lease is lost.
    async fn until_lost(&self, guard: &LockGuard, ms: u64) -> Option<LossReason> {
        tokio::select! {
            biased;
            reason = guard.lost() => Some(reason),
            () = self.sleep(ms) => None,
        }
    }

    fn now(&self) -> u64 {
        nanos(crate::now())
    }

    async fn sleep(&self, ms: u64) {
        crate::sleep(Duration::from_millis(ms)).await;
    }

    fn stays(&self, words: impl FnOnce() -> String) {
        self.claims.borrow_mut().may_stay = true;
        self.log(words);
    }

    fn log(&self, words: impl FnOnce() -> String) {
        self.story.tell(|| format!("client{} {}", self.index, words()));
    }
}

/// Describes what a client wants of a lock, after the lock's name.
fn terms(share: Option<Share>) -> String {
    match share {
        None => String::new(),
        Some(Share::READER) => " as a reader".to_owned(),
        Some(share) => format!(", {} of {} permits", share.permits(), share.limit()),
    }
}
