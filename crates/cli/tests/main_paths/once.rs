//! `tenure once`: a job runs once in its period.

use tenure_testkit::cli::{key, shared};
use tenure_testkit::{Ran, Tenure};

use crate::TENURE;

fn once(key: &str, options: &[&str], script: &str) -> Ran {
    let once = Tenure::to("once").server(shared()).args(["--period", "monday"]);
    once.args(options.iter().copied()).args([key]).sh(script).run()
}

#[test]
fn a_job_runs_once_in_its_period() {
    let key = key();
    once(&key, &["--label", "night shift"], "echo ran").code(0).stdout("ran\n").silent();
    once(&key, &[], "echo ran").code(0).stdout("").silent();
    let mentions = ["is done for this period: night shift began", "it succeeded after"];
    once(&key, &["-v"], "echo ran").code(0).stdout("").mentions(&mentions);
    let status = Tenure::to("status").server(shared()).args([&key]).run();
    let status = status.code(1);
    assert!(status.stdout.contains("free\nlast run: night shift began "), "{status:?}");
    let json = Tenure::to("status").server(shared()).args(["--json", &key]).run().code(1).stdout;
    for part in
        ["\"state\":\"succeeded\",\"holder\":\"night shift\"", "\"exit_code\":0,\"attempt\":1"]
    {
        assert!(json.contains(part), "{json}");
    }
}

#[test]
fn a_job_that_failed_runs_again_only_with_retry() {
    let key = key();
    once(&key, &[], "exit 3").code(3).silent();
    let mentions = ["has failed in this period", "with code 3", "--retry N lets it run again"];
    once(&key, &[], "echo ran").code(75).stdout("").mentions(&mentions);
    once(&key, &["-E", "9"], "echo ran").code(9).stdout("");
    once(&key, &["--retry", "1"], "echo ran").code(0).stdout("ran\n").silent();
    once(&key, &["--retry", "1"], "echo ran").code(0).stdout("").silent();
}

#[test]
fn a_forced_job_runs_again_but_never_beside_another_run() {
    let key = key();
    once(&key, &[], "exit 3").code(3);
    once(&key, &["--force"], "echo ran").code(0).stdout("ran\n").silent();
    once(&key, &[], "echo ran").code(0).stdout("");
    let inner = format!("{} once --force --period monday {key} echo ran", TENURE);
    once(&key, &["--force"], &inner).code(75).stdout("").mentions(&["is running elsewhere"]);
}

#[test]
fn a_job_that_is_running_is_not_begun_again() {
    let key = key();
    let inner =
        format!("{} once --period tuesday --server {} {key} echo ran", TENURE, shared().url());
    let ran = once(&key, &["--label", "first"], &inner).code(75);
    ran.mentions(&["is running elsewhere, by first", "or its lock is not confirmed"]);
}
