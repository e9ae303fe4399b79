//! `once --cron`, with servers whose clock the tests move.

use std::{fs, process::Command, time::Duration};

use serde_json::{Value, json};
use tenure_testkit::cli::{assert_has, opened};
use tenure_testkit::{
    Clock, Cluster, Deployment, Ran, Server, ServerKind, Setup, TempDir, Tenure, with_mounts,
};

use crate::TENURE;

const NEW_YORK: &str = "America/New_York";
const FAR: &str = "far from every scheduled time";

/// Sets the clock to a time in the format of RFC 3339, and lets it run.
fn set(clock: &Clock, time: &str) {
    let date = Command::new("date").args(["-d", time, "+%s"]).output().unwrap();
    let seconds: i64 = String::from_utf8(date.stdout).unwrap().trim().parse().unwrap();
    clock.step_ms(seconds * 1_000 - clock.now_us() / 1_000);
}

fn clock_at(time: &str) -> Clock {
    let clock = Clock::new();
    set(&clock, time);
    clock
}

fn server_at(time: &str) -> Server {
    Server::builder(ServerKind::Redis70).clock(clock_at(time)).start()
}

/// Calls a job whose command prints its period.
fn call(once: Tenure, key: &str, options: &[&str]) -> Ran {
    once.args(options.iter().copied()).args([key, "printenv", "TENURE_PERIOD"]).run()
}

const NEW_YEAR: &str = "2027-01-01T00:00-05:00";

/// A year of jobs in New York: the time of a call, the job, whether it is forced, and the period
/// that it runs for.
const YEAR: [(&str, &str, bool, Option<&str>); 22] = [
    // The end of February. The record of a month outlasts the month.
    ("2027-02-01T00:00-05:00", "@monthly", false, Some("2027-02-01T00:00:00-05:00")),
    ("2027-02-28T23:55-05:00", "@monthly", false, None),
    ("2027-02-28T23:59:30-05:00", "@monthly", false, Some("2027-03-01T00:00:00-05:00")),
    ("2027-03-01T00:00-05:00", "@monthly", false, None),
    // Daylight saving time begins on March 14, and skips 02:30.
    ("2027-03-13T02:30-05:00", "30 2 * * *", false, Some("2027-03-13T02:30:00-05:00")),
    ("2027-03-13T07:30-05:00", "30 7 * * *", false, Some("2027-03-13T07:30:00-05:00")),
    ("2027-03-14T03:00-04:00", "30 2 * * *", false, Some("2027-03-14T03:00:00-04:00")),
    ("2027-03-14T03:30-04:00", "30 2 * * *", false, None),
    ("2027-03-14T07:30-04:00", "30 7 * * *", false, Some("2027-03-14T07:30:00-04:00")),
    // Calls by hand leave the next morning's run alone.
    ("2027-03-14T16:00-04:00", "30 7 * * *", false, None),
    ("2027-03-14T23:00-04:00", "30 7 * * *", true, Some("2027-03-14T07:30:00-04:00")),
    ("2027-03-15T02:30-04:00", "30 2 * * *", false, Some("2027-03-15T02:30:00-04:00")),
    ("2027-03-15T07:30-04:00", "30 7 * * *", false, Some("2027-03-15T07:30:00-04:00")),
    // It ends on November 7, and repeats 01:30.
    ("2027-11-07T01:30-04:00", "30 1 * * *", false, Some("2027-11-07T01:30:00-04:00")),
    ("2027-11-07T01:31-04:00", "30 * * * *", false, Some("2027-11-07T01:30:00-04:00")),
    ("2027-11-07T01:30-05:00", "30 1 * * *", false, None),
    ("2027-11-07T01:31-05:00", "30 * * * *", false, Some("2027-11-07T01:30:00-05:00")),
    ("2027-11-08T01:30-05:00", "30 1 * * *", false, Some("2027-11-08T01:30:00-05:00")),
    // A leap year.
    ("2028-02-28T12:00-05:00", "0 12 28-31 * *", false, Some("2028-02-28T12:00:00-05:00")),
    ("2028-02-29T12:00-05:00", "0 12 28-31 * *", false, Some("2028-02-29T12:00:00-05:00")),
    ("2028-03-01T12:00-05:00", "0 12 28-31 * *", false, None),
    ("2028-03-28T12:00-04:00", "0 12 28-31 * *", false, Some("2028-03-28T12:00:00-04:00")),
];

