//! A client that works in every process that has a copy of it.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use tenure::{LockOptions, options::ClientBuilder};

use crate::{
    call::Call,
    engine::Engine,
    failure::Failure,
    host::Host,
    log::Log,
    process::locked,
    records,
    service::{Provider, Service},
    value::Value,
};

#[derive(Debug)]
pub struct Settings {
    pub host: Arc<Host>,
    pub builder: ClientBuilder,
    pub prefix: Vec<u8>,
    pub provider: Option<Provider>,
    /// Where the client's events arrive: the global log, or the subscriber of `builder`.
    pub log: Arc<Log>,
}

/// The client behind a binding's client object. It starts an engine at its first call in each
/// process, so it survives a fork.
#[derive(Debug)]
pub struct Client {
    settings: Settings,
    /// The engine, and whether the client is closed. A forked child never inherits this mutex
    /// locked: only the host language's threads lock it, and none of them forks while it is locked.
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    engine: Option<Arc<Engine>>,
    is_closed: bool,
}

impl Client {
    /// Checks a prefix, or one of the parts from which the host puts it together.
    pub fn check_prefix(prefix: &[u8]) -> Result<(), Failure> {
        tenure::Client::check_prefix(prefix).map_err(|error| Failure::invalid("prefix", error))
    }

    /// Checks the addresses and the prefix. Starts no thread, and sends nothing.
    pub fn new(mut settings: Settings) -> Result<Arc<Self>, Failure> {
        Self::check_prefix(&settings.prefix)?;
        if settings.provider.is_some() {
            // Set a placeholder source of credentials, so that `check` can verify that some server
            // needs credentials. Each engine replaces it with the real source.
            settings.builder = settings.builder.credentials(async |_| Err("no engine runs".into()));
        }
        settings.builder.check()?;
        Ok(Arc::new(Self { settings, state: Mutex::default() }))
    }

    /// Returns the addresses, with their passwords, in a form that another process can use.
    pub fn addresses(&self) -> String {
        self.settings.builder.absolute_addresses()
    }

    /// Returns the engine of this process, and starts one if there is none.
    pub(crate) fn engine(&self) -> Result<Arc<Engine>, Failure> {
        let mut state = locked(&self.state);
        if state.is_closed {
            return Err(Failure::closed("the client is closed; create a new one"));
        }
        if let Some(engine) = &state.engine
            && !engine.is_inherited()
        {
            return Ok(Arc::clone(engine));
        }
        let Settings { host, builder, prefix, provider, log } = &self.settings;
        let engine = Engine::start(builder, prefix, log.service(), provider.as_ref())?;
        host.add(&engine);
        Ok(Arc::clone(state.engine.insert(engine)))
    }

    /// Starts the engine now, and returns the services (logging, credentials) whose work the host
    /// must do.
    pub fn start(&self) -> Result<Vec<Arc<Service>>, Failure> {
        Ok(self.engine()?.services())
    }

    /// Reports on each server, and fails unless a majority would grant locks.
    pub fn ping(&self, options: LockOptions) -> Result<Call<Value>, Failure> {
        let engine = self.engine()?;
        let client = engine.client().with_options(options);
        Ok(Call::new(&engine, async move {
            let reports = client.nodes().await?;
            if let Some(failure) = Failure::of_servers(&reports) {
                return Err(failure);
            }
            Ok(Value::List(reports.iter().map(records::server).collect()))
        }))
    }

    /// Lets new servers of a quorum grant locks at once.
    pub fn open_new(&self, max_ttl: Duration) -> Result<Call<Value>, Failure> {
        let engine = self.engine()?;
        let client = engine.client().clone();
        Ok(Call::new(&engine, async move {
            let reports = client.open_new(max_ttl).await?;
            Ok(Value::List(reports.iter().map(records::server).collect()))
        }))
    }

    /// Refuses further calls, and returns a call that ends all waits and releases all leases. One
    /// with running work is only lost, and released by that work. Returns `None` if no engine runs
    /// in this process.
    ///
    /// `shares_thread` says that other work runs on the caller's thread while the caller waits.
    pub fn close(&self, shares_thread: bool) -> Option<Call<Value>> {
        let mut state = locked(&self.state);
        state.is_closed = true;
        let engine = state.engine.take().filter(|engine| !engine.is_inherited())?;
        Some(Call::new(&Arc::clone(&engine), async move {
            let closed = if shares_thread {
                engine.client().shutdown_on_shared_thread().await
            } else {
                engine.client().shutdown().await
            };
            engine.end_services();
            Ok(closed?.into())
        }))
    }
}
