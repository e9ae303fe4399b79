//! The page in Chinese, where the dashboard's answers are in English.

use tenure_testkit::cli::{at, dashboard::Dashboard};
use tenure_testkit::{Server, ServerKind};

use super::{HOLDERS, driver::Browser};
use crate::alone;

#[test]
#[ignore = "needs Chromium and ChromeDriver"]
fn the_chinese_page_has_english_only_in_quotations() {
    let _alone = alone();
    let server = Server::builder(ServerKind::Redis70).tcp().start();
    let name = format!("127.0.0.1:{}", server.port().unwrap());
    at(&server.url(), "run --min-hold 10m --label web-1 a true").run().code(0);
    at(&server.url(), "once --every 1d --label web-2 b true").run().code(0);
    server.cmd(&["SET", "{b}:tenure.fence", "junk"]);
    let dashboard = Dashboard::start(&server);
    let browser = Browser::start();
    browser.open(&dashboard.url);
    browser.click("#language");

    browser.click("#lock-61 a");
    browser.mentions("#state", "冷却中");
    assert_eq!(browser.texts(HOLDERS)[0], "web-1");
    browser.mentions("#changes li", "冷却中");
    assert_is_chinese(&browser, "#locks, #detail > :not(#commands)");
    browser.click("#lock-62 a");
    browser.shows("#reason", &["fence key 中存放的不是有效的 fencing token"]);
    assert_is_chinese(&browser, "#locks, #detail > :not(#commands)");

    let frozen = server.freeze_process();
    browser.mentions("#outage", "没有按时响应");
    assert_is_chinese(&browser, "#outage");
    server.kill();
    drop(frozen);
    let refused = format!("服务器 {name} 无法访问（原始信息：“");
    browser.mentions("#outage", &refused);
    assert_is_chinese(&browser, "#outage");
    browser.click("#outage a");
    browser.mentions("#findings", &refused);
    assert_is_chinese(&browser, "#verdict, #findings li p:not(.note)");

    dashboard.running.pause();
    browser.mentions("#outage", "请求超时");
    drop(dashboard);
    browser.mentions("#outage", "连接失败");
    assert_is_chinese(&browser, "main");
}

/// Expects no two English words in a row outside of quotation marks, apart from a few terms.
#[track_caller]
fn assert_is_chinese(browser: &Browser, selector: &str) {
    const TERMS: [&str; 4] = ["fence key", "fencing token", "tenure dashboard", "tenure doctor"];
    let shown = browser.first_texts(selector).join("\n").to_lowercase();
    let unquoted: String = shown.split(['“', '”']).step_by(2).collect();
    let text = TERMS.iter().fold(unquoted, |text, term| text.replace(term, ""));
    let is_between_words = |three: &[u8]| {
        three[0].is_ascii_alphabetic() && three[1] == b' ' && three[2].is_ascii_alphabetic()
    };
    assert!(!text.as_bytes().windows(3).any(is_between_words), "{shown}");
}