fn lives_through_the_year(clock: &Clock, once: impl Fn() -> Tenure) {
    for (time, cron, is_forced, period) in YEAR {
        set(clock, time);
        // A single attempt must not fail because the host is busy.
        let mut options = vec!["--cron", cron, "--tz", NEW_YORK, "--node-limit", "5"];
        if is_forced {
            options.push("--force");
        }
        let ran = call(once(), cron, &options).code(0);
        assert_eq!(ran.stdout.lines().next(), period, "{cron} at {time}");
        // Of the skipped calls, only the one on March 1 is near a scheduled time.
        if period.is_some() || time.starts_with("2027-03-01") {
            ran.silent();
        } else {
            ran.mentions(&[FAR]);
        }
    }
}

#[test]
fn each_scheduled_time_of_a_year_runs_once_with_one_server() {
    let server = server_at(NEW_YEAR);
    lives_through_the_year(server.clock(), || Tenure::to("once").server(&server));
}

#[test]
fn each_scheduled_time_of_a_year_runs_once_with_three_servers() {
    let clock = clock_at(NEW_YEAR);
    let nodes = Deployment::builder(Setup::Quorum(3)).clock(clock.clone()).start();
    let servers = nodes.servers();
    opened(servers);
    let urls = nodes.url_with("durable=yes");
    lives_through_the_year(&clock, || Tenure::to("once").url(&urls));
}

#[test]
fn each_scheduled_time_of_a_year_runs_once_with_a_cluster() {
    let clock = clock_at(NEW_YEAR);
    // No step of the clock may make a node seem silent.
    let timeout = Duration::from_secs(1_000 * 86_400);
    let cluster = Cluster::builder(ServerKind::Redis70).replicas(0).node_timeout(timeout);
    let cluster = cluster.clock(clock.clone()).start();
    lives_through_the_year(&clock, || Tenure::to("once").url(&cluster.url()));
}

#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn each_scheduled_time_of_a_year_runs_once_with_the_store() {
    let clock = clock_at(NEW_YEAR);
    let directory = TempDir::new();
    let store = format!("file://{}", directory.path().join("locks.db").display());
    lives_through_the_year(&clock, || Tenure::to("once").url(&store).clock(&clock));
}

#[test]
fn the_zone_is_the_hosts_and_the_tolerance_can_be_chosen() {
    let server = server_at("2027-06-01T09:00+05:30");
    let hourly = |options: &[&str]| {
        let once = Tenure::to("once").server(&server).env("TZ", "Asia/Kolkata");
        call(once.args(["--cron", "@hourly"]), "job", options).code(0)
    };
    hourly(&[]).stdout("2027-06-01T09:00:00+05:30\n");
    set(server.clock(), "2027-06-01T09:52+05:30");
    hourly(&[]).stdout("").mentions(&[FAR]);
    let early = hourly(&["--tolerance", "10m", "--report", "1"]).stdout;
    assert_has(&early, &["+05:30\n{", "\"period\":\"2027-06-01T10:00:00+05:30\""]);
}

#[test]
fn hosts_that_disagree_are_told_so_even_if_they_are_quiet() {
    let server = server_at("2027-06-01T00:00Z");
    let host = |cron: &str, zone: &str, options: &[&str]| {
        let once = Tenure::to("once").server(&server).args(["-q", "-E", "0", "--label", zone]);
        call(once.args(["--cron", cron, "--tz", zone]), "job", options)
    };
    host("@daily", "UTC", &[]).code(0).stdout("2027-06-01T00:00:00+00:00\n").silent();
    host("0 0 * * *", "UTC", &[]).code(0).stdout("").silent();
    set(server.clock(), "2027-06-01T00:00-04:00");
    let both =
        ["disagree", "in America/New_York", "but UTC ran it", "in UTC", "--force", "Rolling back"];
    host("@daily", NEW_YORK, &[]).code(78).stdout("").mentions(&both);
    let report = host("0 4 * * *", "UTC", &["--wait", "1h", "--report", "1"]).code(78).stdout;
    assert_has(&report, &["\"outcome\":\"other_calendar\""]);
    let forced = host("@daily", NEW_YORK, &["--force"]).code(0);
    forced.stdout("2027-05-31T20:00:00-04:00\n").mentions(&["by its schedule", "in UTC", "--was"]);
    // Nor does it change the schedule after a missed run, which it makes up for.
    set(server.clock(), "2027-06-02T09:00Z");
    host("@daily", NEW_YORK, &["--force"]).code(0).stdout("2027-06-01T20:00:00-04:00\n");
    set(server.clock(), "2027-06-03T00:00Z");
    host("@daily", "UTC", &[]).code(0).stdout("2027-06-03T00:00:00+00:00\n").silent();
    // In the same zone it does.
    host("0 0 * * thu", "UTC", &["--force"]).code(0).mentions(&["has changed", "'@daily' in UTC"]);
    host("@daily", "UTC", &[]).code(78).stdout("");
    set(server.clock(), "2027-06-11T00:00Z");
    let later = host("@daily", "UTC", &[]).code(0);
    later.stdout("2027-06-11T00:00:00+00:00\n").mentions(&["has changed", "thu"]);
}

