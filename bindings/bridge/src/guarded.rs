//! Guarded reads, commits and fences, which the host sends over its user's connections.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use tenure::{
    Lease,
    error::{ErrorKind, GuardError},
    fence::Dialect,
    guarded,
};

use crate::{call::Call, engine::Engine, failure::Failure, process::locked};

/// The words of one Redis command.
pub type Words = Vec<Vec<u8>>;

/// A read or a commit that is ready to be sent.
#[derive(Debug)]
pub struct RedisCall {
    call: Arc<guarded::RedisCall>,
    engine: Arc<Engine>,
}

impl RedisCall {
    pub(crate) fn prepare(
        engine: &Arc<Engine>,
        call: impl Future<Output = Result<guarded::RedisCall, GuardError>> + Send + 'static,
    ) -> Call<Self> {
        let shared = Arc::clone(engine);
        Call::new(engine, async move { Ok(Self { call: Arc::new(call.await?), engine: shared }) })
    }

    /// The command to send.
    pub fn request(&self) -> Words {
        self.call.request()
    }

    /// How long to wait for an answer: for the first span, and from then on for the second.
    pub fn time_limits(&self) -> [Duration; 2] {
        self.call.time_limits()
    }

    /// Waits for both on the engine's clock. Ends early, with `false`, if the client is closed.
    pub fn wait_for_limit(&self) -> Call<bool> {
        let call = Arc::clone(&self.call);
        Call::new(&self.engine, async move { Ok(call.wait_for_limit().await) })
    }

    /// The error after both.
    pub fn timed_out(&self) -> Failure {
        self.call.timed_out().into()
    }

    /// Judges the reply to a commit, and waits for the replicas.
    pub fn committed(&self, reply: Vec<u8>) -> Call<()> {
        let call = Arc::clone(&self.call);
        Call::new(&self.engine, async move { Ok(call.committed(&reply).await?) })
    }

    /// The call fails with the meaning of this error, unless the request must be sent again.
    pub fn failed(&self, error: String) -> Call<()> {
        let call = Arc::clone(&self.call);
        Call::new(&self.engine, async move { Ok(call.failed(&error).await?) })
    }
}

/// The statements of one fence.
#[derive(Debug)]
pub struct SqlFence {
    steps: Mutex<guarded::SqlFence>,
    /// Declared after the leases in `steps`, so that it is dropped later.
    _engine: Arc<Engine>,
}

impl SqlFence {
    pub(crate) fn new(
        engine: &Arc<Engine>,
        leases: &[Lease],
        dialect: &str,
    ) -> Result<Self, Failure> {
        let dialect = match dialect {
            "postgresql" => Dialect::PostgreSql,
            "mysql" | "mariadb" => Dialect::MySql,
            "sqlite" => Dialect::Sqlite,
            other => {
                let why = format!("it must be postgresql, mysql, mariadb or sqlite, not {other:?}");
                return Err(Failure::invalid("dialect", why));
            }
        };
        let steps = Mutex::new(guarded::SqlFence::new(leases, dialect)?);
        Ok(Self { steps, _engine: Arc::clone(engine) })
    }

    /// The statement to run next; `None` once the transaction is fenced.
    pub fn statement(&self) -> Option<String> {
        locked(&self.steps).statement()
    }

    pub fn answered(&self, first_value: Option<i64>) -> Result<(), Failure> {
        Ok(locked(&self.steps).answered(first_value)?)
    }

    /// Whether the fence goes on after the driver's error. If not, the host raises that error,
    /// which its user's retry logic may know.
    pub fn failed(&self, message: &str) -> Result<bool, Failure> {
        let judged = locked(&self.steps).failed(message);
        match judged {
            Ok(()) => Ok(true),
            Err(error) if error.kind() == ErrorKind::Unavailable => Ok(false),
            Err(error) => Err(error.into()),
        }
    }
}
