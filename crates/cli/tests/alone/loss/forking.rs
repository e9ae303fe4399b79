//! A process that forks without pause has children that no listing shows.

use std::fs;

use tenure_testkit::cli::{PATIENCE, is_running, key, lose, pid_in, shared};
use tenure_testkit::{TempDir, Tenure, eventually};

use crate::alone;

#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn processes_that_keep_forking_end_before_a_loss_is_reported() {
    let _alone = alone();
    let url = shared().url();
    let key = key();
    let dir = TempDir::new();
    // Each starts the next one in a new session, and exits. If the test is killed, nobody else would
    // end the chain.
    let test = std::process::id();
    let chain = format!(
        "kill -0 {test} || exit; trap '' TERM; echo $$ > $D/new; mv $D/new $D/chain; \
         exec setsid -f sh $D/next"
    );
    fs::write(dir.path().join("next"), chain).unwrap();
    let script = "setsid -f sh $D/next; echo $TENURE_TOKEN > $D/token; exec sleep 300";
    let run = Tenure::to("run").env("TENURE_SERVERS", &url);
    let run = run.env("D", dir.path().to_str().unwrap());
    let options = ["--ttl", "10m", "--kill-after", "300ms", &key];
    let running = run.args(options).sh(script).start();
    eventually(PATIENCE, "the chain has begun", || dir.path().join("chain").exists());
    lose(&url, &key, &dir.path().join("token"));
    running.wait().code(70).mentions(&["lost the lock", &key]);
    let last = fs::read_to_string(dir.path().join("chain")).unwrap();
    // A surviving process would write another process id.
    assert!(!is_running(pid_in(&dir.path().join("chain"))), "{last}");
    assert_eq!(fs::read_to_string(dir.path().join("chain")).unwrap(), last);
}