#[test]
fn a_host_takes_over_from_the_schedule_that_it_names() {
    let server = server_at("2027-05-01T03:00Z");
    let host = |options: &[&str]| {
        call(Tenure::to("once").server(&server).env("TZ", "UTC"), "job", options)
    };
    let monthly = ["--cron", "0 3 1 * *"];
    let daily = ["--cron", "0 2 * * *", "--was", "0 3 1 * *"];
    host(&monthly).code(0).stdout("2027-05-01T03:00:00+00:00\n");
    host(&daily).code(0).stdout("");
    set(server.clock(), "2027-05-02T02:00Z");
    host(&["--cron", "0 2 * * *", "--was", "@weekly"]).code(78).mentions(&["--was"]);
    // A host that cannot start the command leaves the schedule as it is.
    let broken = Tenure::to("once").server(&server).env("TZ", "UTC").args(daily);
    broken.args(["job", "/nonexistent"]).run().code(127);
    host(&monthly).code(0).stdout("");
    host(&daily).code(0).stdout("2027-05-02T02:00:00+00:00\n").silent();
    host(&daily).code(0).stdout("").silent();
    host(&monthly).code(78);
    set(server.clock(), "2027-05-03T02:00+09:00");
    let moved = ["--cron", "0 2 * * *", "--tz", "Asia/Tokyo", "--was", "CRON_TZ=UTC 0 2 * * *"];
    host(&moved).code(0).stdout("2027-05-03T02:00:00+09:00\n").silent();
}

#[test]
fn a_job_with_two_crontab_lines_runs_for_each() {
    let server = server_at("2027-06-04T09:00Z");
    let lines = ["--tz", "UTC", "--cron", "0 9 * * mon-fri", "--cron", "30 11 ? * sat"];
    let host = |options: &[&str]| call(Tenure::to("once").server(&server), "job", options).code(0);
    for time in ["2027-06-04T09:00:00+00:00", "2027-06-05T11:30:00+00:00"] {
        set(server.clock(), time);
        host(&lines).stdout(&format!("{time}\n")).silent();
        host(&lines).stdout("").silent();
    }
    let status = Tenure::to("status").server(&server).args(["--json", "job"]).run().stdout;
    assert_has(&status, &["0 9 * * mon-fri; 30 11 * * sat", "2027-06-07T09:00:00+00:00"]);
    set(server.clock(), "2027-06-06T00:00Z");
    let was = ["--was", "30 11 * * sat", "--was", "0 9 * * mon-fri"];
    host(&[&["--tz", "UTC", "--cron", "@daily"][..], &was].concat())
        .stdout("2027-06-06T00:00:00+00:00\n");
}

#[test]
fn the_zone_comes_from_the_first_source_that_names_one() {
    let server = server_at("2027-06-01T12:00Z");
    let directory = TempDir::new();
    let file = directory.path().join("tenure.toml").display().to_string();
    fs::write(&file, "[once]\ntz = '+02:00'\n").unwrap();
    // Each source is added to those before it.
    let sources = [
        ("TZ", "Etc/GMT-1", "+01:00"),
        ("TENURE_CONFIG", &file, "+02:00"),
        ("CRON_TZ", "Etc/GMT-3", "+03:00"),
        ("TENURE_TZ", "+04:00", "+04:00"),
    ];
    let with = |count: usize| {
        let once = Tenure::to("once").server(&server);
        sources[..count].iter().fold(once, |once, (name, value, _)| once.env(name, value))
    };
    let midnight = |offset| format!("2027-06-01T00:00:00{offset}\n");
    for (place, (name, _, offset)) in sources.iter().enumerate() {
        call(with(place + 1), name, &["--cron", "@daily"]).code(0).stdout(&midnight(*offset));
    }
    call(with(4), "prefix", &["--cron", "CRON_TZ=+05:00 @daily"]).stdout(&midnight("+05:00"));
    call(with(4), "option", &["--cron", "@daily", "--tz", "+06:00"]).stdout(&midnight("+06:00"));
    call(with(4), "no schedule", &["--period", "v7"]).code(0).stdout("v7\n");
}

