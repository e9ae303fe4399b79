//! The dashboard's page in Chromium. A browser is slow to start, so each test takes it through
//! several steps.

mod chinese;
mod driver;
mod jobs;
mod locks;
mod navigation;
mod replicas;
mod servers;
mod translations;
mod wordings;

use std::{
    env,
    path::Path,
    process::{Command, Output},
};

use serde_json::{Value, json};
use tenure_testkit::cli::dashboard::{Dashboard, acquire, release};
use tenure_testkit::{Cluster, Server, ServerKind, Tenure};

use self::driver::{Browser, CONTROL, DOWN, ENTER, ESCAPE};
use crate::{TENURE, alone};

const KEYS: &str = "#locks td[data-column=key]";
const HOLDERS: &str = "#locks td[data-column=holder]";
const STATES: &str = "#locks td[data-column=state]";
const OUTCOMES: &str = "#locks td[data-column=job]";

#[test]
#[ignore = "needs Chromium and ChromeDriver"]
fn the_page_shows_the_locks_as_they_change_and_nothing_old_when_the_server_is_gone() {
    let _alone = alone();
    let server = Server::start(ServerKind::Redis70);
    let token = acquire(&server, "invoice", "web-2", "10m");
    acquire(&server, "backup", "web-3", "10m");
    let job = Tenure::to("once").server(&server);
    job.args(["--every", "1d", "--label", "cron-1", "report"]).sh("exit 3").run().code(3);
    let dashboard = Dashboard::start(&server);
    let browser = Browser::start();
    browser.open(&dashboard.url);
    browser.shows(KEYS, &["backup", "invoice", "report"]);

    sort_and_filter(&browser);
    follow_a_queue(&browser, &server, &token);
    see_the_last_run(&browser);
    read_the_findings_in_both_languages(&browser);
    assert_eq!(browser.errors(), json!([]));

    browser.click("#to-locks");
    browser.shows("#detail-key", &["report"]);
    server.kill();
    browser.shows("#outage h2", &["The server is unavailable"]);
    browser.shows("#locks, #filters a, #state, #last-run", &[]);
    server.start_again();
    acquire(&server, "invoice", "web-9", "10m");
    browser.mentions(HOLDERS, "web-9");
    dashboard.stop();
    browser.shows("#outage h2", &["The dashboard does not answer"]);
    browser.shows("#locks, #filters a, #detail", &[]);
}

fn sort_and_filter(browser: &Browser) {
    browser.shows("th[aria-sort]", &["Activity"]);
    browser.click("th[data-column=key] a");
    browser.shows("th[aria-sort]", &["Key"]);
    browser.click("th[data-column=key] a");
    browser.shows(KEYS, &["report", "invoice", "backup"]);
    browser.click("#only-free");
    browser.shows(KEYS, &["report"]);
    browser.click("#filter");
    browser.press("web-2".chars());
    browser.mentions(".empty", "No lock matches");
    browser.click("#only-all");
    browser.shows(KEYS, &["invoice"]);
    // The URL has all of it.
    browser.reload();
    browser.shows(KEYS, &["invoice"]);
    assert_eq!(browser.evaluate("document.getElementById('filter').value"), "web-2");
    browser.press(['/', ESCAPE]);
    browser.shows(KEYS, &["report", "invoice", "backup"]);
}

/// Only by the keyboard.
fn follow_a_queue(browser: &Browser, server: &Server, token: &str) {
    browser.press([DOWN, DOWN, ENTER]);
    browser.shows("#detail:focus #detail-key", &["invoice"]);
    let wait = |label| {
        let run =
            Tenure::to("run").server(server).args(["--label", label, "invoice", "sleep", "300"]);
        run.start()
    };
    let first = wait("web-7");
    browser.shows("#queue .name", &["web-7"]);
    let second = wait("web-5");
    browser.shows("#queue .name", &["web-7", "web-5"]);
    drop(second);
    release(server, "invoice", token);
    browser.shows("#detail dd .name[title^=web]", &["web-7"]);
    browser.mentions("#changes li:first-child", "web-7");
    browser.mentions("#changes li:last-child", "web-2");
    drop(first);
    browser.press([ESCAPE]);
    browser.shows("#detail", &[]);
    browser.shows("#locks a:focus", &["invoice"]);
}

