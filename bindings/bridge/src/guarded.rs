//! Guarded reads, commits and fences, which the host sends over its user's connections.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use tenure::{
    Lease,
    error::{ErrorKind, GuardError},
    fence::Dialect,
};

use crate::{call::Call, engine::Engine, failure::Failure, process::locked};

/// One Redis command: its name, followed by its arguments.
pub type Words = Vec<Vec<u8>>;

/// A read or a commit that is ready to be sent.
#[derive(Debug)]
pub struct RedisCall {
    call: Arc<tenure::RedisCall>,
    engine: Arc<Engine>,
}

impl RedisCall {
    pub(crate) fn prepare(
        engine: &Arc<Engine>,
        call: impl Future<Output = Result<tenure::RedisCall, GuardError>> + Send + 'static,
    ) -> Call<Self> {
        let shared = Arc::clone(engine);
        Call::new(engine, async move { Ok(Self { call: Arc::new(call.await?), engine: shared }) })
    }

    /// The command to send.
    pub fn request(&self) -> Words {
        self.call.request()
    }

    /// Returns two timeouts for the answer, to be waited out one after the other. The host starts
    /// the second only when it notices that the first has ended. So a host that was blocked still
    /// has time to read the answer.
    pub fn time_limits(&self) -> [Duration; 2] {
        self.call.time_limits()
    }

    /// Waits out both of the `time_limits` on the engine's clock. Ends early, with `false`, if the
    /// client is closed.
    pub fn wait_for_limit(&self) -> Call<bool> {
        let call = Arc::clone(&self.call);
        Call::new(&self.engine, async move { Ok(call.wait_for_limit().await) })
    }

    /// Returns the error to report if no answer has come within the `time_limits`.
    pub fn timed_out(&self) -> Failure {
        self.call.timed_out().into()
    }

    /// Checks the server's reply to a commit, and waits for the replicas.
    pub fn committed(&self, reply: Vec<u8>) -> Call<()> {
        let call = Arc::clone(&self.call);
        Call::new(&self.engine, async move { Ok(call.committed(&reply).await?) })
    }

    /// Interprets an error from the user's Redis client. The returned call succeeds if the request
    /// must be sent again, and otherwise fails with the error to report.
    pub fn failed(&self, error: String) -> Call<()> {
        let call = Arc::clone(&self.call);
        Call::new(&self.engine, async move { Ok(call.failed(&error).await?) })
    }
}

/// The sequence of SQL statements that fences one transaction.
#[derive(Debug)]
pub struct SqlFence {
    steps: Mutex<tenure::SqlFence>,
    /// Keeps the engine alive. Declared after the leases in `steps`, so that it is dropped later.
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
        let steps = Mutex::new(tenure::SqlFence::new(leases, dialect)?);
        Ok(Self { steps, _engine: Arc::clone(engine) })
    }

    /// The statement to run next; `None` once the transaction is fenced.
    pub fn statement(&self) -> Option<String> {
        locked(&self.steps).statement()
    }

    pub fn answered(&self, first_value: Option<i64>) -> Result<(), Failure> {
        Ok(locked(&self.steps).answered(first_value)?)
    }

    /// Returns whether the fence continues after this error of the SQL driver. If not, the host
    /// raises the driver's error, which the user's retry logic may recognize.
    pub fn failed(&self, message: &str) -> Result<bool, Failure> {
        let judged = locked(&self.steps).failed(message);
        match judged {
            Ok(()) => Ok(true),
            Err(error) if error.kind() == ErrorKind::Unavailable => Ok(false),
            Err(error) => Err(error.into()),
        }
    }
}
