//! The embedded store.

use tenure_testkit::cli::at;
use tenure_testkit::{TempDir, Tenure};

use crate::TENURE;

#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn a_store_is_created_at_its_first_use_and_shared_by_processes() {
    let dir = TempDir::new();
    let store = format!("file://{}", dir.path().join("locks.db").display());
    let ran = at(&store, "run --label me k").sh("$T status k && $T run -n k true").run();
    let ran = ran.code(75).mentions(&["is held by me for "]);
    assert!(ran.stdout.starts_with("held by me for "), "{ran:?}");
    at(&store, "status k").run().code(1).stdout("free\n").silent();
}

/// The work continued without the lock, and the releasing program had the token. With a store, the
/// tool notices only when it releases the lock itself.
#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn a_command_that_releases_its_own_lock_is_reported() {
    let dir = TempDir::new();
    let store = format!("file://{}", dir.path().join("locks.db").display());
    let script = format!("{TENURE} release --server {store} $TENURE_KEY");
    let run = Tenure::to("run").url(&store).args(["--ttl", "10m", "k"]).sh(&script).run();
    run.code(70).mentions(&["lost the lock \"k\"", "the lock was released", "TENURE_TOKEN"]);
}