/// In a container, `/etc/localtime` is a link to UTC, so a mount replaces the rules of that zone.
#[test]
#[ignore = "needs Linux, and root or user namespaces"]
fn a_zone_that_is_mounted_over_that_of_a_container_is_recorded_as_what_it_is() {
    let server = server_at("2027-06-01T12:00Z");
    for (zone, recorded) in [("Asia/Shanghai", "+08"), (NEW_YORK, NEW_YORK)] {
        let mut container = with_mounts(
            "mount -t tmpfs none /etc && ln -s /usr/share/zoneinfo/Etc/UTC /etc/localtime && \
             mount --bind /usr/share/zoneinfo/$0 /etc/localtime && exec \"$@\"",
        );
        container.env_remove("TZ").env("TENURE_SERVERS", server.url());
        container.args([zone, TENURE, "once", "--cron", "@daily", zone, "true"]);
        assert!(container.status().unwrap().success());
        let status = Tenure::to("status").server(&server).args(["--json", zone]).run().stdout;
        assert_has(&status, &[&format!("\"tz\":\"{recorded}\"")]);
        let elsewhere = Tenure::to("once").server(&server);
        call(elsewhere, zone, &["--cron", "@daily", "--tz", zone]).code(0).stdout("");
    }
}

#[test]
fn a_skipped_call_far_from_every_scheduled_time_warns_even_if_it_is_quiet() {
    let server = server_at("2027-06-07T17:00Z");
    let quiet = |key: &str, cron: &str| {
        call(Tenure::to("once").server(&server), key, &["-q", "--tz", "UTC", "--cron", cron])
    };
    quiet("done", "0 9-17 * * *").code(0).silent();
    let failing = ["-q", "--tz", "UTC", "--cron", "0 9-17 * * *", "failed", "false"];
    Tenure::to("once").server(&server).args(failing).run().code(1);
    set(server.clock(), "2027-06-07T17:02Z");
    quiet("done", "0 9-17 * * *").code(0).stdout("").silent();
    quiet("failed", "0 9-17 * * *").code(75).silent();
    set(server.clock(), "2027-06-07T18:00Z");
    let both = [FAR, "2027-06-07T17:00:00+00:00", "2027-06-08T09:00:00+00:00", "--tz"];
    let done = quiet("done", "0 9-17 * * *").code(0).stdout("").mentions(&both);
    assert!(done.stderr.starts_with("tenure: the job \"done\" is done"), "{done:?}");
    quiet("failed", "0 9-17 * * *").code(75).mentions(&both);

    // Kubernetes goes on from Monday the 7th to Wednesday the 9th, and from Monday the 31st of May
    // to the next minute.
    quiet("odd", "0 0 */2 * 1").code(0).silent();
    set(server.clock(), "2027-06-09T00:00Z");
    quiet("odd", "0 0 */2 * 1").code(0).stdout("").mentions(&[FAR, "--cron '0 0 1-31/2 * 1'"]);
    set(server.clock(), "2027-05-31T23:59Z");
    quiet("minutes", "* * */2 * 1").code(0).silent();
    set(server.clock(), "2027-06-01T00:00Z");
    quiet("minutes", "* * */2 * 1").code(0).stdout("").mentions(&[FAR, "Kubernetes"]);

    Tenure::to("acquire").server(&server).args(["--ttl", "1h", "held"]).run().code(0);
    quiet("held", "0 0 29 2 */7").code(75).mentions(&[FAR]);
}

