//! `status`, `list`, their JSON, the page's API and the metrics say the same about a lock or a job.

use std::{collections::HashMap, time::Duration};

use serde_json::Value;
use tenure_testkit::cli::{PATIENCE, assert_has, at, opened, until_status};
use tenure_testkit::{Clock, Cluster, Process, Server, ServerKind, eventually};

use super::Dashboard;

/// What a view says about a key.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Verdict {
    lock: String,
    /// The state of its job; empty without one, and for an unknown lock.
    job: String,
    is_missed: bool,
}

impl Verdict {
    /// Reads words such as `free succeeded missed`.
    fn new(words: &str) -> Self {
        let mut words = words.split(' ');
        let lock = words.next().unwrap().to_owned();
        let job = words.next().unwrap_or_default().to_owned();
        Self { lock, job, is_missed: words.next().is_some() }
    }

    /// A view may know of the job of an unknown lock, but must not judge it.
    fn of(lock: &str, job: &str, is_missed: bool) -> Self {
        let job = if lock == "unknown" && job == "unknown" { "" } else { job };
        Self { lock: lock.to_owned(), job: job.to_owned(), is_missed }
    }

    fn of_text(lock: &str, text: &str) -> Self {
        let states = ["running", "succeeded", "failed", "did not finish"];
        let job = states.into_iter().find(|state| text.contains(state)).unwrap_or_default();
        Self::of(lock, &job.replace(' ', "_"), text.contains("missed"))
    }

    fn of_json(object: &Value) -> Self {
        let lock = match object["state"].as_str().unwrap() {
            "undecided" | "renewing" | "expiring" => "held",
            state => state,
        };
        let job = object["job"]["state"].as_str().unwrap_or_default();
        assert_eq!(object["job"]["failed"] == true, has_failed(job), "{object}");
        Self::of(lock, job, object["job"]["missed"] == true)
    }

    /// What a table says about a lock for which it has no row.
    fn unlisted(is_complete: bool) -> Self {
        Self::new(if is_complete { "free" } else { "unknown" })
    }
}

fn has_failed(job: &str) -> bool {
    matches!(job, "failed" | "did_not_finish")
}

/// The key of a plain lock, and that of a job. They are on different shards of a cluster.
const LOCK: &str = "order";
const JOB: &str = "backup";

struct Views {
    servers: String,
    dashboard: Dashboard,
}

impl Views {
    fn of(servers: String) -> Self {
        Self { dashboard: Dashboard::with(&servers, &[]), servers }
    }

    /// Expects that all views have these verdicts on [`LOCK`] and [`JOB`].
    fn agree(&self, lock: &str, job: &str) {
        let expected = [(LOCK, Verdict::new(lock)), (JOB, Verdict::new(job))];
        let is_complete = expected.iter().all(|(_, verdict)| verdict.lock != "unknown");
        let code = if is_complete { 0 } else { 69 };
        let table = at(&self.servers, "list").run().code(code).stdout;
        let lines = at(&self.servers, "list --json").run().code(code).stdout;
        let objects: Vec<Value> = lines.lines().map(|line| line.parse().unwrap()).collect();
        for (key, verdict) in &expected {
            assert_eq!(self.status(key), *verdict, "status {key}");
            let status = at(&self.servers, "status --json").args([key]).run().stdout;
            let status: Value = status.parse().unwrap();
            assert_eq!(Verdict::of_json(&status), *verdict, "{status}");
            assert_eq!(status["held"].is_null(), verdict.lock == "unknown", "{status}");
            assert_eq!(in_table(&table, key, is_complete), *verdict, "{key} in {table}");
            assert_eq!(in_rows(&objects, key, is_complete), *verdict, "{key} in {lines}");
            let page =
                self.dashboard.until("api/locks", &format!("{key} is {verdict:?}"), |page| {
                    let rows = page["locks"].as_array().unwrap();
                    page["scanning"] == false
                        && in_rows(rows, key, page["status"] == "live") == *verdict
                });
            if let Some(next) = status["schedule"]["next"].as_str() {
                assert_has(&table, &[next]);
                assert_has(&lines, &[next]);
                assert_has(&page.to_string(), &[next]);
            }
        }
        self.metrics_agree(&expected.map(|(_, verdict)| verdict), is_complete);
    }

