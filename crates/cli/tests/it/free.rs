//! `wait`.

use std::thread;

use tenure_testkit::cli::{key, shared, value};
use tenure_testkit::{FakeAnswer, FakeServer, Server, ServerKind, Tenure};

use crate::TENURE;

fn wait() -> Tenure {
    Tenure::to("wait").server(shared())
}

#[test]
fn wait_returns_once_the_lock_is_free_and_does_not_take_it() {
    let key = key();
    wait().args([&key]).run().code(0).stdout("").silent();
    let acquire = Tenure::to("acquire").server(shared());
    let token = acquire.args(["--ttl", "60", "--label", "first", &key]).run().code(0).stdout;
    wait().args(["--wait", "0", &key]).run().code(75).mentions(&["is held by first"]);
    let waiting = wait().args([&key]).start();
    thread::scope(|scope| {
        let release = Tenure::to("release").server(shared()).args(["--token", token.trim(), &key]);
        scope.spawn(|| release.run().code(0));
        waiting.wait().code(0).silent();
    });
    assert!(value(shared(), &key).bytes().is_none());
}

#[test]
fn wait_goes_on_at_a_server_that_is_loading_from_the_start() {
    let loading = FakeServer::unix(|_| {
        let error_text = "-LOADING Redis is loading the dataset in memory\r\n";
        move |command| FakeAnswer::to_handshake(&command).unwrap_or_else(|| error_text.into())
    });

    let waiting = Tenure::to("wait").url(&loading.url()).args(["k"]).start();

    let words = waiting.first_words();
    assert!(words.contains("still waiting") && words.contains("still loading"), "{words}");
}

#[test]
fn wait_survives_a_restart_of_the_server_and_reports_the_outage_once() {
    for options in [&[][..], &["--wait", "1h"]] {
        let server = Server::start(ServerKind::Redis70);
        server.cmd(&["SET", "k", "somebody", "PX", "3600000"]);
        let mut monitor = server.monitor();
        let waiting = Tenure::to("wait").server(&server).args(options.iter().copied()).args(["k"]);
        let waiting = waiting.start();
        // The second request proves that the tool has read the answer to the first.
        for _ in 0..2 {
            monitor.lines_until(|line| line.contains("\"k\"") && line.contains("EVAL"));
        }
        server.kill();
        waiting.first_words();
        server.restart_empty();
        waiting.wait().code(0).mentions(&["still waiting for the lock \"k\"", "server"]);
    }
}

#[test]
fn wait_reports_what_may_never_end() {
    let key = key();
    shared().cmd(&["HSET", &key, "a", "1"]);
    wait().args([&key]).run().code(65).mentions(&[&key, "cannot be a lock", "of type hash"]);
    shared().cmd(&["DEL", &key]);
    shared().cmd(&["SET", &key, "theirs"]);
    let words = wait().args([&key]).start().first_words();
    assert!(words.contains(&key) && words.contains("without a TTL"), "{words}");
    let own = format!("{key}-own");
    let inside = Tenure::to("run").server(shared()).args([&own, TENURE, "wait", &own]);
    let words = inside.start().first_words();
    assert!(words.contains(&own) && words.contains("it waits for itself"), "{words}");
}
