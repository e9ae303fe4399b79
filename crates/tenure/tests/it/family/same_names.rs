//! What a lock and its guard offer, the other handles and guards offer under the same names. Each
//! macro is one program, which must compile for every type, async and blocking.

use std::time::Duration;

use tenure::{
    Client, LockOptions, LockSet, Owner,
    blocking::{self, ThreadOwner},
    error::WorkError,
    job::{Once, Period},
    options::{OtherLibraries, Renewal, Wait},
};

const MINUTE: Duration = Duration::from_secs(60);
const HOUR: Duration = Duration::from_secs(3600);

macro_rules! with_every_setting {
    ($handle:expr) => {
        $handle
            .ttl(MINUTE)
            .wait(Wait::Forever)
            .max_wait(MINUTE)
            .renewal(Renewal::Manual)
            .max_hold(HOUR)
            .min_hold(MINUTE)
            .min_validity(MINUTE / 2)
            .node_limit(MINUTE / 4)
            .max_ttl(HOUR)
            .repair(false)
            .fence_retention(HOUR)
            .other_libraries(OtherLibraries::default())
            .label("billing")
            .overwrite_data(true)
            .class("orders")
    };
}

macro_rules! check_setters {
    ($($handle:expr),+) => {
        let expected = format!("{:?}", with_every_setting!(LockOptions::new()));
        $(assert_eq!(format!("{:?}", with_every_setting!($handle).options()), expected);)+
    };
}

macro_rules! check_handles {
    ($client:expr) => {{
        let client = $client;
        check_setters!(
            client.lock("k"),
            client.semaphore("k", 2),
            client.rw_lock("k"),
            client.election("k"),
            client.lock_all(["k", "l"])
        );
        let key = client.lock("k").key().cloned();
        assert_eq!(client.semaphore("k", 2).key().cloned(), key);
        assert_eq!(client.rw_lock("k").key().cloned(), key);
        assert_eq!(client.election("k").key().cloned(), key);
    }};
}

/// What the guards of one lease and of a set have in common.
macro_rules! check_any_guard {
    ($guard:ident $(, $wait:tt)?) => {
        $guard.ensure_held().unwrap();
        assert!($guard.renewal_failure().is_none());
        $guard.extend(HOUR)$(.$wait)?.unwrap();
        assert!($guard.valid_for() > Some(HOUR / 2));
        $guard.revalidate()$(.$wait)?.unwrap();
        let _never_called = async || $guard.lost()$(.$wait)?;
    };
}

macro_rules! check_guard {
    ($guard:ident $(, $wait:tt)?) => {
        check_any_guard!($guard $(, $wait)?);
        let lease = $guard.lease();
        assert_eq!($guard.key(), lease.key());
        assert_eq!($guard.token(), lease.token());
        assert_eq!($guard.fencing_token(), lease.fencing_token());
        assert_eq!($guard.slot(), lease.slot());
        assert_eq!($guard.slots(), lease.slots());
    };
}

macro_rules! check_set_guard {
    ($guard:ident $(, $wait:tt)?) => {
        check_any_guard!($guard $(, $wait)?);
        assert_eq!($guard.lease("a").unwrap().token(), $guard.leases()[1].token());
        $guard.release()$(.$wait)?.unwrap();
    };
}

macro_rules! check_guards {
    ($client:ident, $owner:ident $(, $wait:tt)?) => {
        let lock = $client.lock("k");
        let guard = lock.acquire()$(.$wait)?.unwrap();
        check_guard!(guard $(, $wait)?);
        guard.release()$(.$wait)?.unwrap();

        let guard = $owner.acquire_within(&lock, MINUTE)$(.$wait)?.unwrap();
        check_guard!(guard $(, $wait)?);
        guard.release()$(.$wait)?.unwrap();

        let once = lock.once(&Period::named("v7"))$(.$wait)?.unwrap();
        let Once::Due(run) = once else { panic!("{once:?}") };
        check_guard!(run $(, $wait)?);
        run.succeed()$(.$wait)?.unwrap();

        let set = $client.lock_all(["b", "a"]);
        let guard = set.acquire()$(.$wait)?.unwrap();
        check_set_guard!(guard $(, $wait)?);
        let guard = $owner.acquire_all(&set)$(.$wait)?.unwrap();
        check_set_guard!(guard $(, $wait)?);
        let guard = $owner.try_acquire_all(&set)$(.$wait)?.unwrap().unwrap();
        assert_eq!(guard.into_guards().len(), 2);
    };
}

