//! Several locks that are acquired together.

use std::{collections::BTreeMap, time::Duration};

use tenure_core::{LockKey, Shown, Wait};

use super::{
    Lock, LockOptions, Missed, finish, flatten, flatten_boxed, flatten_typed,
    patience::Patience,
    run::unless,
    set_guard::{LockSetGuard, Member},
};
use crate::{
    engine::{AcquireKind, ONE_ATTEMPT},
    error::{AcquireError, BoxError, ConfigError, RunError, WorkError},
    guard::Lease,
};

/// Several locks under one guard: a cheap handle that holds nothing.
///
/// Created by [`Client::lock_all`](crate::Client::lock_all) or [`LockSet::of`]. The locks are
/// acquired one by one in the order of their keys, so sets never deadlock with each other, and on a
/// cluster the keys may be in any slots. Other clients can see a part of the keys held. Code that
/// nests single locks in another order can still deadlock with a set.
///
/// ```
/// # smol::block_on(async {
/// let client = tenure::Client::connect("memory://")?;
/// let accounts = client.lock_all(["account:2", "account:1"]);
///
/// let guard = accounts.acquire().await?;
/// assert!(guard.lease("account:1").is_some());
/// assert!(client.lock("account:2").try_acquire().await?.is_none());
/// guard.release().await?;
///
/// // A set may mix exclusive locks, readers and permits.
/// let sale = tenure::LockSet::of([client.lock("order:7"), client.rw_lock("prices").read()]);
/// sale.run(async |leases| println!("order {}", leases[0].fencing_token())).await?;
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// # }).unwrap();
/// ```
#[doc(alias("MultiLock", "RedissonMultiLock"))]
#[derive(Clone, Debug)]
pub struct LockSet {
    locks: Vec<Lock>,
}

impl LockSet {
    /// A set of these locks. Each keeps its settings, and the shortest [`LockOptions::wait`] among
    /// them is the wait for the whole set.
    ///
    /// A set has 1 to 1 024 locks of one client. A repeated lock counts once, with the settings of
    /// its first entry, but one key must not appear in two modes, such as reader and writer. The
    /// first operation refuses a bad set.
    #[must_use]
    pub fn of(locks: impl IntoIterator<Item = Lock>) -> Self {
        Self { locks: locks.into_iter().collect() }
    }

    /// The same set, with these settings for each of its locks.
    #[must_use = "this set keeps its own settings; use the returned one"]
    pub fn with_options(&self, options: LockOptions) -> Self {
        Self::of(self.locks.iter().map(|lock| lock.with_options(options.clone())))
    }

    /// Acquires all locks or none, waiting as set by [`LockOptions::wait`].
    ///
    /// The client renews each lock while it waits for the next. If one is lost, all are released
    /// and the set is acquired again, under the same deadline.
    ///
    /// # Errors
    ///
    /// As [`Lock::acquire`], for the lock that failed. [`AcquireError::Lost`] if a lock was lost,
    /// and no time was left to begin again.
    ///
    /// # Cancel safety
    ///
    /// Cancel safe. Dropping the future ends the wait, and releases the locks that it has acquired
    /// in the background.
    ///
    /// # Examples
    ///
    /// ```
    /// # smol::block_on(async {
    /// # let client = tenure::Client::connect("memory://")?;
    /// let guard = client.lock_all(["account:1", "account:2"]).acquire().await?;
    /// assert_eq!(guard.leases().len(), 2);
    /// # Ok::<_, Box<dyn std::error::Error>>(())
    /// # }).unwrap();
    /// ```
    pub async fn acquire(&self) -> Result<LockSetGuard, AcquireError> {
        self.acquire_waiting(self.shortest_wait()).await?.map_err(Missed::into_error)
    }

    /// Acquires all locks or none, waiting at most this long in total.
    ///
    /// # Errors
    ///
    /// As [`LockSet::acquire`].
    ///
    /// # Cancel safety
    ///
    /// As [`LockSet::acquire`].
    pub async fn acquire_within(&self, longest: Duration) -> Result<LockSetGuard, AcquireError> {
        self.acquire_waiting(Wait::Within(longest)).await?.map_err(Missed::into_error)
    }

    /// Acquires all locks if they are free now; `None` if another client holds one of them.
    ///
    /// # Errors
    ///
    /// As [`LockSet::acquire`], without [`AcquireError::TimedOut`].
    ///
    /// # Cancel safety
    ///
    /// As [`LockSet::acquire`].
    pub async fn try_acquire(&self) -> Result<Option<LockSetGuard>, AcquireError> {
        Ok(self.acquire_waiting(ONE_ATTEMPT).await?.ok())
    }

