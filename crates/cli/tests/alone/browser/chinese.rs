//! The page in Chinese, where the dashboard's answers are in English.

use std::{
    fs::{self, Permissions},
    os::unix::fs::PermissionsExt as _,
};

use tenure_testkit::cli::{at, dashboard::Dashboard};
use tenure_testkit::{Deployment, Server, ServerKind, Setup, TempDir};

use super::{HOLDERS, driver::Browser, replicas::pair};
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
    assert_is_chinese(&browser, "#verdict");
    assert_findings_are_chinese(&browser);

    dashboard.running.pause();
    browser.mentions("#outage", "请求超时");
    drop(dashboard);
    browser.mentions("#outage", "连接失败");
    assert_is_chinese(&browser, "main");
}

#[test]
#[ignore = "needs Chromium and ChromeDriver"]
fn real_findings_have_their_reason_and_their_own_advice_in_chinese() {
    let _alone = alone();
    let (primary, replica) = pair();
    for user in ["app on >pw ~* &* +@all -config", "lister on >pw ~* +@read +time +info"] {
        let command: Vec<_> = ["ACL", "SETUSER"].into_iter().chain(user.split(' ')).collect();
        assert!(primary.cmd(&command).is_ok() && replica.cmd(&command).is_ok());
    }
    let login = |login: &str| primary.url().replace("://", &format!("://{login}@"));
    let dir = TempDir::new();
    let file = dir.path().join("password");
    fs::write(&file, "pw").unwrap();
    fs::set_permissions(&file, Permissions::from_mode(0o644)).unwrap();
    let with_file = format!("{}?password_file={}", login("app"), file.display());
    let quorum = Deployment::builder(Setup::Quorum(3)).kind(ServerKind::Redis70).start();
    let browser = Browser::start();
    let read = |address: &str, words: &[&str]| {
        let dashboard = Dashboard::with(address, &[]);
        browser.open(&format!("{}#view=servers", dashboard.url));
        // The browser remembers the language for each port, and a port may come up again.
        if browser.first_texts("#language") == ["中文"] {
            browser.click("#language");
        }
        for words in words {
            browser.mentions("#findings li", words);
        }
        assert_findings_are_chinese(&browser);
        dashboard
    };

    for (address, words) in [
        (with_file, &["当前用户无权执行 CONFIG", "请对它执行 chmod o-r"][..]),
        (login("lister:pw"), &["当前用户无权试加锁"]),
        (format!("{}?replicas=1", primary.url()), &["服务器只显示已连接的副本"]),
        (quorum.url(), &["它是新服务器，或数据被删除过；还要等 ", "执行 tenure init"]),
    ] {
        let _dashboard = read(&address, words);
        assert_has_no_quotation(&browser);
    }
    read(&login("app:wrong"), &["原始信息：“WRONGPASS", "建议：检查用户名和密码"]);
    read(&replica.url(), &["是只读副本", "建议：改用主节点的地址"]);
    replica.kill();
    let _dashboard = read(&format!("{}?replicas=1", primary.url()), &["已连接的副本只有 0 个"]);
    assert_has_no_quotation(&browser);
}

/// Expects Chinese findings that quote no English either, since no server has sent any.
#[track_caller]
pub(super) fn assert_has_no_quotation(browser: &Browser) {
    assert_findings_are_chinese(browser);
    let shown = browser.texts("#findings").concat();
    assert!(!shown.contains('“'), "{shown}");
}

#[track_caller]
fn assert_findings_are_chinese(browser: &Browser) {
    browser.first_texts("#findings");
    let shown = browser.text_without("#findings li p:not(.note)", "code").join("\n");
    assert!(!has_english(&shown), "{shown}");
}

#[track_caller]
fn assert_is_chinese(browser: &Browser, selector: &str) {
    let shown = browser.first_texts(selector).join("\n");
    assert!(!has_english(&shown), "{shown}");
}

/// Whether two English words follow each other outside of quotation marks, apart from a few terms.
pub(super) fn has_english(text: &str) -> bool {
    const TERMS: [&str; 5] =
        ["fence key", "fencing token", "hash tag", "tenure dashboard", "tenure doctor"];
    let unquoted: String = text.to_lowercase().split(['“', '”']).step_by(2).collect();
    let text = TERMS.iter().fold(unquoted, |text, term| text.replace(term, ""));
    let is_between_words = |three: &[u8]| {
        three[0].is_ascii_alphabetic() && three[1] == b' ' && three[2].is_ascii_alphabetic()
    };
    text.as_bytes().windows(3).any(is_between_words)
}
