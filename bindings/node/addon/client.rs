//! The addon's client, which also passes log events and requests for credentials to JavaScript.

use std::sync::{Arc, Weak};

use napi::{Env, bindgen_prelude::Unknown};
use napi_derive::napi;
use tenure::options::Credentials;
use tenure_bridge::{self as bridge, Bell, Failure, Log, Mode, Provider, Service, Value};

use crate::{
    call::Call,
    convert::{Bytes, Options, bytes, limit, lock_options, words},
    host::Host,
    lock::{Lock, LockSet},
    outcome::{Outcome, outcome},
    results::to_javascript,
    servers::{self, ServerSettings},
};

#[napi(object, object_to_js = false)]
pub struct ClientSettings {
    pub prefix: Bytes,
    pub event_level: u8,
    pub has_credentials: bool,
    pub number: u32,
}

#[napi]
pub struct Client {
    client: Arc<bridge::Client>,
    log: Arc<Log>,
    credentials: Weak<Service>,
}

#[napi]
pub fn connect(host: &Host, servers: ServerSettings, settings: ClientSettings) -> Outcome<Client> {
    outcome(start(host, servers, settings))
}

#[napi]
pub fn check_prefix(prefix: Bytes) -> Outcome<()> {
    outcome(bridge::Client::check_prefix(&bytes(prefix)))
}

fn start(host: &Host, servers: ServerSettings, given: ClientSettings) -> Result<Client, Failure> {
    let log = Log::new(given.event_level);
    let builder = servers::builder(servers)?.subscriber(log.subscriber());
    let client = bridge::Client::new(bridge::Settings {
        host: Arc::clone(&host.clients),
        builder,
        prefix: bytes(given.prefix),
        // The provider is only a placeholder: the user's function stays in JavaScript.
        provider: given.has_credentials.then(|| -> Provider { Arc::new(()) }),
        log: Arc::clone(&log),
    })?;
    let waker = host.waker(given.number);
    let bell = Bell::new(move || waker.wake_by_ref());
    let mut credentials = Weak::new();
    for service in client.start()? {
        service.assign(Some(Arc::clone(&bell)));
        if service.provider.is_some() {
            credentials = Arc::downgrade(&service);
        }
    }
    Ok(Client { client, log, credentials })
}

#[napi]
impl Client {
    #[napi]
    pub fn lock(&self, key: Bytes, options: Options) -> Outcome<Lock> {
        let client = Arc::clone(&self.client);
        let lock =
            |options| bridge::Lock { client, key: bytes(key), options, mode: Mode::Exclusive };
        outcome(lock_options(options).map(lock).map(Lock::from))
    }

    #[napi]
    pub fn lock_all(&self, keys: Vec<Bytes>, options: Options) -> Outcome<LockSet> {
        let client = Arc::clone(&self.client);
        let set = |options| bridge::LockSet { client, keys: words(keys), options };
        outcome(lock_options(options).map(set).map(LockSet::from))
    }

    #[napi]
    pub fn ping(&self, options: Options) -> Call {
        lock_options(options).and_then(|options| self.client.ping(options)).into()
    }

    #[napi]
    pub fn close(&self) -> Call {
        Ok(self.client.close(true)).into()
    }

    #[napi]
    pub fn take_events<'env>(&self, env: &'env Env) -> napi::Result<Unknown<'env>> {
        let event = |(level, text, fields): bridge::Entry| {
            let level = u32::from(level).into();
            Value::Record(vec![("level", level), ("text", text.into()), ("fields", fields)])
        };
        to_javascript(env, Value::List(self.log.take().into_iter().map(event).collect()))
    }

    #[napi]
    pub fn needs_credentials(&self) -> bool {
        self.credentials.upgrade().is_some_and(|service| service.is_asked())
    }

    #[napi]
    pub fn give_credentials(&self, username: String, password: String, lifetime: Option<f64>) {
        let credentials = Credentials::new(username, password);
        self.answer(&match limit("lifetime", lifetime) {
            Ok(Some(lifetime)) => Ok(credentials.expires_in(lifetime)),
            Ok(None) => Ok(credentials),
            Err(failure) => Err(failure.message),
        });
    }

    #[napi]
    pub fn refuse_credentials(&self, why: String) {
        self.answer(&Err(why));
    }
}

impl Client {
    fn answer(&self, answer: &Result<Credentials, String>) {
        if let Some(service) = self.credentials.upgrade() {
            service.answer(answer);
        }
    }
}