    fn status(&self, key: &str) -> Verdict {
        let ran = at(&self.servers, "status").args([key]).run();
        let lock = match (ran.code, ran.stdout.split([' ', '\n']).next()) {
            (Some(0), Some("held")) => "held",
            (Some(1), Some("free")) => "free",
            (Some(69), Some("not")) => "blocked",
            (Some(69), _) => "unknown",
            _ => panic!("{ran:?}"),
        };
        let runs: String = ran.stdout.lines().filter(|line| line.contains(" run: ")).collect();
        Verdict::of_text(lock, &runs)
    }

    fn metrics_agree(&self, [lock, job]: &[Verdict; 2], is_complete: bool) {
        let up = f64::from(is_complete);
        let mut metrics = HashMap::new();
        eventually(PATIENCE, "the metrics are as complete as the list", || {
            metrics = self.metrics();
            metrics.get("tenure_dashboard_up") == Some(&up)
        });
        if lock.lock == "unknown" && job.lock == "unknown" {
            assert_eq!(metrics.len(), 1, "{metrics:?}");
            return;
        }
        let value = |name: &str| metrics.get(name).copied();
        // A zero is absent unless all locks are known.
        let count = |is_counted: bool| (is_counted || is_complete).then_some(f64::from(is_counted));
        assert_eq!(value("tenure_dashboard_incomplete"), Some(1.0 - up), "{metrics:?}");
        assert_eq!(value("tenure_failed_jobs"), count(has_failed(&job.job)), "{metrics:?}");
        assert_eq!(value("tenure_missed_jobs"), count(job.is_missed), "{metrics:?}");
        assert_eq!(value("tenure_next_run_seconds").is_some(), !job.job.is_empty(), "{metrics:?}");
        for state in ["running", "succeeded", "failed", "did_not_finish"] {
            let name = format!("tenure_jobs{{state=\"{state}\"}}");
            assert_eq!(value(&name), count(job.job == state), "{name} in {metrics:?}");
        }
        for (state, labels) in [
            ("held", &["undecided", "renewing", "expiring"][..]),
            ("blocked", &["blocked"]),
            ("unknown", &["unknown"]),
        ] {
            let locks = |label| value(&format!("tenure_locks{{state=\"{label}\"}}"));
            let expected = f64::from(lock.lock == state) + f64::from(job.lock == state);
            let counted = labels.iter().filter_map(locks).fold(0.0, |sum, count| sum + count);
            assert_eq!(counted.to_string(), expected.to_string(), "{state} in {metrics:?}");
        }
    }

    fn metrics(&self) -> HashMap<String, f64> {
        let text = self.dashboard.text("metrics");
        let samples = text.lines().filter(|line| !line.starts_with('#'));
        let pairs = samples.map(|line| line.split_once(' ').unwrap());
        pairs.map(|(name, value)| (name.to_owned(), value.parse().unwrap())).collect()
    }

    /// Starts a run of the job with this script.
    fn start_job(&self, script: &str) -> Process {
        let once =
            at(&self.servers, "once --force --cron @yearly --tz UTC --ttl 1h --node-limit 5");
        once.args([JOB]).sh(script).start()
    }

    fn start_endless_job(&self) -> Process {
        let running = self.start_job("echo; exec sleep 3600");
        running.lines(1);
        running
    }