fn see_the_last_run(browser: &Browser) {
    browser.click("#locks td[data-column=state]");
    browser.shows("#last-run .badge, #last-run .name", &["Failed", "cron-1"]);
    browser.mentions("#last-run dl div", "Exit code\n3");
}

/// The server of a test has no append-only file.
fn read_the_findings_in_both_languages(browser: &Browser) {
    let background = || browser.evaluate("getComputedStyle(document.body).backgroundColor");
    let before = background();
    browser.click("#theme");
    let chosen = background();
    assert_ne!(chosen, before);
    browser.click("#to-servers");
    browser.mentions("#findings li", "appendfsync always");
    browser.mentions("#nodes td", "Redis");
    browser.mentions("#findings li", "What to do: run CONFIG SET appendonly yes, ");
    browser.mentions("#findings code", "CONFIG SET appendonly yes");
    assert_no_backticks(browser);
    assert_labels_are_apart_from_values(browser);
    browser.click("#language");
    browser.mentions("#findings li", "写入不会立即刷盘");
    browser.mentions("#findings li", "建议：执行 CONFIG SET appendonly yes");
    assert_labels_are_apart_from_values(browser);
    browser.reload();
    browser.shows("#verdict h2", &["当前部署存在风险"]);
    assert_eq!(browser.evaluate("document.documentElement.lang"), "zh-CN");
    assert_eq!(background(), chosen);
    browser.click("#language");
    browser.shows("#to-locks", &["Locks"]);
}

#[track_caller]
fn assert_no_backticks(browser: &Browser) {
    let page = browser.texts("main").concat();
    assert!(!page.contains('`'), "{page}");
}

/// Measures the page Servers in its own font, and in one that is wider than any system's.
#[track_caller]
fn assert_labels_are_apart_from_values(browser: &Browser) {
    const SMALLEST_GAP: &str = "Math.min(
        ...[...document.querySelectorAll('#verdict dt, #findings .badge')].map((label) => {
            const text = document.createRange();
            text.selectNodeContents(label);
            const value = label.nextElementSibling.getBoundingClientRect();
            return value.left - text.getBoundingClientRect().right;
        }))";
    for spacing in ["8px", ""] {
        browser.evaluate(&format!("document.body.style.letterSpacing = '{spacing}'"));
        let gap = browser.evaluate(SMALLEST_GAP).as_f64().unwrap();
        assert!(gap >= 12.0, "{gap} px, with a letter spacing of {spacing:?}");
    }
}

#[test]
#[ignore = "needs Chromium and ChromeDriver"]
fn an_error_shows_its_commands_as_code_in_both_languages() {
    let _alone = alone();
    let server = Server::builder(ServerKind::Redis70).tcp().start();
    // The error about the wrong scheme quotes the right address.
    let dashboard = Dashboard::with(&server.url().replace("redis://", "redis-cluster://"), &[]);
    let browser = Browser::start();
    browser.open(&format!("{}#view=servers", dashboard.url));
    for heading in ["Locks", "锁"] {
        browser.shows("#to-locks", &[heading]);
        browser.shows("#outage code", &[&server.url()]);
        browser.mentions("#findings code", &server.url());
        assert_no_backticks(&browser);
        browser.click("#language");
    }
    let message = json!("the key \"a`b`\" needs `<b>`, not `");
    let markup =
        format!("import('./format.js').then((it) => it.errorMessage({message}).innerHTML)");
    assert_eq!(browser.evaluate(&markup), "the key \"a`b`\" needs <code>&lt;b&gt;</code>, not `");
}

