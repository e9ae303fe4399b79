//! All views mark a lock that is overloaded or keeps changing hands, and a job that is retired.

use std::{
    sync::mpsc::{self, RecvTimeoutError},
    thread,
    time::Duration,
};

use serde_json::{Value, json};
use tenure_testkit::cli::{PATIENCE, assert_has, at, objects, rows, until_status};
use tenure_testkit::{Clock, Server, ServerKind, TempDir, eventually};

use super::{Dashboard, acquire, column, details};

fn status(servers: &str, key: &str) -> Value {
    at(servers, "status --json").args([key]).run().stdout.parse().unwrap()
}

#[test]
fn an_overloaded_lock_is_marked_in_all_views_until_five_seconds_after_its_draws() {
    let clock = Clock::new();
    let server = Server::builder(ServerKind::Redis70).clock(clock.clone()).start();
    let url = server.url();
    let _waiters = ["calm", "sale"].map(|key| {
        acquire(&server, key, "holder", "1h");
        let waiter = at(&url, &format!("run --label patient {key} true")).start();
        until_status(&url, key, "patient waits");
        waiter
    });
    clock.freeze();
    let ends_ms = (clock.now_us() / 1_000 + 4_000) / 10 * 10;
    let set_overload = |key: &str, digit: i64| {
        let score = (8_000_000_000_000_000 + ends_ms + digit).to_string();
        server.cmd(&["ZADD", &format!("{{{key}}}:tenure.queue"), &score, "!overload"]);
    };
    let marks = || column(&objects(&url, "").into(), "overloaded");
    set_overload("calm", 7);
    set_overload("sale", 8);
    assert_eq!(marks(), json!([false, true]));
    let sale = rows(&url, "sale").remove(0);
    assert_eq!([&sale[5], &sale[9]], ["1+", "overloaded"]);
    assert_eq!(status(&url, "sale")["overloaded"], true);
    assert_eq!(status(&url, "calm")["overloaded"], false);
    assert_has(&at(&url, "status sale").run().code(0).stdout, &["\noverloaded: "]);
    let dashboard = Dashboard::start(&server);
    assert_eq!(dashboard.until_complete()["counts"]["overloaded"], 1);
    for query in ["sort=activity", "sort=waiting&order=desc", "state=overloaded"] {
        assert_eq!(dashboard.json(&format!("api/locks?{query}"))["locks"][0]["key"], "sale");
    }
    assert_has(&dashboard.text("metrics"), &["\ntenure_overloaded_locks 1\n"]);

    clock.step_ms(8_900);
    assert_eq!(marks(), json!([false, true]));
    clock.step_ms(200);
    assert_eq!(marks(), json!([false, false]));
}

/// Leaves what very short holds would: a free lock whose fencing token follows the clock.
fn keep_granting(server: &Server, key: &str, until_dropped: &mpsc::Receiver<()>) {
    let grant = "local now = redis.call('TIME')
        redis.call('SET', KEYS[1], string.format('%d%06d', now[1], now[2]), 'EX', 600)";
    let fence = format!("{{{key}}}:tenure.fence");
    while until_dropped.recv_timeout(Duration::from_millis(10)) == Err(RecvTimeoutError::Timeout) {
        assert!(server.cmd(&["EVAL", grant, "1", &fence]).is_nil());
    }
}

#[test]
fn a_lock_with_many_short_holds_is_not_called_free() {
    let server = &Server::start(ServerKind::Redis70);
    let url = server.url();
    acquire(server, "calm", "holder", "1h");
    let dashboard = Dashboard::start(server);
    thread::scope(|scope| {
        let (_granting, dropped) = mpsc::channel();
        scope.spawn(move || keep_granting(server, "hot", &dropped));
        at(&url, "run used-once true").run().code(0);
        until_status(&url, "hot", "in use, between two holders\nchanging hands: ");
        eventually(PATIENCE, "the list marks it", || {
            column(&objects(&url, "").into(), "changing_hands") == json!([false, true])
        });
        let table = dashboard.until("api/locks?sort=activity", "the page marks it", |table| {
            table["locks"][0]["changing_hands"] == true
        });
        assert_eq!(table["locks"][0]["key"], "hot");
        assert_eq!(table["locks"][0]["state"], "in_use");
        dashboard.until(&details("hot"), "the timeline names no holder", |lock| {
            let last = lock["timeline"].as_array().unwrap().last().unwrap();
            last["state"] == "changing_hands" && last["holder"].is_null()
        });
    });
    dashboard.until(&details("hot"), "it has calmed down", |lock| lock["lock"]["state"] == "free");
    at(&url, "status hot").run().code(1).stdout("free\n");
}

#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn a_retired_job_is_shown_as_retired_until_it_runs_again() {
    let server = Server::builder(ServerKind::Redis70).clock(Clock::new()).start();
    let dir = TempDir::new();
    let store = format!("file://{}", dir.path().join("locks.db").display());
    for servers in [server.url(), store] {
        at(&servers, "once --every 1d backup false").run().code(1);
        at(&servers, "retire backup").run().code(0);
        server.clock().step_ms(6 * 86_400_000);
        for view in ["status backup", "list"] {
            let text = at(&servers, view).run().stdout;
            assert!(text.contains("retired") && !text.contains("succeeded"), "{text}");
        }
        let marks = || {
            let listed = objects(&servers, "").remove(0);
            [status(&servers, "backup"), listed].map(|object| object["job"]["retired"].clone())
        };
        assert_eq!(marks(), [true, true], "{servers}");
        let dashboard = Dashboard::with(&servers, &[]);
        assert_eq!(dashboard.until_complete()["locks"][0]["job"]["retired"], true);
        assert_has(&dashboard.text("metrics"), &["\ntenure_retired_jobs 1\n"]);

        at(&servers, "once --period v2 backup true").run().code(0);
        assert_eq!(marks(), [false, false], "{servers}");
    }
}