    /// Takes the lock and the job through all states that working servers have. Both are held at
    /// the end, the job's lock by the run that this returns.
    fn agree_in_all_states(&self, clock: &Clock, of_job: &[&Server]) -> Process {
        let at_job = |command: &[&str]| {
            for server in of_job {
                assert_eq!(server.cmd(command).error(), None);
            }
        };
        self.agree("free", "free");
        self.start_job("true").wait().code(0);
        self.agree("free", "free succeeded");
        // Into the next year, and beyond the grace.
        clock.step_ms(366 * DAY_MS);
        self.agree("free", "free succeeded missed");
        self.start_job("exit 3").wait().code(3);
        self.agree("free", "free failed");

        let fence = format!("{{{JOB}}}:tenure.fence");
        at_job(&["SET", &fence, "not a fencing token"]);
        self.agree("free", "blocked failed");
        at_job(&["DEL", &fence]);

        let doomed = self.start_endless_job();
        self.agree("free", "held running");
        drop(doomed);
        at_job(&["PEXPIRE", JOB, "0"]);
        self.agree("free", "free did_not_finish");
        let token = acquired_for_long(&self.servers, JOB);
        self.agree("free", "held did_not_finish");
        at(&self.servers, &format!("release --token {token} {JOB}")).run().code(0);

        acquired_for_long(&self.servers, LOCK);
        let running = self.start_endless_job();
        self.agree("held", "held running");
        running
    }
}

fn acquired_for_long(servers: &str, key: &str) -> String {
    at(servers, "acquire --ttl 1h --node-limit 5").args([key]).run().code(0).words()
}

fn in_table(table: &str, key: &str, is_complete: bool) -> Verdict {
    let Some(row) = table.lines().find(|row| row.starts_with(key)) else {
        return Verdict::unlisted(is_complete);
    };
    let lock = match row.split_whitespace().nth(2).unwrap() {
        "-" => "free",
        state @ ("blocked" | "unknown") => state,
        _ => "held",
    };
    Verdict::of_text(lock, row)
}

fn in_rows(rows: &[Value], key: &str, is_complete: bool) -> Verdict {
    let row = rows.iter().find(|row| row["key"] == key);
    row.map_or_else(|| Verdict::unlisted(is_complete), Verdict::of_json)
}

const DAY_MS: i64 = 86_400_000;

/// A clock in the middle of a year, so that no scheduled time passes by itself.
fn clock_in_june() -> Clock {
    let clock = Clock::new();
    let june_2030_ms = 1_906_502_400_000;
    clock.step_ms(june_2030_ms - clock.now_us() / 1_000);
    clock
}

#[test]
fn the_five_views_agree_on_one_server() {
    let clock = clock_in_june();
    let server = Server::builder(ServerKind::Redis70).clock(clock.clone()).start();
    let views = Views::of(server.url());
    let _running = views.agree_in_all_states(&clock, &[&server]);
    assert_eq!(views.metrics().get("tenure_waiters"), Some(&0.0));
}

#[test]
fn the_five_views_agree_on_a_lock_whose_keys_are_overwritten() {
    let server = Server::start(ServerKind::Redis70);
    let fence = format!("{{{LOCK}}}:tenure.fence");
    at(&server.url(), &format!("run {LOCK} true")).run().code(0);
    server.cmd(&["HSET", LOCK, "a", "1"]);
    let views = Views::of(server.url());
    // Only the dashboard has a state of its own for data at the lock's key.
    views.dashboard.until("api/locks", "it is blocked", |table| table["counts"]["blocked"] == 1);
    at(&views.servers, "status").args([LOCK]).run().code(0);
    assert_has(&at(&views.servers, "list --json").run().stdout, &["\"held\":true"]);
    // Some libraries keep their lock in a hash with a TTL.
    server.cmd(&["EXPIRE", LOCK, "3600"]);
    views.agree("held", "free");
    server.cmd(&["DEL", LOCK]);
    server.cmd(&["SET", &fence, "junk"]);
    views.agree("blocked", "free");
    server.cmd(&["DEL", &fence]);
    views.agree("free", "free");
}