#[test]
#[ignore = "needs Chromium and ChromeDriver"]
fn the_list_shows_how_long_a_lock_is_held_at_every_width() {
    const HELD: &str = "document.querySelector('#locks td[data-column=held]')";
    let _alone = alone();
    let server = Server::start(ServerKind::Redis70);
    acquire(&server, "invoice", "web-2", "10m");
    let dashboard = Dashboard::start(&server);
    let browser = Browser::start();
    browser.open(&dashboard.url);
    browser.shows(KEYS, &["invoice"]);
    browser.mentions("#locks td[data-column=held]", "s");
    for width in [1280, 1024, 820, 360] {
        browser.set_width(width);
        let place = format!("{HELD}.getBoundingClientRect()");
        let is_whole = format!("{place}.width > 0 && {place}.right <= innerWidth");
        assert_eq!(browser.evaluate(&is_whole), true, "at {width} px");
    }
    let label = format!("getComputedStyle({HELD}, '::before').content");
    assert_eq!(browser.evaluate(&label), "\"Held for\"");
    browser.click("#language");
    browser.shows("#to-locks", &["锁"]);
    assert_eq!(browser.evaluate(&label), "\"已持有\"");
}

#[test]
#[ignore = "needs Chromium and ChromeDriver"]
fn markup_stays_text_and_copied_commands_name_exactly_their_key() {
    const MARKUP: &str = "<img src=x onerror=alert(1)>";
    const LABEL: &str = "</td><script>alert(2)</script>";
    let _alone = alone();
    let server = Server::start(ServerKind::Redis70);
    let prefix = "it's:";
    // In the order of the table.
    let keys = ["$(exit 9) `x` 'a' \"b\" *", "-n", MARKUP, "a\nb\u{202e}c", "b\\'; exit 9 #"];
    let tokens = keys.map(|key| acquire(&server, &format!("{prefix}{key}"), LABEL, "10m"));
    let dashboard = Dashboard::with(&server.url(), &["--prefix", prefix]);
    let browser = Browser::start();
    browser.open(&dashboard.url);
    browser.shows(HOLDERS, &[LABEL; 5]);
    let shown = browser.texts(KEYS);
    assert_eq!(shown[2], MARKUP);
    assert!(shown[3].is_ascii() && !shown[3].contains('\n'), "{shown:?}");

    for (index, key) in keys.into_iter().enumerate() {
        browser.click(&format!("#locks tbody tr:nth-child({}) a", index + 1));
        browser.shows("#detail-key", &[&shown[index]]);
        // The time until the browser had started may be a gap.
        browser.shows("#changes li:first-child .name", &[LABEL]);
        browser.shows("main img, main script", &[]);
        let status = json_of(&browser.texts(".command code")[0], &server);
        assert_eq!(status["key"], key);
        assert_eq!(status["holder"], LABEL);
    }

    release(&server, &format!("{prefix}{MARKUP}"), &tokens[2]);
    browser.shows("#locks tr:has([data-tone=free]) a", &[MARKUP]);

    let command = browser.texts(".command code").remove(0);
    browser.click("#copy-status");
    browser.shows("#copy-status", &["Copied"]);
    browser.press(['/']);
    browser.press_with(CONTROL, 'v');
    assert_eq!(browser.evaluate("document.getElementById('filter').value"), command.as_str());
    assert_eq!(browser.errors(), json!([]));
}

