//! What is in view after the user has sorted, filtered, changed the view or opened an address.

use serde_json::json;
use tenure_testkit::cli::{at, dashboard::Dashboard};
use tenure_testkit::{Server, ServerKind};

use super::{KEYS, OUTCOMES, driver::Browser};
use crate::alone;

const FIRST_ROW: &str = "#locks tbody tr";
const OPEN_ROW: &str = "#locks tr[aria-current]";

#[test]
#[ignore = "needs Chromium and ChromeDriver"]
fn new_rows_are_shown_from_their_top_and_an_address_shows_its_open_lock() {
    let _alone = alone();
    let server = Server::start(ServerKind::Redis70);
    for number in 100..300 {
        server.cmd(&["SET", &format!("order:{number}"), "token", "EX", "600"]);
    }
    // The jobs fill more than a screen too.
    at(&server.url(), "once --every 1d broken false").run().code(1);
    for number in 10..40 {
        at(&server.url(), &format!("once --every 1d job-{number} true")).run().code(0);
    }
    let dashboard = Dashboard::with(&server.url(), &["*"]);
    let browser = Browser::start();
    browser.set_width(1280);

    // The address lacks the page, as if the table had grown since it was shared.
    browser.open(&format!("{}#lock={}", dashboard.url, hex::encode("order:250")));
    browser.shows(&format!("{OPEN_ROW} a"), &["order:250"]);
    assert!(browser.is_on_screen(OPEN_ROW));
    browser.click("#previous");
    browser.mentions(KEYS, "broken");
    browser.click("#close");
    browser.shows("#detail", &[]);

    sort_and_change_the_view(&browser);
    filter_and_change_the_view(&browser);
    assert_eq!(browser.errors(), json!([]));
}

fn sort_and_change_the_view(browser: &Browser) {
    let scroll_down = || {
        browser.evaluate("document.querySelector('#locks tbody').lastChild.scrollIntoView()");
        assert!(!browser.is_on_screen(FIRST_ROW));
    };
    // The table scrolls with the page at the first width, and by itself at the second.
    for (width, column, heading) in [(844, "key", "Key"), (1280, "state", "State")] {
        browser.set_width(width);
        scroll_down();
        // The driver's own click would scroll.
        browser.evaluate(&format!("document.querySelector('th[data-column={column}] a').click()"));
        browser.shows("th[aria-sort]", &[heading]);
        assert!(browser.is_on_screen(FIRST_ROW), "at {width} px");
    }
    scroll_down();
    browser.click("#to-jobs");
    assert_eq!(browser.first_texts(OUTCOMES)[0], "Failed");
    assert!(browser.is_on_screen(FIRST_ROW));
}

fn filter_and_change_the_view(browser: &Browser) {
    browser.click("#to-locks");
    browser.shows("#only-all b", &["231"]);
    browser.click("#filter");
    browser.press("-1".chars());
    browser.shows("#only-all b, #only-undecided b, #only-free b", &["10", "0", "10"]);
    browser.click("#to-jobs");
    browser.shows("#only-all b, #only-failed_jobs b", &["10", "0"]);
    // The tab still warns of the job that the filter hides.
    browser.shows("#to-jobs .badge", &["1"]);
}
