//! The result of work whose lock cannot be released, in both ways of calling.

use std::error::Error;

use tenure::{
    LockOptions,
    blocking::Client,
    error::{ReleaseError, RunError, WorkError},
};
use tenure_testkit::{Proxy, Server, ServerKind, eventually};

use crate::{LIMIT, LONG, servers::exists};

/// Reproduces: the release at the end fails, and its error replaces the result of the work.
#[test]
fn a_failed_release_does_not_hide_the_output_of_the_work() {
    let server = Server::start(ServerKind::Redis70);
    let proxy = Proxy::to(&server);
    let blocking = Client::connect(&proxy.url()).unwrap();
    let lock = blocking.lock("k").with_options(LockOptions::new().ttl(LONG));
    let work = || {
        proxy.refuse();
        proxy.cut();
        Err::<u8, _>("the work's own error")
    };
    let ended = lock.run(|_| work());
    let Err(RunError::Release { error: ReleaseError::Unconfirmed(_), output }) = ended else {
        panic!("{ended:?}");
    };
    assert_eq!(output, Err("the work's own error"));
    proxy.heal();
    eventually(LIMIT, "it is released after all", || !exists(&server, "k"));

    let client = tenure::Client::connect(&proxy.url()).unwrap();
    let lock = client.lock("k").with_options(LockOptions::new().ttl(LONG));
    let ended = smol::block_on(lock.run(async |_| work()));
    let Err(RunError::Release { error: ReleaseError::Unconfirmed(_), output }) = ended else {
        panic!("{ended:?}");
    };
    assert_eq!(output, Err("the work's own error"));
    proxy.heal();
    eventually(LIMIT, "it is released after all", || !exists(&server, "k"));
}

/// The same for work that can fail: the error says that the work is done, and the work's own error
/// takes precedence.
#[test]
fn an_unconfirmed_release_does_not_hide_how_fallible_work_ended() {
    type Sold = Result<String, WorkError>;
    let server = Server::start(ServerKind::Redis70);
    let proxy = Proxy::to(&server);
    let client = tenure::Client::connect(&proxy.url()).unwrap();
    let options = LockOptions::new().ttl(LONG);
    let lock = client.lock("k").with_options(options.clone());
    let blocking = Client::from(client).lock("k").with_options(options);
    let is_released = || {
        proxy.heal();
        eventually(LIMIT, "it is released after all", || !exists(&server, "k"));
    };
    let break_off = |_| {
        proxy.refuse();
        proxy.cut();
        Ok("sold".to_owned())
    };
    for run in [&|| smol::block_on(lock.run_typed(async |lease| break_off(lease))), &|| {
        blocking.run_typed(break_off)
    }] as [&dyn Fn() -> Sold; 2]
    {
        let ended = run();
        let shown = format!("{ended:?}");
        assert!(shown.contains("the work is done") && !shown.contains("sold"), "{shown}");
        let Err(WorkError::Lock(RunError::Release { error, .. })) = ended else {
            panic!("{ended:?}");
        };
        assert!(matches!(error, ReleaseError::Unconfirmed(_)), "{error:?}");
        is_released();
    }
    let fail = |lease| -> Result<String, Box<dyn Error>> {
        _ = break_off(lease);
        Err("the work's own error".into())
    };
    for run in [&|| smol::block_on(lock.run_typed(async |lease| fail(lease))), &|| {
        blocking.run_typed(fail)
    }] as [&dyn Fn() -> Result<String, Box<dyn Error>>; 2]
    {
        assert_eq!(run().unwrap_err().to_string(), "the work's own error");
        is_released();
    }
}
