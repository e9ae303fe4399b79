//! Waiters at servers that notify them over a second connection, or not at all.

use tenure::inspect::Level;
use tenure_core::script;
use tenure_world::{Instead, Received, Value, World};

use super::line::{Line, MAX_PAUSE, crowd, hold, lock};
use crate::ms;

/// What a service does instead of the commands that it lacks.
type Restriction = fn(&Received) -> Option<Instead>;

const RESTRICTIONS: [(&str, Restriction, Level); 7] = [
    ("no HELLO", lacks_hello, Level::B),
    ("no RESP3", lacks_resp3, Level::B),
    ("HELLO 3 is answered in RESP2", answers_in_resp2, Level::B),
    ("no tracking", lacks_tracking, Level::B),
    ("no channels", lacks_channels, Level::C),
    ("no scripts that send messages", checks_scripts, Level::C),
    ("unknown commands end the connection", closes, Level::C),
];

/// At level C, their order is not defined.
#[test]
fn all_waiters_are_served_and_in_their_order_where_they_are_notified() {
    for (name, restriction, level) in RESTRICTIONS {
        println!("{name}");
        let world = World::new();
        let server = world.server();
        server.intercept(restriction);
        let alice = world.client("alice", &server.url());
        let guard = hold(&world, &alice);
        let mut line = Line::at(&world, &server);
        for client in crowd(&world, &server.url(), 4) {
            line.ask(&client);
            // A new client may join only at its second attempt.
            world.advance(ms(30));
        }

        world.finish(guard.release()).unwrap();

        if level == Level::C {
            assert_eq!(line.all_within(MAX_PAUSE * 2).len(), 4);
        } else {
            line.is_served_in_order();
        }
        assert_eq!(world.finish(lock(&alice).nodes()).unwrap()[0].level, Some(level));
    }
}

fn refusal(error_text: &str) -> Instead {
    Instead::Reply(Value::Error(error_text.to_owned()))
}

fn unknown(command: &Received) -> Instead {
    refusal(&format!("ERR unknown command '{}'", command.command))
}

fn lacks_hello(command: &Received) -> Option<Instead> {
    (command.command == "hello").then(|| unknown(command))
}

fn lacks_resp3(command: &Received) -> Option<Instead> {
    (command.command == "hello").then(|| refusal("NOPROTO unsupported protocol version"))
}

fn answers_in_resp2(command: &Received) -> Option<Instead> {
    let text = |text: &str| Value::Bulk(text.into());
    let greeting = vec![
        ("server", text("redis")),
        ("version", text("7.0.15")),
        ("proto", Value::Int(2)),
        ("mode", text("standalone")),
        ("role", text("master")),
    ];
    (command.command == "hello").then_some(Instead::Reply(Value::Map(greeting)))
}

fn lacks_tracking(command: &Received) -> Option<Instead> {
    let is_refused = ["client|tracking", "client|caching"].contains(&&*command.command);
    is_refused.then(|| refusal("ERR unknown subcommand"))
}

fn lacks_channels(command: &Received) -> Option<Instead> {
    let is_refused = command.command.ends_with("subscribe") || command.command.starts_with("pub");
    is_refused.then(|| unknown(command))
}

/// Like Alibaba Cloud's proxy.
fn checks_scripts(command: &Received) -> Option<Instead> {
    let script = script::ALL.iter().find(|it| Some(it.name) == command.script)?;
    let sends = ["'PUBLISH'", "'PUBSUB'"].iter().any(|name| script.text.contains(name));
    sends.then(|| refusal("ERR bad lua script for redis cluster, 'PUBLISH' is not supported"))
}

/// Like twemproxy, which chooses the server by the first key.
fn closes(command: &Received) -> Option<Instead> {
    let is_known = command.command == "ping" || (command.is_script() && !command.keys.is_empty());
    (!is_known).then_some(Instead::HangUp)
}