    /// Runs work under all locks, as [`Lock::run`] does under one. The work gets
    /// [`LockSetGuard::leases`], and is dropped when the first of them is lost.
    ///
    /// # Errors
    ///
    /// As [`Lock::run`].
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::run`].
    pub async fn run<T, F, W>(&self, work: F) -> Result<T, RunError<T>>
    where
        F: FnOnce(Vec<Lease>) -> W,
        W: Future<Output = T>,
    {
        let guard = self.acquire().await.map_err(RunError::Acquire)?;
        match unless(work(guard.leases()), guard.lost()).await {
            Ok(output) => finish(output, guard.release().await),
            Err(loss) => Err(RunError::Lost { loss, output: None }),
        }
    }

    /// Runs work that may use `?` on any error under all locks.
    ///
    /// # Errors
    ///
    /// As [`Lock::run_fallible`].
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::run`].
    ///
    /// # Examples
    ///
    /// ```
    /// # smol::block_on(async {
    /// # let client = tenure::Client::connect("memory://")?;
    /// let accounts = client.lock_all(["account:1", "account:2"]);
    /// let moved = accounts.run_fallible(async |_leases| Ok("25".parse::<u32>()?)).await?;
    /// assert_eq!(moved, 25);
    /// # Ok::<_, Box<dyn std::error::Error>>(())
    /// # }).unwrap();
    /// ```
    pub async fn run_fallible<T, F, W>(&self, work: F) -> Result<T, WorkError>
    where
        F: FnOnce(Vec<Lease>) -> W,
        W: Future<Output = Result<T, BoxError>>,
    {
        flatten_boxed(self.run(work).await)
    }

    /// Runs work that returns your own error type under all locks.
    ///
    /// # Errors
    ///
    /// As [`Lock::run_typed`].
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::run`].
    pub async fn run_typed<T, E, F, W>(&self, work: F) -> Result<T, E>
    where
        F: FnOnce(Vec<Lease>) -> W,
        W: Future<Output = Result<T, E>>,
        E: From<WorkError>,
    {
        flatten_typed(self.run(work).await)
    }

    /// As [`LockSet::run_typed`], but an error of the locks keeps the work's output.
    ///
    /// # Errors
    ///
    /// As [`Lock::try_run`].
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::run`].
    pub async fn try_run<T, E, F, W>(&self, work: F) -> Result<T, E>
    where
        F: FnOnce(Vec<Lease>) -> W,
        W: Future<Output = Result<T, E>>,
        E: From<RunError<T>>,
    {
        flatten(self.run(work).await)
    }

    fn shortest_wait(&self) -> Wait {
        let limits = self.locks.iter().filter_map(|lock| match lock.options.wait {
            Wait::Forever => None,
            Wait::Within(longest) => Some(longest),
        });
        limits.min().map_or(Wait::Forever, Wait::Within)
    }

    async fn acquire_waiting(
        &self,
        wait: Wait,
    ) -> Result<Result<LockSetGuard, Missed>, AcquireError> {
        let Some(first) = self.locks.first() else { return Err(bad_size(0)) };
        let entries = self.entries(first)?;
        let mut patience = Patience::begin(wait);
        loop {
            let mut guard = LockSetGuard::empty();
            match acquire_each(&entries, &patience, &mut guard).await {
                Ok(None) => return Ok(Ok(guard.in_given_order())),
                Ok(Some(missed)) => {
                    let waited = patience.waited();
                    // A release that fails is repeated in the background.
                    _ = guard.waive_min_holds().await.release().await;
                    return Ok(Err(Missed { waited, ..missed }));
                }
                Err(error) => {
                    // The server may be gone, so the caller does not wait for these releases.
                    drop(guard.waive_min_holds().await);
                    if !matches!(error, AcquireError::Lost(_)) || patience.is_over() {
                        return Err(error);
                    }
                }
            }
            patience.pause(&first.engine).await;
        }
    }

    /// Checks the whole set, and returns each lock once, in the order of the keys.
    fn entries(&self, first: &Lock) -> Result<Vec<Entry<'_>>, AcquireError> {
        let mut entries = BTreeMap::new();
        for (position, lock) in self.locks.iter().enumerate() {
            let key = lock.checked_request()?.key;
            if lock.engine.id() != first.engine.id() {
                return Err(bad_entry(key, "all locks of a set must come from one client"));
            }
            let entry = entries.entry(key.clone()).or_insert(Entry { position, lock });
            if entry.lock.mode != lock.mode {
                let bound = "a set must not have one key in two modes, which could wait for itself";
                return Err(bad_entry(key, bound));
            }
        }
        if entries.len() > MAX_LOCKS {
            return Err(bad_size(entries.len()));
        }
        Ok(entries.into_values().collect())
    }
}

/// Settings. Each setter changes one for every lock of the set, and keeps each lock's others.
impl LockSet {
    /// The settings of the first lock; the defaults if the set is empty. The locks that were given
    /// to [`LockSet::of`] may differ in theirs.
    #[must_use]
    pub fn options(&self) -> &LockOptions {
        static DEFAULTS: std::sync::LazyLock<LockOptions> =
            std::sync::LazyLock::new(LockOptions::new);
        self.locks.first().map_or(&DEFAULTS, Lock::options)
    }

    pub(crate) fn map_options(self, change: impl Fn(LockOptions) -> LockOptions) -> Self {
        Self::of(self.locks.into_iter().map(|lock| lock.map_options(&change)))
    }

    super::setters!(by map_options);
}

/// A lock, and its position among those that the user gave.
struct Entry<'a> {
    position: usize,
    lock: &'a Lock,
}

/// Adds the locks to the guard, up to the first that another client holds.
async fn acquire_each(
    entries: &[Entry<'_>],
    patience: &Patience,
    guard: &mut LockSetGuard,
) -> Result<Option<Missed>, AcquireError> {
    for &Entry { position, lock } in entries {
        let acquisition = lock.acquire_as(AcquireKind::IfFree, patience.left());
        match unless(acquisition, guard.lost()).await.map_err(AcquireError::Lost)?? {
            Ok(acquired) => guard.push(Member { position, lock: lock.clone(), guard: acquired }),
            Err(missed) => return Ok(Some(missed)),
        }
    }
    Ok(None)
}

fn bad_size(size: usize) -> AcquireError {
    let error = ConfigError::setting("the number of locks", size, "a set has from 1 to 1 024");
    AcquireError::Config { key: None, error }
}

fn bad_entry(key: LockKey, bound: &'static str) -> AcquireError {
    let error = ConfigError::setting("the lock key", Shown::quoted(key.as_bytes()), bound);
    AcquireError::Config { key: Some(key), error }
}

/// Each lock takes a round trip, and the earlier ones are held meanwhile.
const MAX_LOCKS: usize = 1024;
