//! Handles and their futures can move between threads.

use std::{error::Error, fmt::Debug};

use tenure::{
    Client, Election, Leader, LockSet, LockSetGuard, Observer, Owner, ReentrantGuard, RwLock,
    Semaphore, blocking,
};

use crate::LIMIT;

type Failure = Box<dyn Error + Send + Sync>;

const fn shared_anywhere<T: Send + Sync + Unpin + Debug + 'static>() {}

#[test]
fn handles_are_send_sync_and_static() {
    shared_anywhere::<(Semaphore, RwLock, LockSet, LockSetGuard)>();
    shared_anywhere::<(Election, Observer, Leader, Owner, ReentrantGuard)>();
    shared_anywhere::<(blocking::Semaphore, blocking::RwLock, blocking::LockSet)>();
    shared_anywhere::<(blocking::LockSetGuard, blocking::Election, blocking::Observer)>();
    shared_anywhere::<(blocking::Owner, blocking::ReentrantGuard)>();
}

/// Only a future that is `Send` can be spawned, and smol's threads have no tokio runtime.
#[test]
fn every_call_runs_in_a_spawned_task_without_tokio() {
    smol::block_on(smol::spawn(every_call())).unwrap();
}

async fn every_call() -> Result<(), Failure> {
    let client = Client::connect("memory://")?;
    assert_eq!(client.semaphore("gpu", 4).available().await?, 4);

    let prices = client.rw_lock("prices");
    prices.downgrade(prices.write().acquire().await?).await?.release().await?;

    let set = client.lock_all(["a", "b"]);
    set.acquire().await?.release().await?;
    set.acquire_within(LIMIT).await?.release().await?;
    assert_eq!(set.run(async |leases| leases.len()).await?, 2);
    set.run_typed(async |_| Ok::<_, Failure>(())).await?;
    let guard = set.try_acquire().await?.unwrap();
    assert!(smol::future::poll_once(guard.lost()).await.is_none());

    let election = client.election("scheduler");
    election.campaign("me").await?.release().await?;
    let mut observer = election.observe();
    assert_eq!(observer.next().await?, None);
    let leader = election.lead("me", async |_| election.leader().await).await??;
    assert_eq!(leader.unwrap().value, "me");

    let owner = Owner::new();
    let outer = owner.acquire(&prices.read()).await?;
    owner.try_acquire(&prices.read()).await?.unwrap().release().await?;
    Ok(outer.release().await?)
}