#[test]
fn the_five_views_agree_on_a_quorum_with_closed_servers() {
    let clock = clock_in_june();
    let servers =
        [(); 3].map(|()| Server::builder(ServerKind::Redis70).clock(clock.clone()).start());
    opened(&servers);
    let views = Views::of(servers.each_ref().map(Server::url).join(","));
    let running = views.agree_in_all_states(&clock, &servers.each_ref());
    let metrics = views.metrics();
    for name in ["tenure_waiters", "tenure_contended_locks", "tenure_longest_wait_seconds"] {
        assert_eq!(metrics.get(name), None, "a quorum has no queue");
    }

    // `acquire` exits once a majority has its key, and nobody gives that to the last server.
    let holder = servers.iter().find(|server| server.cmd(&["EXISTS", LOCK]).int() == 1).unwrap();
    let value = holder.cmd(&["GET", LOCK]);
    for server in &servers {
        server.cmd(&["SET", LOCK, value.text().unwrap(), "NX", "EX", "3600"]);
        eventually(PATIENCE, "it has both locks", || server.cmd(&["EXISTS", LOCK, JOB]).int() == 2);
    }
    // The run must not give its key back to the servers, and no time must pass that opens them.
    running.signal(rustix::process::Signal::STOP);
    clock.freeze();
    servers[2].restart_empty();
    views.agree("held", "held running");
    servers[1].restart_empty();
    views.agree("unknown", "unknown");
    servers[0].restart_empty();
    views.agree("unknown", "unknown");
}

#[test]
fn the_five_views_agree_on_a_cluster_with_a_dead_shard() {
    let clock = clock_in_june();
    // No step of the clock may make a node seem silent.
    let timeout = Duration::from_secs(10_000 * 86_400);
    let cluster = Cluster::builder(ServerKind::Redis70).replicas(0).node_timeout(timeout);
    let cluster = cluster.clock(clock.clone()).start();
    let shard = cluster.primary_of(JOB);
    assert_ne!(shard.url(), cluster.primary_of(LOCK).url());
    let views = Views::of(cluster.url());
    let _running = views.agree_in_all_states(&clock, &[shard]);

    let name = format!("127.0.0.1:{}", shard.port().unwrap());
    shard.kill();
    views.agree("held", "unknown");
    at(&views.servers, "list").run().code(69).mentions(&[&name]);
}

#[test]
fn a_killed_waiter_is_in_no_view() {
    let server = Server::start(ServerKind::Redis70);
    let cluster = Cluster::builder(ServerKind::Redis70).replicas(0).start();
    for servers in [server.url(), cluster.url()] {
        let views = Views::of(servers.clone());
        acquired_for_long(&servers, LOCK);
        let doomed = at(&servers, &format!("run --label doomed {LOCK} true")).start();
        until_status(&servers, LOCK, "doomed waits");
        let _patient = at(&servers, &format!("run --label patient {LOCK} true")).start();
        until_status(&servers, LOCK, "patient waits");
        drop(doomed);
        eventually(PATIENCE, "the killed waiter is gone", || {
            !at(&servers, "status").args([LOCK]).run().stdout.contains("doomed")
        });
        for command in ["status --json", "list --json"] {
            let object: Value = at(&servers, command).args([LOCK]).run().stdout.parse().unwrap();
            assert!(
                object["waiting"] == 1 && object["waiters"][0]["holder"] == "patient",
                "{object}"
            );
        }
        views.dashboard.until(&super::details(LOCK), "one waiter is left", |page| {
            page["scanning"] == false
                && page["lock"]["waiting"] == 1
                && page["lock"]["waiters"][0]["holder"] == "patient"
        });
        assert_eq!(views.metrics().get("tenure_waiters"), Some(&1.0));
    }
}

#[test]
fn the_alarm_of_a_missed_run_lasts_until_the_job_is_retired() {
    let server = Server::builder(ServerKind::Redis70).clock(clock_in_june()).start();
    let views = Views::of(server.url());
    at(&views.servers, &format!("once --cron @daily --tz UTC {JOB} true")).run().code(0);
    server.clock().step_ms(300 * DAY_MS);
    views.agree("free", "free succeeded missed");
    assert_has(&at(&views.servers, "list").run().stdout, &["began 300 days ago"]);
    at(&views.servers, &format!("once --period retired {JOB} true")).run().code(0);
    assert!(!views.status(JOB).is_missed);
    server.clock().step_ms(8 * DAY_MS);
    views.agree("free", "free");
}
