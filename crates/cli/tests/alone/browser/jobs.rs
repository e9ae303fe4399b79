//! The view of jobs.

use serde_json::json;
use tenure_testkit::cli::{assert_has, at, dashboard::Dashboard};
use tenure_testkit::{Server, ServerKind};

use super::{KEYS, OUTCOMES, driver::Browser};
use crate::alone;

#[test]
#[ignore = "needs Chromium and ChromeDriver"]
fn jobs_whose_records_are_gone_stay_on_the_page() {
    let _alone = alone();
    let server = Server::start(ServerKind::Redis70);
    let run = |key| at(&server.url(), "once --every 1d").args([key, "true"]).run().code(0);
    for key in ["a", "b", "c"] {
        run(key);
    }
    let dashboard = Dashboard::start(&server);
    let browser = Browser::start();
    browser.open(&format!("{}#view=jobs&sort=job", dashboard.url));
    browser.shows(OUTCOMES, &["Succeeded"; 3]);

    server.restart_empty();
    browser.mentions("#vanished", "The records of 3 jobs are gone");
    browser.shows(OUTCOMES, &["Vanished"; 3]);
    browser.shows("#to-jobs .badge", &["3"]);
    assert_has(&dashboard.text("metrics"), &["\ntenure_vanished_jobs 3\n"]);

    run("a");
    at(&server.url(), "retire b").run().code(0);
    browser.shows(OUTCOMES, &["Vanished", "Succeeded", "Retired"]);
    browser.click("#only-vanished_jobs");
    browser.shows(KEYS, &["c"]);
    browser.click("#locks tbody a");
    browser.mentions("#last-run", "Its record is gone");
    assert_eq!(browser.errors(), json!([]));
}

#[test]
#[ignore = "needs Chromium and ChromeDriver"]
fn an_overdue_job_counts_as_missed_and_shows_its_period() {
    let _alone = alone();
    let server = Server::builder(ServerKind::Redis70).shim().start();
    at(&server.url(), "once --every 1d daily true").run().code(0);
    at(&server.url(), "once --every 10s poll true").run().code(0);
    let dashboard = Dashboard::start(&server);
    let browser = Browser::start();
    browser.open(&format!("{}#view=jobs&sort=job", dashboard.url));
    browser.shows(KEYS, &["daily", "poll"]);

    server.clock().step_ms(6 * 60_000);
    browser.shows("#to-jobs .badge", &["1"]);
    browser.shows(KEYS, &["poll", "daily"]);
    browser.shows("td[data-column=schedule]", &["about every 10s", "about every 1d"]);
    browser.click("#only-missed_jobs");
    browser.shows(KEYS, &["poll"]);
    browser.click("#locks tbody a");
    browser.shows("#schedule dd", &["about every 10s", "Overdue"]);
    // The two states have an alert each.
    let gauges = ["\ntenure_missed_jobs 0\n", "\ntenure_overdue_jobs 1\n"];
    assert_has(&dashboard.text("metrics"), &gauges);
}

#[cfg(feature = "cron")]
#[test]
#[ignore = "needs Chromium and ChromeDriver"]
fn a_phone_shows_the_zone_of_each_time_and_the_details_from_their_top() {
    use tenure_testkit::cli::dashboard::acquire;

    const ZONE: &str = "America/Argentina/Buenos_Aires";
    let _alone = alone();
    let server = Server::start(ServerKind::Redis70);
    for number in 10..22 {
        let line = format!("once --force --cron @yearly --tz {ZONE} job-{number} true");
        at(&server.url(), &line).run().code(0);
    }
    // The details of a held lock are taller than the screen.
    for key in ["job-20", "job-21"] {
        acquire(&server, key, "me", "10m");
    }
    let dashboard = Dashboard::start(&server);
    let browser = Browser::start();
    browser.set_width(390);
    browser.open(&format!("{}#view=jobs", dashboard.url));
    browser.until(KEYS, |keys| keys.len() == 12);
    browser.mentions("td[data-column=next_run]", &format!("-01-01 00:00 {ZONE}"));
    assert!(browser.is_on_screen("td[data-column=next_run] .zone"));

    for (row, key) in [(12, "job-21"), (11, "job-20")] {
        browser.click(&format!("#locks tbody tr:nth-child({row}) a"));
        browser.shows("#detail:focus #detail-key", &[key]);
        assert!(browser.is_on_screen("#detail-key") && browser.is_on_screen("#close"), "{key}");
        assert!(!browser.is_on_screen("#detail"), "{key}");
    }
}

#[cfg(feature = "cron")]
#[test]
#[ignore = "needs Chromium and ChromeDriver"]
fn no_schedule_is_cut_off_and_a_period_has_its_whole_unit() {
    let _alone = alone();
    let server = Server::start(ServerKind::Redis70);
    for (key, zone) in [("a", "America/Los_Angeles"), ("b", "America/Argentina/Buenos_Aires")] {
        let line = format!("once --force --cron @yearly --tz {zone} {key} true");
        at(&server.url(), &line).run().code(0);
    }
    at(&server.url(), "once --every 1m c true").run().code(0);
    let dashboard = Dashboard::start(&server);
    let browser = Browser::start();
    browser.open(&format!("{}#view=jobs", dashboard.url));
    browser.shows(KEYS, &["a", "b", "c"]);
    for period in ["about every 1m", "约每 1 分钟一次"] {
        browser.mentions("td[data-column=schedule]", period);
        for width in [390, 844, 1280] {
            browser.set_width(width);
            // The label of a host may be of any length, and has its whole text as a title.
            let cut = browser.cut_off("#locks td:not([data-column=ran_by])");
            assert_eq!(cut, json!([]), "at {width} px");
        }
        browser.click("#language");
    }
}
