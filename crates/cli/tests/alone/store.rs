//! The embedded store, with hundreds of processes that wait for one lock.

use std::{
    fs,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::Duration,
};

use tenure_testkit::{TempDir, Tenure, eventually, raised_at_the_end, scale};

use crate::alone;

/// All processes want the processor at once. A process that is preempted inside its transaction
/// delays all others.
#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn all_endless_waiters_on_a_busy_host_are_served() {
    let _alone = alone();
    let dir = TempDir::new();
    let url = format!("file://{}/locks.db", dir.path().display());
    let served = dir.path().join("served");
    let is_over = AtomicBool::new(false);
    thread::scope(|scope| {
        let _over = raised_at_the_end(&is_over);
        for _ in 0..2 {
            scope.spawn(|| {
                while !is_over.load(Ordering::Relaxed) {
                    std::hint::spin_loop();
                }
            });
        }
        let go_on = dir.path().join("go on");
        let holder = Tenure::to("run").url(&url).args(["-n", "k"]);
        let until = format!("while [ ! -e '{}' ]; do sleep 0.05; done", go_on.display());
        let holder = holder.sh(&until).start();
        let is_held = || Tenure::to("status").url(&url).args(["k"]).run().code == Some(0);
        eventually(LIMIT, "it is held", is_held);
        let waiters = scale(200, 500);
        let script = format!("echo served >> '{}'", served.display());
        let start = |_| Tenure::to("run").url(&url).args(["k"]).sh(&script).start();
        let herd: Vec<_> = (0..waiters).map(start).collect();
        fs::write(&go_on, "").unwrap();
        holder.wait_at_most(HERD).code(0).silent();
        // Nobody gave up, and every release was confirmed.
        herd.into_iter().for_each(|one| drop(one.wait_at_most(HERD).code(0).silent()));
        assert_eq!(fs::read_to_string(&served).unwrap().lines().count(), waiters);
    });
}

const LIMIT: Duration = Duration::from_secs(60);

/// Two hundred waiters beside two busy loops take a twentieth of this.
const HERD: Duration = Duration::from_secs(100);
