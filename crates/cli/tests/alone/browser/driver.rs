//! A headless Chromium, controlled over HTTP through chromedriver.

use std::{
    fs::{self, File},
    thread,
    time::{Duration, Instant},
};

use rustix::process::geteuid;
use serde_json::{Value, json};
use tenure_testkit::cli::{PATIENCE, in_a_session, start_session};
use tenure_testkit::{Process, TempDir, eventually};
use ureq::Agent;

// Keys, as the driver encodes them.
pub(super) const CONTROL: char = '\u{e009}';
pub(super) const DOWN: char = '\u{e015}';
pub(super) const ENTER: char = '\u{e007}';
pub(super) const ESCAPE: char = '\u{e00c}';

/// A browser with one page. Dropping it ends the browser.
pub(super) struct Browser {
    driver: Process,
    agent: Agent,
    /// The URL below which the driver takes commands.
    session: String,
    _home: TempDir,
}

impl Browser {
    pub(super) fn start() -> Self {
        // The driver picks a free port of IPv6, and gives up if that of IPv4 is taken.
        let browser = (0..5).find_map(|_| Self::start_if_port_is_free());
        browser.unwrap_or_else(|| panic!("chromedriver finds no free port"))
    }

    fn start_if_port_is_free() -> Option<Self> {
        let home = TempDir::new();
        let log = home.path().join("log");
        let output = File::create(&log).unwrap();
        let mut command = in_a_session();
        command.args(["chromedriver", "--port=0"]);
        command.stdout(output.try_clone().unwrap()).stderr(output);
        // The driver makes a new profile there.
        command.env("HOME", home.path()).env("TMPDIR", home.path());
        let config = Agent::config_builder()
            .http_status_as_error(false)
            .proxy(None)
            .timeout_global(Some(4 * PATIENCE));
        let mut browser = Self {
            driver: start_session(&mut command),
            agent: config.build().into(),
            session: String::new(),
            _home: home,
        };
        let mut port = None;
        eventually(PATIENCE, "chromedriver listens", || {
            let has_ended = browser.driver.has_ended();
            let said = fs::read_to_string(&log).unwrap();
            let is_broken = has_ended && !said.contains("port not available");
            assert!(!is_broken, "{said}\n`cargo xtask rust --install` installs chromedriver");
            port = port_in(&said);
            has_ended || port.is_some()
        });
        browser.session = format!("http://127.0.0.1:{}/session", port?);
        let session = browser.post("", &capabilities());
        browser.session += &format!("/{}", session["sessionId"].as_str().unwrap());
        Some(browser)
    }

    pub(super) fn open(&self, url: &str) {
        self.post("/url", &json!({ "url": url }));
    }

    pub(super) fn reload(&self) {
        self.post("/refresh", &json!({}));
    }

    /// Sets the page's width in pixels. Unlike a window, the page can be as narrow as a phone.
    pub(super) fn set_width(&self, width: u32) {
        let screen =
            json!({ "width": width, "height": 740, "deviceScaleFactor": 1, "mobile": false });
        let command = json!({ "cmd": "Emulation.setDeviceMetricsOverride", "params": screen });
        self.post("/goog/cdp/execute", &command);
    }

    /// The value of an expression of JavaScript.
    pub(super) fn evaluate(&self, expression: &str) -> Value {
        self.post("/execute/sync", &json!({ "script": format!("return {expression}"), "args": [] }))
    }

    /// The visible text of each element that a selector of CSS matches.
    pub(super) fn texts(&self, selector: &str) -> Vec<String> {
        let all = format!("[...document.querySelectorAll({})]", json!(selector));
        serde_json::from_value(self.evaluate(&format!("{all}.map((e) => e.innerText)"))).unwrap()
    }

