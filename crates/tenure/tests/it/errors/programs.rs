//! Programs with the three usual error types. None of them annotates the type of its work.

use std::{error::Error, num::ParseIntError};

use anyhow::Context as _;
use tenure::{
    Client, blocking,
    error::{AcquireError, RunError, WorkError},
};
use tenure_testkit::Proxy;

use crate::{ms, servers};

type AnyError = Box<dyn Error + Send + Sync>;

#[derive(Debug, thiserror::Error)]
enum ShopError {
    #[error("the stock is not a number")]
    Stock(#[from] ParseIntError),
    #[error(transparent)]
    Lock(#[from] WorkError),
}

/// One program for each error type. It calls each method with `?` inside the work and after the
/// call, and with several output types.
macro_rules! programs {
    ($($name:ident: $error:ty;)+) => {$(
        mod $name {
            use super::*;

            fn parse(stock: &str) -> Result<u32, $error> {
                Ok(stock.parse()?)
            }

            async fn read(stock: &str) -> Result<u32, $error> {
                tokio::task::yield_now().await;
                parse(stock)
            }

            async fn in_a_task(client: Client) -> Result<String, $error> {
                let lock = client.lock("stock");
                let set = client.lock_all(["a", "b"]);
                let election = client.election("shop");
                let one = lock.run_fallible(async |_| Ok(read("0").await? + 1)).await?;
                let two = set.run_fallible(async |_| Ok(read("2").await?.to_string())).await?;
                let three = election.lead_fallible("me", async |_| Ok([read("3").await?])).await?;
                let four = lock.run_typed(async |_| read("4").await).await?;
                let five = set.run_typed(async |_| read("5").await.map(u64::from)).await?;
                let six = election.lead_typed("me", async |_| read("6").await).await?;
                lock.run_typed(async |_| {
                    let seven = read("7").await?;
                    Ok(format!("{one} {two} {three:?} {four} {five} {six} {seven}"))
                })
                .await
            }

            fn in_a_thread(client: &blocking::Client) -> Result<String, $error> {
                let lock = client.lock("stock");
                let set = client.lock_all(["a", "b"]);
                let election = client.election("shop");
                let one = lock.run_fallible(|_| Ok(parse("0")? + 1))?;
                let two = set.run_fallible(|_| Ok(parse("2")?.to_string()))?;
                let three = election.lead_fallible("me", |_| Ok([parse("3")?]))?;
                let four = lock.run_typed(|_| parse("4"))?;
                let five = set.run_typed(|_| parse("5").map(u64::from))?;
                let six = election.lead_typed("me", |_| parse("6"))?;
                lock.run_typed(|_| {
                    let seven = parse("7")?;
                    Ok(format!("{one} {two} {three:?} {four} {five} {six} {seven}"))
                })
            }

            #[tokio::test]
            async fn work_needs_no_annotation() {
                let client = Client::connect_to(servers::any().url()).unwrap();
                let client = client.with_prefix(tenure_testkit::unique_key("programs"));
                let spawned = tokio::spawn(in_a_task(client.clone()));
                assert_eq!(spawned.await.unwrap().unwrap(), "1 2 [3] 4 5 6 7");
                assert_eq!(in_a_thread(&client.clone().into()).unwrap(), "1 2 [3] 4 5 6 7");

                let lock = client.lock("stock");
                let spawned = tokio::spawn(async move {
                    lock.run_typed(async |_| read("8").await).await.unwrap();
                    lock.run_fallible(async |_| Ok(read("8").await? + 1)).await
                });
                assert_eq!(spawned.await.unwrap().unwrap(), 9);
            }
        }
    )+};
}

programs! {
    with_anyhow: anyhow::Error;
    with_thiserror: ShopError;
    with_a_box: AnyError;
}

#[tokio::test]
async fn sets_and_leaders_return_the_error_of_the_work_and_release() {
    let client = Client::connect("memory://").unwrap();
    let set = client.lock_all(["k"]);
    let election = client.election("k");
    let read = async || "many".parse::<u32>().map_err(ShopError::Stock);
    for failed in [set.run_typed(|_| read()).await, election.lead_typed("me", |_| read()).await] {
        assert!(matches!(failed, Err(ShopError::Stock(_))), "{failed:?}");
    }
    for failed in [
        set.run_fallible(async |_| Ok(read().await?)).await,
        election.lead_fallible("me", async |_| Ok(read().await?)).await,
    ] {
        assert!(matches!(failed, Err(WorkError::Failed(error)) if error.is::<ShopError>()));
    }

    let _guard = client.lock("k").try_acquire().await.unwrap().expect("it is free");
    let impatient = client.with_options(client.options().clone().max_wait(ms(0)));
    for refused in [
        impatient.lock_all(["k"]).run_typed(|_| read()).await,
        impatient.election("k").lead_typed("me", |_| read()).await,
    ] {
        let Err(ShopError::Lock(WorkError::Lock(RunError::Acquire(error)))) = refused else {
            panic!("{refused:?}")
        };
        assert!(matches!(error, AcquireError::TimedOut { .. }), "{error}");
    }
}

/// Rust prints the error that `main` returns with `Debug`.
#[test]
fn main_prints_the_message_if_its_only_server_is_down() {
    let proxy = Proxy::to(servers::any());
    proxy.refuse();
    let lock = blocking::Client::connect_to(proxy.url()).unwrap().lock("order:7");
    let errors: [AnyError; 4] = [
        lock.run_fallible(|_| Ok(())).unwrap_err().into(),
        lock.run(|_| ()).unwrap_err().into(),
        lock.acquire().unwrap_err().into(),
        lock.inspect().unwrap_err().into(),
    ];
    for error in errors {
        let printed = format!("{error:?}");
        assert_eq!(printed, error.to_string());
        assert!(printed.contains("\"order:7\"") && printed.contains("the server "), "{printed}");
        assert!(!printed.to_lowercase().contains("quorum"), "{printed}");
    }
}

#[test]
fn main_prints_the_message_of_bad_input() {
    let errors: [AnyError; 3] = [
        Client::connect("ftp://host").unwrap_err().into(),
        "billing".parse::<tenure::Token>().unwrap_err().into(),
        tenure::LockKey::new("").unwrap_err().into(),
    ];
    for error in errors {
        assert_eq!(format!("{error:?}"), error.to_string());
    }
}

#[test]
fn main_prints_the_causes_of_failed_work() {
    let lock = blocking::Client::connect("memory://").unwrap().lock("k");
    let error = lock.run_fallible(|_| Ok("".parse::<u32>().context("reading")?)).unwrap_err();
    let expected = "reading: cannot parse integer from empty string";
    assert_eq!(format!("{error:?}"), expected);
    assert_eq!(format!("{:#}", anyhow::Error::from(error)), expected);
}
