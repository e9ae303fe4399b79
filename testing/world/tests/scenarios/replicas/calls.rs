//! Each kind of call that writes, beside a replica that lags, restarts or is cut off.

use std::{fmt::Display, pin::Pin};

use tenure::{
    RedisCall,
    data::cmd,
    job::{Once, Period},
};
use tenure_world::{Client, Server, Value, World};

use super::{
    GAVE_UP, LOG, MOMENT, PATIENCE, Pair, STALL, counting, timed, warnings, with_each_pair,
};
use crate::{LONG, lease::hold, ms, secs};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Call {
    Try,
    TimedWait,
    Reader,
    Permit,
    MultiLock,
    Steal,
    Resume,
    Extend,
    Ping,
    JobStart,
    JobEnd,
    Commit,
    UsersCommit,
}

/// A call that has not begun. It has succeeded if it returns `Ok`.
type Prepared = Pin<Box<dyn Future<Output = Result<(), String>>>>;

impl Call {
    const ALL: [Self; 13] = [
        Self::Try,
        Self::TimedWait,
        Self::Reader,
        Self::Permit,
        Self::MultiLock,
        Self::Steal,
        Self::Resume,
        Self::Extend,
        Self::Ping,
        Self::JobStart,
        Self::JobEnd,
        Self::Commit,
        Self::UsersCommit,
    ];

    /// Takes the lease that the call needs, if any.
    fn prepare(self, world: &World, client: &Client, primary: &Server) -> Prepared {
        world.note(&format!("the call is {self:?}"));
        let lock = client.lock("k").ttl(LONG);
        let today = Period::named("today");
        match self {
            Self::Try => boxed(async move { lock.try_acquire().await.map(Option::unwrap) }),
            Self::TimedWait => boxed(async move { lock.acquire_within(ms(500)).await }),
            Self::Reader => {
                let lock = client.rw_lock("k").read();
                boxed(async move { lock.try_acquire().await.map(Option::unwrap) })
            }
            Self::Permit => {
                let lock = client.semaphore("k", 3).permits(2);
                boxed(async move { lock.try_acquire().await.map(Option::unwrap) })
            }
            Self::MultiLock => {
                let set = client.lock_all(["k", "{k}2"]);
                boxed(async move { set.try_acquire().await.map(Option::unwrap) })
            }
            Self::Steal => {
                _ = hold(world, &lock).detach();
                boxed(async move { lock.steal().await })
            }
            Self::Resume => {
                let token = hold(world, &lock).detach();
                boxed(async move { lock.resume(token).await.map(Option::unwrap) })
            }
            Self::Extend => {
                let guard = hold(world, &lock);
                boxed(async move { guard.extend(2 * LONG).await })
            }
            Self::Ping => boxed(async move {
                let mut troubles = lock.try_nodes().await.unwrap().into_iter();
                troubles.find_map(|it| it.trouble).map_or(Ok(()), Err)
            }),
            Self::JobStart => boxed(async move {
                lock.once(&today)
                    .await
                    .map(|once| assert!(matches!(once, Once::Due(_)), "{once:?}"))
            }),
            Self::JobEnd => {
                let Ok(Once::Due(run)) = world.finish(lock.once(&today)) else { panic!("not due") };
                // A success would be tried for a TTL, which outlasts the wait for a silent replica.
                boxed(async move { run.fail(None).await })
            }
            Self::Commit => {
                let guard = hold(world, &lock);
                boxed(async move { guard.data().commit([cmd("APPEND", LOG).arg("a")]).await })
            }
            Self::UsersCommit => {
                let guard = hold(world, &lock);
                let primary = primary.clone();
                boxed(async move { commit_at(&primary, guard.lease()).await })
            }
        }
    }
}

fn boxed<T, E: Display>(call: impl Future<Output = Result<T, E>> + 'static) -> Prepared {
    Box::pin(async move { call.await.map(drop).map_err(|error| error.to_string()) })
}

/// Plays the user's own Redis client.
async fn commit_at(server: &Server, lease: tenure::Lease) -> Result<(), tenure::error::GuardError> {
    let command = ["APPEND", LOG, "a"].map(|word| word.as_bytes().to_vec());
    let call = RedisCall::commit(&[lease], vec![command.into()]).await?;
    loop {
        match server.cmd(&call.request()) {
            Value::Error(error) => call.failed(&error).await?,
            reply => return call.committed(reply.bytes().unwrap()).await,
        }
    }
}

/// Tells a story about each call in each setup. The client has seen the replica.
fn with_each_call(story: impl Fn(&World, &Pair, Call, Prepared)) {
    for call in Call::ALL {
        with_each_pair(|world, pair| {
            let alice = counting(world, "alice", &pair.url);
            story(world, pair, call, call.prepare(world, &alice, &pair.primary));
        });
    }
}

#[test]
fn each_call_waits_for_a_replica_that_lags() {
    with_each_call(|world, pair, call, prepared| {
        pair.replica.set_lag(ms(80));

        let (result, took) = timed(world, prepared);

        result.unwrap();
        assert!((ms(80)..ms(250)).contains(&took), "{call:?} took {took:?}");
        assert_eq!(pair.replica.get(LOG), pair.primary.get(LOG));
    });
}

#[test]
fn the_first_call_of_a_new_client_waits_for_a_replica_that_lags() {
    for call in [Call::Try, Call::Reader, Call::MultiLock, Call::Ping, Call::JobStart] {
        with_each_pair(|world, pair| {
            pair.replica.set_lag(ms(80));
            pair.primary.cmd(&["SET", LOG, "a write that is under way"]);
            let alice = world.client("alice", &pair.url);

            let (result, took) = timed(world, call.prepare(world, &alice, &pair.primary));

            result.unwrap();
            assert!((ms(80)..ms(250)).contains(&took), "{call:?} took {took:?}");
        });
    }
}

#[test]
fn each_call_goes_on_once_a_restarted_replica_is_back() {
    with_each_call(|world, pair, call, prepared| {
        pair.replica.kill();
        let task = world.start(prepared);
        world.throughout(ms(1_500), "the call waits", || !task.is_finished());

        pair.replica.start_empty();

        let (result, took) = timed(world, task);
        result.unwrap();
        assert!(took < 2 * MOMENT, "{call:?} took {took:?}");
        assert_eq!(warnings(world, GAVE_UP), [""; 0]);
    });
}

#[test]
fn each_call_outlasts_a_dead_replica() {
    with_each_call(|world, pair, call, prepared| {
        pair.replica.kill();

        let (result, took) = timed(world, prepared);

        result.unwrap();
        assert!((PATIENCE..STALL).contains(&took), "{call:?} took {took:?}");
        assert_eq!(warnings(world, GAVE_UP).len(), 1);
    });
}

#[test]
fn no_call_succeeds_at_a_primary_that_is_cut_off() {
    with_each_call(|world, pair, call, prepared| {
        pair.primary.isolate();

        let (result, took) = timed(world, prepared);

        assert!(result.is_err(), "{call:?}");
        // The end of a job writes two records, and repeats each.
        let limit = if call == Call::JobEnd { secs(12) } else { secs(7) };
        assert!(took < limit, "{call:?} took {took:?}");
        assert_eq!(warnings(world, GAVE_UP), [""; 0]);
    });
}
