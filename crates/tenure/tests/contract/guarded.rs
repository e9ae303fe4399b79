//! Guarded reads and commits: they work wherever the data can share the lock's primary, and are
//! refused everywhere else.

use redis::{Commands as _, Connection, IntoConnectionInfo as _};
use tenure::{Lease, error::GuardError};
use tenure_testkit::Restriction;

use super::{
    place::{Grant, Place, Store},
    stage,
};

pub(super) fn a_commit_is_stored_only_under_its_grant(at: &Place) {
    let stock = format!("{{{}}}:stock", at.key);
    let mut data = connect(at);
    let lock = at.client().lock(&at.key);
    for grant in Grant::ALL {
        let () = data.set(&stock, 10).unwrap();
        let guard = at.acquire(grant, &lock);
        let sold = sell(&guard.lease(), &mut data, &stock);
        if !has_one_primary(at) {
            assert_invalid(sold, "one Redis primary");
        } else if matches!(at.store, Store::Refusing(Restriction::ChecksScripts)) {
            assert_invalid(sold, "bad lua script");
        } else if matches!(at.store, Store::Sharded) && sold.is_err() {
            // This proxy ignores hash tags, so only some keys share their lock's server.
            assert_invalid(sold, "another database or server");
        } else {
            sold.unwrap();
            at.expire(&lock);
            let late = guard.lease().commit_blocking(&mut data, redis::pipe().set(&stock, 0));
            assert!(matches!(late, Err(GuardError::Refused(_))), "{late:?}");
            assert!(guard.ensure_held().is_err());
            assert_eq!(data.get(&stock), Ok(9));
            continue;
        }
        assert_eq!(data.get(&stock), Ok(10));
        guard.release().unwrap();
    }
}

pub(super) fn data_needs_the_hash_tag_wherever_keys_may_be_sharded(at: &Place) {
    let mut data = connect(at);
    let guard = at.client().lock(&at.key).acquire().unwrap();
    // A lock's key and this one differ in a single bit, so their slots differ.
    let mut stock = at.key.clone().into_bytes();
    stock[0] ^= 1;
    let stored = guard.lease().commit_blocking(&mut data, redis::pipe().set(&stock, 1));
    match at.store {
        _ if !has_one_primary(at) => assert_invalid(stored, "one Redis primary"),
        Store::Cluster | Store::Shards(_) => assert_invalid(stored, "is in another slot"),
        Store::Refusing(_) | Store::Twemproxy | Store::Sharded => {
            assert_invalid(stored, "may be a sharding proxy");
            assert_eq!(data.exists(&stock), Ok(false));
        }
        _ => {
            stored.unwrap();
            assert_eq!(data.get(&stock), Ok(1));
        }
    }
}

fn sell(lease: &Lease, data: &mut Connection, stock: &str) -> Result<(), GuardError> {
    let left: i64 = lease.read_blocking(data, redis::cmd("GET").arg(stock))?;
    lease.commit_blocking(data, redis::pipe().set(stock, left - 1))
}

fn has_one_primary(at: &Place) -> bool {
    at.server().is_some() || matches!(at.store, Store::Sharded | Store::Shards(_))
}

/// The user's own connection, through the same proxy as the lock's.
fn connect(at: &Place) -> Connection {
    let url = match at.store {
        Store::Refusing(_) | Store::Twemproxy | Store::Sharded => at.address(),
        Store::Shards(_) => stage::shard_of(&at.key).url(),
        _ => at.server().unwrap_or_else(stage::any_server).url(),
    };
    let info = url.into_connection_info().unwrap();
    // twemproxy would close the connection.
    let settings = info.redis_settings().clone().set_skip_set_lib_name();
    redis::Client::open(info.set_redis_settings(settings)).unwrap().get_connection().unwrap()
}

#[track_caller]
fn assert_invalid(result: Result<(), GuardError>, cause: &str) {
    let error = result.unwrap_err();
    assert!(matches!(error, GuardError::Invalid { .. }), "{error}");
    assert!(error.to_string().contains(cause), "{error}");
}