#[test]
fn status_shows_the_next_run_and_a_missed_one() {
    let server = server_at("2027-03-13T07:30-05:00");
    let once = || Tenure::to("once").server(&server);
    let daily = || call(once(), "job", &["--cron", "30 7 * * *", "--tz", NEW_YORK]).code(0);
    let status = || Tenure::to("status").server(&server).args(["job"]);
    let schedule = || {
        let line = status().args(["--json"]).run().code(1).stdout;
        serde_json::from_str::<Value>(&line).unwrap()["schedule"].take()
    };
    daily();
    let text = status().run().code(1).stdout;
    assert_has(&text, &["next run: 2027-03-14T07:30:00-04:00, in 22 h, by", NEW_YORK]);
    assert!(!text.contains("missed"), "{text}");
    assert_eq!(schedule()["missed"], false);

    set(server.clock(), "2027-03-14T08:30-04:00");
    assert_has(&status().run().stdout, &["missed run: 2027-03-14T07:30:00-04:00\n"]);
    let mut missed = schedule();
    assert_eq!(missed["next_in_ms"].take().as_u64().unwrap() / 3_600_000, 22);
    let expected = json!({
        "cron": "30 7 * * *",
        "tz": NEW_YORK,
        "next": "2027-03-15T07:30:00-04:00",
        "next_in_ms": null,
        "missed": true,
        "missed_at": "2027-03-14T07:30:00-04:00",
    });
    assert_eq!(missed, expected);

    daily().stdout("2027-03-14T07:30:00-04:00\n");
    assert_eq!(schedule()["missed"], false);
    call(once(), "job", &["--every", "1d", "--force"]).code(0);
    assert_eq!(schedule(), Value::Null, "the job has left its calendar");
}

/// No server listens, so a request would end with 69.
#[test]
fn a_bad_calendar_is_refused_with_its_field_before_anything_is_sent() {
    let directory = TempDir::new();
    let nowhere = format!("redis+unix://{}", directory.path().join("socket").display());
    let once = || Tenure::to("once").url(&nowhere);
    for (cron, zone, parts) in [
        ("60 7 * * *", "UTC", &["minute", "60"][..]),
        ("0 24 * * *", "UTC", &["hour", "24"]),
        ("0 0 30 feb *", "UTC", &["day of month"]),
        ("0 0 * 13 *", "UTC", &["month", "13"]),
        ("0 0 * * someday", "UTC", &["day of week", "someday"]),
        ("@reboot", "UTC", &["@reboot"]),
        ("30", "UTC", &["in quotes"]),
        ("0 30 7 * * *", "UTC", &["'30 7 * * *' without its seconds"]),
        ("@every 5m", "UTC", &["use --every 5m"]),
        ("CRON_TZ=Asia/Tokyo @daily", "UTC", &["Asia/Tokyo", "only one"]),
        ("@daily", "Mars/Olympus", &["time zone", "Mars/Olympus"]),
    ] {
        call(once(), "job", &["--cron", cron, "--tz", zone]).code(64).mentions(parts);
    }
    let unknown_zone = once().env("TZ", "Mars/Olympus");
    call(unknown_zone, "job", &["--cron", "@daily"]).code(64).mentions(&["host's", "--tz"]);
    for variable in ["CRON_TZ", "TENURE_TZ"] {
        let unknown_zone = once().env(variable, "Mars/Olympus");
        call(unknown_zone, "job", &["--cron", "@daily"]).code(64).mentions(&[variable, "Mars"]);
    }
    let former = ["--cron", "@daily", "--tz", "UTC", "--was", "61 * * * *"];
    call(once(), "job", &former).code(64).mentions(&["minute", "--was"]);
}

#[test]
fn a_late_call_that_takes_the_next_minute_says_so() {
    let server = server_at("2027-06-01T00:00:00Z");
    server.clock().freeze();
    let minutely = |time, tolerance| {
        set(server.clock(), time);
        let options = ["-q", "--cron", "* * * * *", "--tz", "UTC", "--tolerance", tolerance];
        call(Tenure::to("once").server(&server), "k", &options).code(0)
    };
    minutely("2027-06-01T01:00:20Z", "1m").stdout("2027-06-01T01:00:00+00:00\n").silent();
    let late = minutely("2027-06-01T02:00:35Z", "1m").stdout("2027-06-01T02:01:00+00:00\n");
    late.mentions(&["late for 2027-06-01T02:00:00+00:00", "--tolerance 5s"]);
    minutely("2027-06-01T03:00:35Z", "5s").stdout("2027-06-01T03:00:00+00:00\n").silent();
}

#[test]
fn a_job_that_ran_after_its_retirement_is_retired_again() {
    let server = server_at("2027-06-01T00:00:00Z");
    let to = |verb| Tenure::to(verb).server(&server);
    let has_schedule = || to("status").args(["k"]).run().stdout.contains("next run");
    for _ in 0..2 {
        call(to("once"), "k", &["--force", "--cron", "@daily", "--tz", "UTC"]).code(0);
        assert!(has_schedule());
        to("retire").args(["k"]).run().code(0).silent();
        assert!(!has_schedule());
    }
    server.cmd(&["HSET", "data", "field", "1"]);
    to("retire").args(["data"]).run().code(65);
}