    /// The text of each matching element, without that of the descendants that match `left_out`.
    pub(super) fn text_without(&self, selector: &str, left_out: &str) -> Vec<String> {
        let texts = self.evaluate(&format!(
            "[...document.querySelectorAll({})].map((element) => {{
                const copy = element.cloneNode(true);
                copy.querySelectorAll({}).forEach((it) => it.replaceWith('…'));
                return copy.textContent;
            }})",
            json!(selector),
            json!(left_out)
        ));
        serde_json::from_value(texts).unwrap()
    }

    /// The texts of the matching elements that are too narrow for them, or reach beyond the screen.
    #[track_caller]
    pub(super) fn cut_off(&self, selector: &str) -> Value {
        self.first_texts(selector);
        self.evaluate(&format!(
            "[...document.querySelectorAll({})]
                .filter((it) => it.scrollWidth > it.clientWidth
                    || it.getBoundingClientRect().right > innerWidth)
                .map((it) => it.innerText)",
            json!(selector)
        ))
    }

    /// Waits until the matching elements have exactly these texts.
    #[track_caller]
    pub(super) fn shows(&self, selector: &str, expected: &[&str]) {
        self.until(selector, |texts| texts == expected);
    }

    /// Waits until a matching element contains these words.
    #[track_caller]
    pub(super) fn mentions(&self, selector: &str, words: &str) {
        self.until(selector, |texts| texts.iter().any(|text| text.contains(words)));
    }

    /// Waits for matching elements, and returns the first texts that they are seen to have.
    #[track_caller]
    pub(super) fn first_texts(&self, selector: &str) -> Vec<String> {
        self.until(selector, |texts| !texts.is_empty())
    }

    /// Whether the first matching element is visible, and wholly on the screen.
    pub(super) fn is_on_screen(&self, selector: &str) -> bool {
        let place = format!("document.querySelector({}).getBoundingClientRect()", json!(selector));
        let is_inside = "(it) => it.width > 0 && it.left >= 0 && it.right <= innerWidth
            && it.top >= 0 && it.bottom <= innerHeight";
        self.evaluate(&format!("({is_inside})({place})")) == true
    }

    /// Waits for an element, and clicks on it.
    #[track_caller]
    pub(super) fn click(&self, selector: &str) {
        self.first_texts(selector);
        let found = self.post("/element", &json!({ "using": "css selector", "value": selector }));
        let id = found["element-6066-11e4-a52e-4f735466cecf"].as_str().unwrap();
        self.post(&format!("/element/{id}/click"), &json!({}));
    }

    /// Presses one key after the other.
    pub(super) fn press(&self, keys: impl IntoIterator<Item = char>) {
        self.strike(keys.into_iter().flat_map(|key| [("keyDown", key), ("keyUp", key)]));
    }

    /// Presses a key while another is down.
    pub(super) fn press_with(&self, modifier: char, key: char) {
        self.strike([("keyDown", modifier), ("keyDown", key), ("keyUp", key), ("keyUp", modifier)]);
    }

    /// The errors in the console since the last call, such as exceptions and violations of the
    /// Content-Security-Policy.
    pub(super) fn errors(&self) -> Value {
        self.post("/se/log", &json!({ "type": "browser" }))
    }

    fn strike(&self, strokes: impl IntoIterator<Item = (&'static str, char)>) {
        let actions = strokes.into_iter().map(|(what, key)| json!({ "type": what, "value": key }));
        let actions: Vec<_> = actions.collect();
        let keyboard = json!({ "type": "key", "id": "keyboard", "actions": actions });
        self.post("/actions", &json!({ "actions": [keyboard] }));
    }

    /// Waits until the texts of the matching elements are right, and returns them. Unlike
    /// `eventually`, it fails with what the page shows instead.
    #[track_caller]
    pub(super) fn until(
        &self,
        selector: &str,
        is_right: impl Fn(&[String]) -> bool,
    ) -> Vec<String> {
        let started = Instant::now();
        loop {
            let texts = self.texts(selector);
            if is_right(&texts) {
                return texts;
            }
            assert!(started.elapsed() < PATIENCE, "{selector}: {texts:?}\n{}", self.errors());
            // Leaves the processor to the browser.
            thread::sleep(Duration::from_millis(50));
        }
    }

    fn post(&self, path: &str, body: &Value) -> Value {
        let request = self.agent.post(format!("{}{path}", self.session));
        let mut response = request.content_type("application/json").send(body.to_string()).unwrap();
        let text = response.body_mut().read_to_string().unwrap();
        assert!(response.status().is_success(), "{path} {body}: {text}");
        serde_json::from_str::<Value>(&text).unwrap()["value"].take()
    }
}

/// The port that the driver has chosen, once it says so.
fn port_in(log: &str) -> Option<u16> {
    let (_, rest) = log.split_once("started successfully on port ")?;
    rest.split_once('.')?.0.parse().ok()
}

fn capabilities() -> Value {
    let mut flags = vec![
        "--headless",
        "--disable-gpu",
        "--disable-dev-shm-usage",
        "--window-size=1500,1000",
        "--accept-lang=en",
        // Otherwise half of its start goes to an address bar that nobody sees.
        "--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup",
        // It connects to nothing but the dashboard.
        "--disable-background-networking",
        "--disable-component-update",
        "--disable-quic",
        "--disable-sync",
        "--no-first-run",
        "--no-proxy-server",
        "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    ];
    if geteuid().is_root() {
        // Chromium does not start as root with its sandbox.
        flags.push("--no-sandbox");
    }
    json!({ "capabilities": { "alwaysMatch": {
        "goog:chromeOptions": { "args": flags },
        "goog:loggingPrefs": { "browser": "SEVERE" },
    } } })
}
