//! Calls that cannot run their job.

use std::{fs, os::unix::fs::PermissionsExt as _};

use tenure_testkit::cli::{key, shared};
use tenure_testkit::{Ran, Server, ServerKind, TempDir, Tenure};

fn once(key: &str, options: &[&str], script: &str) -> Ran {
    let once = Tenure::to("once").server(shared()).args(["--period", "monday"]);
    once.args(options.iter().copied()).args([key]).sh(script).run()
}

/// Another host may have the command.
#[test]
fn a_host_that_cannot_run_the_command_leaves_the_job_to_others() {
    let key = key();
    for (program, code) in
        [("/nonexistent/program", 127), ("no-such-program", 127), ("/etc/passwd", 126), ("/", 126)]
    {
        let job = Tenure::to("once").server(shared()).args(["--period", "monday", "--report", "1"]);
        let ran = job.args([&*key, program]).run();
        assert!(ran.stdout.contains(r#""outcome":"not_started""#), "{}", ran.stdout);
        ran.code(code).mentions(&["cannot run", program, "(os error "]);
    }
    // Only the attempt to start it shows that its interpreter is missing.
    let directory = TempDir::new();
    let script = directory.path().join("script");
    fs::write(&script, "#!/nonexistent/python\n").unwrap();
    fs::set_permissions(&script, fs::Permissions::from_mode(0o700)).unwrap();
    let job = Tenure::to("once").server(shared()).args(["--period", "monday", "--min-hold", "1m"]);
    job.args([&*key, script.to_str().unwrap()]).run().code(127).mentions(&["released again"]);
    once(&key, &[], "echo ran").code(0).stdout("ran\n").silent();
}

#[test]
fn the_period_is_needed_and_checked_before_anything_is_sent() {
    let bad = |options: &[&str], mentions: &str| {
        let once = Tenure::to("once").url("redis://127.0.0.1:1").args(options.iter().copied());
        once.args([&key(), "true"]).run().code(64).mentions(&[mentions]);
    };
    bad(&[], "--every");
    bad(&["--every", "500ms"], "a period has 1 s to 366 days");
    bad(&["--period", ""], "1 to 64 bytes");
    bad(&["--every", "1h", "--period", "x"], "cannot be used with");
    bad(&["--every", "1h", "--keep", "2h"], "cannot be used with");
    bad(&["--period", "x", "--wait", "soon"], "--wait");
    bad(&["--cron", "@daily", "--every", "1d"], "cannot be used with");
    bad(&["--cron", "@daily", "--keep", "1d"], "cannot be used with");
    bad(&["--every", "1d", "--tz", "UTC"], "cannot be used with");
    bad(&["--period", "x", "--tolerance", "1"], "cannot be used with");
    #[cfg(not(feature = "cron"))]
    bad(&["--cron", "@daily"], "the cargo feature `cron`");
}

#[test]
fn a_job_skipped_because_of_a_clock_that_was_set_back_says_so() {
    let server = Server::builder(ServerKind::Redis70).shim().start();
    let key = key();
    let hourly = || Tenure::to("once").server(&server).args(["-q", "--every", "1h", &key, "true"]);
    hourly().run().code(0).silent();
    server.clock().step_ms(-24 * 3_600_000);
    hourly().run().code(78).mentions(&["is skipped for 2", "the server's clock was set back"]);
    for code in ["0", "69", "127"] {
        let job = Tenure::to("once").server(&server).args(["--every", "1h", "-E", code]);
        let report = job.args(["--report", "1", &key, "true"]).run().code(78).stdout;
        assert!(report.contains(r#""outcome":"other_calendar""#), "{report}");
    }

    let job = || Tenure::to("once").server(&server).args(["--every", "1h"]);
    job().args(["--force", &key, "true"]).run().code(0);
    server.clock().step_ms(3_600_000);
    job().args([&key]).sh("echo ran").run().code(0).stdout("ran\n");
}
