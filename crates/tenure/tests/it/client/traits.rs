//! The traits of the public types: which threads may use them, and how.

use std::{error::Error, fmt::Debug};

use tenure::{
    Client, FencingToken, Holder, HolderLabel, Inspection, KeyError, Lease, Lock, LockGuard,
    LockKey, LossReason, Renewal, Token, TtlError, Wait, blocking,
    error::{
        AcquireError, CloseError, ConfigError, ExtendError, InspectError, LabelError, NodeError,
        NodeErrorKind, ReleaseError, RunError, TokenError, WorkError,
    },
    fence::{FenceGate, StaleToken},
};

use crate::LIMIT;

const fn shared_anywhere<T: Send + Sync + Unpin + Debug + 'static>() {}
const fn cloned<T: Clone>() {}
const fn an_error<T: Error + Send + Sync + 'static>() {}
fn sent<T: Send>(future: T) -> T {
    future
}

#[test]
fn handles_are_send_sync_and_static() {
    shared_anywhere::<Client>();
    shared_anywhere::<Lock>();
    shared_anywhere::<LockGuard>();
    shared_anywhere::<Lease>();
    shared_anywhere::<blocking::Client>();
    shared_anywhere::<blocking::Lock>();
    shared_anywhere::<blocking::LockGuard>();
    shared_anywhere::<(Token, LockKey, FencingToken, Holder, HolderLabel, Inspection)>();
    shared_anywhere::<(Wait, Renewal, LossReason, NodeErrorKind, FenceGate)>();
    cloned::<(Client, Lock, Lease, blocking::Client, blocking::Lock, Token, NodeError)>();
}

/// A guard is one permission. A clone would be a second one, and a default one that nobody granted.
#[test]
fn a_guard_implements_neither_clone_nor_default() {
    // Both impls apply to a type with the trait, and then the call is ambiguous. So this compiles
    // only if the guards have none of the traits.
    macro_rules! has_not {
        ($bound:path: $($type:ty),+) => {{
            trait AmbiguousIfImplemented<A> {
                fn check() {}
            }
            struct Marker;
            impl<T: ?Sized> AmbiguousIfImplemented<()> for T {}
            impl<T: ?Sized + $bound> AmbiguousIfImplemented<Marker> for T {}
            $(<$type as AmbiguousIfImplemented<_>>::check();)+
        }};
    }
    has_not!(Clone: LockGuard, blocking::LockGuard);
    has_not!(Default: LockGuard, blocking::LockGuard, Client, Token, FencingToken);
    has_not!(std::ops::Deref: LockGuard, blocking::LockGuard);
    // A token in a log line would let its readers release the lock.
    has_not!(std::fmt::Display: Token);
}

/// The output of work needs no trait, not even `Debug`.
struct NoTraits;

#[test]
fn errors_are_send_sync_and_static() {
    an_error::<AcquireError>();
    an_error::<ExtendError>();
    an_error::<ReleaseError>();
    an_error::<InspectError>();
    an_error::<CloseError>();
    an_error::<ConfigError>();
    an_error::<RunError<NoTraits>>();
    an_error::<WorkError>();
    an_error::<NodeError>();
    an_error::<LossReason>();
    an_error::<KeyError>();
    an_error::<LabelError>();
    an_error::<TokenError>();
    an_error::<TtlError>();
    an_error::<StaleToken>();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn futures_are_send() {
    let client = Client::connect("memory://").unwrap();
    let lock = client.lock("k");
    let ran = sent(lock.run(async |lease| lease.fencing_token()));
    ran.await.unwrap();
    let ran = sent(lock.run_typed(async |_| Ok::<_, Box<dyn Error + Send + Sync>>(NoTraits)));
    ran.await.map(|NoTraits| ()).unwrap();
    let guard = sent(lock.acquire()).await.unwrap();
    drop(sent(guard.lost()));
    sent(guard.extend(LIMIT)).await.unwrap();
    drop(sent(async { guard.lease().lost().await }));
    sent(guard.release()).await.unwrap();
    let guard = sent(lock.acquire_within(LIMIT)).await.unwrap();
    let guard = sent(lock.resume(guard.detach())).await.unwrap().unwrap();
    drop(sent(lock.try_acquire()).await.unwrap());
    drop(sent(lock.steal()).await.unwrap());
    sent(lock.inspect()).await.unwrap();
    sent(lock.force_release()).await.unwrap();
    drop(guard);
    // The future owns everything that it needs, so it can be spawned.
    let spawned = lock.clone();
    let task = tokio::spawn(async move { spawned.run(async |_| 7).await });
    assert_eq!(task.await.unwrap().unwrap(), 7);
    sent(client.close()).await.unwrap();
}