#[test]
#[ignore = "needs Chromium and ChromeDriver"]
fn a_phone_shows_the_deployment_its_jobs_and_what_a_dead_shard_leaves() {
    // The hash tags put the three jobs on three shards.
    const FAILED: &str = "{a}:backup:postgres:eu-west:nightly:full-with-verification";
    let _alone = alone();
    let cluster = Cluster::builder(ServerKind::Redis70).replicas(0);
    let cluster = cluster.args(["--cluster-require-full-coverage", "no"]).start();
    let once = |key| Tenure::to("once").url(&cluster.url()).args(["--every", "1d", key]);
    once(FAILED).sh("exit 3").run().code(3);
    once("{b}:report").sh("true").run().code(0);
    once("{c}:cleanup").sh("true").run().code(0);
    Tenure::to("acquire").url(&cluster.url()).args(["--ttl", "10m", "{b}:stock"]).run().code(0);
    let dashboard = Dashboard::with(&cluster.url(), &["--name", "prod-eu"]);
    let browser = Browser::start();
    browser.set_width(360);
    browser.open(&dashboard.url);
    browser.shows(KEYS, &[FAILED, "{b}:report", "{b}:stock", "{c}:cleanup"]);
    browser.shows("#deployment", &["prod-eu"]);
    assert_eq!(browser.evaluate("document.title"), "prod-eu · Locks · tenure");
    for part in ["[data-column=key] .name", "[data-tone=free]", "[data-tone=failed]"] {
        let place =
            format!("document.querySelector('#locks tbody {part}').getBoundingClientRect()");
        let is_whole = format!("{place}.width > 0 && {place}.right <= innerWidth");
        assert_eq!(browser.evaluate(&is_whole), true, "{part}");
    }

    browser.click("#to-jobs");
    browser.shows(OUTCOMES, &["Failed", "Succeeded", "Succeeded"]);
    browser.click("#only-failed_jobs");
    browser.shows(KEYS, &[FAILED]);
    browser.click("#only-missed_jobs");
    browser.mentions(".empty", "No job matches");
    browser.click("#only-all");

    let dead = cluster.primary_of("c");
    dead.kill();
    browser.shows("#outage h2", &["Some locks and jobs are unknown"]);
    browser.mentions("#outage .name", dead.url().trim_start_matches("redis://"));
    browser.shows(OUTCOMES, &["Failed", "Unknown", "Succeeded"]);
    browser.click("#outage a");
    browser.mentions("#findings li", "appendfsync always");
    assert_eq!(browser.errors(), json!([]));
}

#[cfg(feature = "cron")]
#[test]
#[ignore = "needs Chromium and ChromeDriver"]
fn a_job_that_stops_running_is_marked_and_found_by_its_filter() {
    const DAY_MS: i64 = 86_400_000;
    /// 2027-03-01T07:30Z.
    const SCHEDULED_MS: i64 = 1_803_886_200_000;
    let _alone = alone();
    let clock = tenure_testkit::Clock::new();
    clock.step_ms(SCHEDULED_MS - clock.now_us() / 1_000);
    let server = Server::builder(ServerKind::Redis70).clock(clock).start();
    for (key, cron) in [("daily", "30 8 * * *"), ("monthly", "30 8 1 * *")] {
        let once = Tenure::to("once").server(&server);
        once.args(["--cron", cron, "--tz", "Europe/Berlin", key, "true"]).run().code(0);
    }
    let dashboard = Dashboard::start(&server);
    let browser = Browser::start();
    browser.open(&format!("{}#view=jobs", dashboard.url));
    browser.shows("td[data-column=next_run] .note", &["2027-03-02 08:30", "2027-04-01 08:30"]);
    browser.shows("td[data-column=missed]", &["None", "None"]);

    server.clock().step_ms(DAY_MS + DAY_MS / 2);
    browser.shows("#to-jobs .badge", &["1"]);
    browser.click("#only-missed_jobs");
    browser.shows(KEYS, &["daily"]);
    browser.shows("td[data-column=missed] .note", &["2027-03-02 08:30"]);
    browser.click("#language");
    browser.shows("#locks .badge", &["成功", "已错过"]);

    Tenure::to("retire").server(&server).args(["daily"]).run().code(0);
    browser.click("#only-all");
    browser.shows("#locks [data-tone=retired]", &["已下线"]);
    browser.shows("#locks [data-tone=succeeded]", &["成功"]);
    assert_eq!(browser.errors(), json!([]));
}

/// Gives a shell the command `tenure status` of the page, with `--json`.
fn json_of(command: &str, server: &Server) -> Value {
    let output = pasted(&command.replacen("status", "status --json", 1), server);
    serde_json::from_slice(&output.stdout).unwrap()
}

/// Runs a command of the page in a shell that has a prefix of its own, and expects a success.
fn pasted(command: &str, server: &Server) -> Output {
    let programs = Path::new(TENURE).parent().unwrap();
    let mut shell = Command::new("bash");
    shell.arg("-c").arg(command).env("TENURE_PREFIX", "shell:");
    shell.env("PATH", format!("{}:{}", programs.display(), env::var("PATH").unwrap()));
    let output = shell.env("TENURE_SERVERS", server.url()).output().unwrap();
    assert!(output.status.success(), "{command}: {output:?}");
    output
}
