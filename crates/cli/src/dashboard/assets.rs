//! The files of the page, which are part of the program.

/// The path, the media type and the content of each file.
pub(super) const ASSETS: &[(&str, &str, &str)] = &[
    ("/", "text/html; charset=utf-8", include_str!("assets/index.html")),
    ("/style.css", "text/css; charset=utf-8", include_str!("assets/style.css")),
    ("/icon.svg", "image/svg+xml", include_str!("assets/icon.svg")),
    ("/api.js", SCRIPT, include_str!("assets/api.js")),
    ("/commands.js", SCRIPT, include_str!("assets/commands.js")),
    ("/detail.js", SCRIPT, include_str!("assets/detail.js")),
    ("/dom.js", SCRIPT, include_str!("assets/dom.js")),
    ("/en.js", SCRIPT, include_str!("assets/en.js")),
    ("/format.js", SCRIPT, include_str!("assets/format.js")),
    ("/jobs.js", SCRIPT, include_str!("assets/jobs.js")),
    ("/keyboard.js", SCRIPT, include_str!("assets/keyboard.js")),
    ("/main.js", SCRIPT, include_str!("assets/main.js")),
    ("/preferences.js", SCRIPT, include_str!("assets/preferences.js")),
    ("/route.js", SCRIPT, include_str!("assets/route.js")),
    ("/scroll.js", SCRIPT, include_str!("assets/scroll.js")),
    ("/servers.js", SCRIPT, include_str!("assets/servers.js")),
    ("/status.js", SCRIPT, include_str!("assets/status.js")),
    ("/table.js", SCRIPT, include_str!("assets/table.js")),
    ("/timeline.js", SCRIPT, include_str!("assets/timeline.js")),
    ("/zh-doctor.js", SCRIPT, include_str!("assets/zh-doctor.js")),
    ("/zh-failures.js", SCRIPT, include_str!("assets/zh-failures.js")),
    ("/zh-phrases.js", SCRIPT, include_str!("assets/zh-phrases.js")),
    ("/zh.js", SCRIPT, include_str!("assets/zh.js")),
];

const SCRIPT: &str = "text/javascript; charset=utf-8";
