//! A client that works in every process that has a copy of it.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use tenure::options::ClientBuilder;

use super::{call::Call, engine::Engine, failure::Failure, process::locked, records, value::Value};

/// The settings of a client. It starts an engine at its first call in each process.
#[derive(Debug)]
pub(crate) struct Client {
    builder: ClientBuilder,
    prefix: Vec<u8>,
    /// Only the host's threads lock it, and none of them forks meanwhile.
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    engine: Option<Arc<Engine>>,
    is_closed: bool,
}

impl Client {
    /// Checks the addresses. Starts no thread, and sends nothing.
    pub(crate) fn new(builder: ClientBuilder, prefix: Vec<u8>) -> Result<Arc<Self>, Failure> {
        builder.check()?;
        Ok(Arc::new(Self { builder, prefix, state: Mutex::default() }))
    }

    /// The engine of this process.
    pub(super) fn engine(&self) -> Result<Arc<Engine>, Failure> {
        let mut state = locked(&self.state);
        if state.is_closed {
            return Err(Failure::closed("the client is closed; create a new one"));
        }
        if let Some(engine) = &state.engine
            && !engine.is_inherited()
        {
            return Ok(Arc::clone(engine));
        }
        let engine = Engine::start(&self.builder, &self.prefix)?;
        Ok(Arc::clone(state.engine.insert(engine)))
    }

    /// Lets new servers of a quorum grant locks at once.
    pub(crate) fn open_new(&self, max_ttl: Duration) -> Result<Call<Value>, Failure> {
        let engine = self.engine()?;
        let client = engine.client().clone();
        Ok(Call::new(&engine, async move {
            let reports = client.open_new(max_ttl).await?;
            Ok(Value::List(reports.iter().map(records::server).collect()))
        }))
    }

    /// Refuses further calls. The result ends all waits and releases all leases; `None` if no
    /// engine runs in this process.
    pub(crate) fn close(&self) -> Option<Call<Value>> {
        let mut state = locked(&self.state);
        state.is_closed = true;
        let engine = state.engine.take().filter(|engine| !engine.is_inherited())?;
        let client = engine.client().clone();
        Some(Call::new(&engine, async move { Ok(client.shutdown().await?.into()) }))
    }
}
