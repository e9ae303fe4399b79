//! The libraries, each used as its documentation says.

use std::error::Error;
use std::sync::LazyLock;
use std::time::Duration;

use redis::aio::MultiplexedConnection;
use redis::{AsyncConnectionConfig, ExistenceCheck, Script, SetExpiry, SetOptions};
use rlock::LeaseState;
use rlock::async_lock::RLockGuard;

pub type Failure = Box<dyn Error + Send + Sync>;

/// A connected library.
#[derive(Clone)]
pub enum Library {
    /// The lock that many projects write themselves.
    RedisRs(MultiplexedConnection, Duration),
    Rslock(rslock::LockManager, Duration),
    Rlock(rlock::async_lock::RLock, rlock::AcquireOptions),
}

impl Library {
    pub async fn connect(name: &str, urls: &[String], ttl: Duration) -> Result<Self, Failure> {
        let first = urls[0].as_str();
        Ok(match name {
            "redis-rs" => Self::RedisRs(connect(first).await?, ttl),
            "rslock" => Self::Rslock(rslock::LockManager::new(urls.to_vec()), ttl),
            "rlock" => {
                let options = rlock::AcquireOptions::builder().ttl(ttl);
                let options = options.renewal_mode(rlock::RenewalMode::Auto).build()?;
                Self::Rlock(rlock::async_lock::RLock::new(first).await?, options)
            }
            _ => return Err(format!("unknown library {name}").into()),
        })
    }

    pub fn lock(&self, key: &str) -> Lock {
        Lock { library: self.clone(), key: key.to_owned(), held: None }
    }
}

/// Opens a connection of redis-rs. Its default time limits are too short under callgrind.
pub async fn connect(url: &str) -> Result<MultiplexedConnection, Failure> {
    let limit = Some(Duration::from_secs(60));
    let config = AsyncConnectionConfig::new();
    let config = config.set_connection_timeout(limit).set_response_timeout(limit);
    let client = redis::Client::open(url)?;
    Ok(client.get_multiplexed_async_connection_with_config(&config).await?)
}

/// Sleeps for up to twice the mean, so that callers that failed together do not retry together.
async fn sleep_with_jitter(mean: Duration) {
    tokio::time::sleep(mean.mul_f64(2.0 * rand::random::<f64>())).await;
}

/// A lock at one key. An answer is false if another client holds it.
pub struct Lock {
    library: Library,
    key: String,
    held: Option<Held>,
}

enum Held {
    RedisRs(String),
    Rslock(rslock::Lock),
    Rlock(RLockGuard),
}

impl Lock {
    pub async fn try_acquire(&mut self) -> Result<bool, Failure> {
        self.held = match &mut self.library {
            Library::RedisRs(connection, ttl) => {
                let token = format!("{:032x}", rand::random::<u128>());
                let options = SetOptions::default()
                    .conditional_set(ExistenceCheck::NX)
                    .with_expiration(SetExpiry::PX(ttl.as_millis() as u64));
                let set = redis::Cmd::set_options(&self.key, &token, options);
                let set: Option<String> = set.query_async(connection).await?;
                set.map(|_| Held::RedisRs(token))
            }
            Library::Rslock(manager, ttl) => {
                let mut once = manager.clone();
                once.set_retry(1, Duration::from_millis(200));
                unless_unavailable(once.lock(self.key.as_str(), *ttl).await)?.map(Held::Rslock)
            }
            Library::Rlock(manager, options) => {
                let guard = manager.try_acquire_mutex_with_options(&self.key, options.clone());
                guard.await?.map(Held::Rlock)
            }
        };
        Ok(self.held.is_some())
    }

    pub async fn acquire(&mut self) -> Result<(), Failure> {
        self.held = Some(match &self.library {
            // It cannot wait: its users write this loop.
            Library::RedisRs(..) => {
                while !self.try_acquire().await? {
                    sleep_with_jitter(Duration::from_millis(100)).await;
                }
                return Ok(());
            }
            Library::Rslock(manager, ttl) => {
                Held::Rslock(manager.acquire(self.key.as_str(), *ttl).await?.lock)
            }
            Library::Rlock(manager, options) => {
                let guard = manager.acquire_mutex_with_options(&self.key, options.clone());
                Held::Rlock(guard.await?)
            }
        });
        Ok(())
    }

    pub async fn extend(&mut self) -> Result<bool, Failure> {
        match (&mut self.library, &self.held) {
            (Library::RedisRs(connection, ttl), Some(Held::RedisRs(token))) => {
                let mut extend = COMPARE_AND_EXPIRE.key(&self.key);
                extend.arg(token).arg(ttl.as_millis() as u64);
                Ok(extend.invoke_async(connection).await?)
            }
            (Library::Rslock(manager, ttl), Some(Held::Rslock(lock))) => {
                let mut once = manager.clone();
                once.set_retry(1, Duration::from_millis(200));
                Ok(unless_unavailable(once.extend(lock, *ttl).await)?.is_some())
            }
            // The library renews by itself.
            (_, Some(Held::Rlock(guard))) => Ok(guard.lease_state() == LeaseState::Active),
            _ => Err("nothing is held".into()),
        }
    }

    pub async fn release(&mut self) -> Result<bool, Failure> {
        match (&mut self.library, self.held.take()) {
            (Library::RedisRs(connection, _), Some(Held::RedisRs(token))) => {
                let mut release = COMPARE_AND_DELETE.key(&self.key);
                Ok(release.arg(token).invoke_async(connection).await?)
            }
            // Neither library says whether it still had the lock.
            (_, Some(Held::Rslock(lock))) => {
                lock.release().await;
                Ok(true)
            }
            (_, Some(Held::Rlock(mut guard))) => {
                guard.release().await?;
                Ok(true)
            }
            _ => Err("nothing is held".into()),
        }
    }
}

fn unless_unavailable<T>(result: Result<T, rslock::LockError>) -> Result<Option<T>, Failure> {
    match result {
        Ok(lock) => Ok(Some(lock)),
        Err(rslock::LockError::Unavailable) => Ok(None),
        Err(e) => Err(e.into()),
    }
}

// `Script::new` hashes the text, which a careful user does once.
static COMPARE_AND_DELETE: LazyLock<Script> = LazyLock::new(|| {
    Script::new("return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('DEL', KEYS[1]) or 0")
});
static COMPARE_AND_EXPIRE: LazyLock<Script> = LazyLock::new(|| {
    Script::new(
        "return redis.call('GET', KEYS[1]) == ARGV[1] \
         and redis.call('PEXPIRE', KEYS[1], ARGV[2]) or 0",
    )
});