macro_rules! check_work {
    ($handle:expr, ($($first:expr)?) $(, $async:tt, $wait:tt)?) => {
        assert_eq!($handle.run($($first,)? $($async)? |_| 1)$(.$wait)?.unwrap(), 1);
        let ran = $handle.run_fallible($($first,)? $($async)? |_| Ok("x".parse::<u8>()?))$(.$wait)?;
        assert!(matches!(ran, Err(WorkError::Failed(_))), "{ran:?}");
        let ran = $handle.run_typed($($first,)? $($async)? |_| anyhow::Ok(3))$(.$wait)?;
        assert_eq!(ran.unwrap(), 3);
    };
}

#[test]
fn every_handle_has_the_setters_of_a_lock() {
    check_handles!(Client::connect("memory://").unwrap());
    check_handles!(blocking::Client::connect("memory://").unwrap());
}

#[test]
fn a_setter_of_a_set_keeps_the_other_settings_of_each_lock() {
    let client = Client::connect("memory://").unwrap();
    let set = LockSet::of([client.lock("a").ttl(MINUTE), client.lock("b").ttl(HOUR)]);

    let guard = smol::block_on(set.max_wait(MINUTE).acquire()).unwrap();

    assert!(guard.lease("a").unwrap().valid_for() <= Some(MINUTE));
    assert!(guard.lease("b").unwrap().valid_for() > Some(HOUR / 2));
}

/// The task is spawned, so each future is also `Send`.
#[test]
fn async_handles_and_guards_have_the_names_of_a_lock() {
    smol::block_on(smol::spawn(async {
        let client = Client::connect("memory://").unwrap();
        let owner = Owner::new();
        check_guards!(client, owner, await);
        check_work!(client.lock("k"), (), async, await);
        check_work!(client.lock_all(["k", "l"]), (), async, await);
        check_work!(client.election("k"), ("me"), async, await);
        check_work!(owner, (&client.lock("k")), async, await);
    }));
}

#[test]
fn blocking_handles_and_guards_have_the_names_of_a_lock() {
    let client = blocking::Client::connect("memory://").unwrap();
    let owner = blocking::Owner::new();
    check_guards!(client, owner);
    check_work!(client.lock("k"), ());
    check_work!(client.lock_all(["k", "l"]), ());
    check_work!(client.election("k"), ("me"));
    check_work!(owner, (&client.lock("k")));
}

#[test]
fn a_thread_owner_enters_again_and_excludes_other_threads() {
    let client = blocking::Client::connect("memory://").unwrap();
    let lock = client.lock("a");
    let outer = ThreadOwner::acquire(&lock).unwrap();
    check_guard!(outer);
    let inner = ThreadOwner::run(&lock, |lease| lease.fencing_token()).unwrap();
    assert_eq!(inner, outer.fencing_token());
    let set = ThreadOwner::acquire_all(&client.lock_all(["b", "a"])).unwrap();
    check_set_guard!(set);

    let other = std::thread::spawn(move || ThreadOwner::try_acquire(&lock).unwrap().is_some());

    assert!(!other.join().unwrap());
    outer.release().unwrap();
}

#[test]
fn a_spawned_leader_takes_a_closure_that_owns_and_changes_its_state() {
    let election = Client::connect("memory://").unwrap().election("k");
    let mut terms = Vec::new();
    let leader = smol::spawn(async move {
        let work = async move |lease: tenure::Lease| {
            terms.push(lease.fencing_token());
            smol::future::yield_now().await;
            Ok(terms.len())
        };
        election.run_fallible("me", work).await
    });

    assert_eq!(smol::block_on(leader).unwrap(), 1);
}

#[test]
fn an_observer_is_a_stream_and_an_iterator_that_end_with_their_client() {
    let client = Client::connect("memory://").unwrap();
    let mut stream = smol::stream::block_on(client.election("k").observe());
    let mut iterator = blocking::Client::from(client.clone()).election("k").observe();
    let mut observers: [&mut dyn Iterator<Item = _>; 2] = [&mut stream, &mut iterator];
    let term = smol::block_on(client.election("k").campaign("me")).unwrap();
    for observer in &mut observers {
        let leader = observer.next().unwrap().unwrap().unwrap();
        assert_eq!(leader.fencing_token, term.fencing_token());
    }

    smol::block_on(client.close()).unwrap();

    for observer in observers {
        assert!(observer.next().unwrap().is_err());
        assert!(observer.next().is_none());
    }
}
