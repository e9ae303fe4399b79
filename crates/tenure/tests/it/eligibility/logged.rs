//! Events about servers have their own names.

use std::iter;

use tenure::{
    LockOptions,
    blocking::Client,
    error::{AcquireError, NodeErrorKind},
};
use tenure_testkit::{Builder, Server, eventually, unique_key};
use tracing::{
    Event, Metadata, Subscriber,
    field::{Field, Visit},
    span,
};

use crate::{
    LIMIT, LONG,
    nodes::{client_of, name, quorum, quorum_with, replicate},
    program::{self, Program},
    results::without_late,
    servers::{self, eventually_free},
};

/// Holds a lock, or tries to, and prints the logged events about the servers.
pub(super) fn hold_and_print() {
    tracing::subscriber::set_global_default(EventPrinter).unwrap();
    let client = Client::connect(&program::setting("SERVERS")).unwrap();
    let lock = client.lock(program::setting("KEY")).with_options(LockOptions::new().ttl(LONG));
    let guard = lock.acquire_within(LIMIT);
    program::print_line(if guard.is_ok() { "held" } else { "not held" });
    while program::read_command() == "look" {
        lock.clone().node_limit(LIMIT).nodes().unwrap();
        program::print_line("looked");
    }
}

fn start(urls: &str) -> Program {
    let settings = [("SERVERS", urls), ("KEY", &*unique_key("reported"))];
    Program::start("hold and report", &settings)
}

/// Lets the program ask all servers once. Returns the lines that it has printed up to then.
fn look(program: &mut Program) -> Vec<String> {
    program.send("look");
    iter::repeat_with(|| program.receive()).take_while(|line| line != "looked").collect()
}

fn event(kind: &str, node: &Server) -> String {
    format!("tenure.node.{kind} {}", name(node))
}

#[test]
fn a_new_server_a_clock_step_and_a_restart_have_their_own_events() {
    let nodes = quorum_with(3, Builder::shim);
    assert!(nodes.servers()[1].cmd(&["FLUSHALL"]).is_ok());
    let mut program = start(&nodes.url_with("durable=yes"));
    let mut reported = look(&mut program);
    reported.sort_unstable();
    assert_eq!(reported, ["held".to_owned(), event("unmarked", &nodes.servers()[1])]);

    nodes.servers()[2].clock().step_ms(-3_600_000);
    assert_eq!(look(&mut program), [event("clock_stepped", &nodes.servers()[2])]);

    nodes.servers()[1].restart_empty();
    eventually(LIMIT, "the program has connected again", || {
        reported = look(&mut program);
        !reported.is_empty()
    });
    assert_eq!(reported, [event("restarted", &nodes.servers()[1])]);
}

#[test]
fn a_server_that_hides_its_run_id_is_logged() {
    let nodes = quorum(3);
    assert!(nodes.servers()[2].cmd(&["ACL", "SETUSER", "default", "-info"]).is_ok());
    let mut program = start(&nodes.url_with("durable=yes"));
    let mut reported = [program.receive(), program.receive()];
    reported.sort_unstable();
    assert_eq!(reported, ["held".to_owned(), event("run_hidden", &nodes.servers()[2])]);
}

/// It cannot prove that it is the server that granted the earlier locks.
#[test]
fn a_server_that_hides_its_identity_never_votes_and_the_log_says_why() {
    let nodes = quorum(3);
    let key = unique_key("hidden");
    for node in &nodes.servers()[1..] {
        assert!(node.cmd(&["ACL", "SETUSER", "default", "-info"]).is_ok());
    }
    let lock = client_of(&nodes).lock(&key).with_options(LockOptions::new().node_limit(LIMIT));
    let Err(AcquireError::NoQuorum(none)) = lock.acquire() else { panic!("two hide theirs") };
    let hidden = without_late(&none);
    assert_eq!(hidden.len(), 2, "{none:?}");
    for error in hidden {
        assert_eq!((error.kind(), error.votes_in()), (NodeErrorKind::NoPermission, None));
        let cause = std::error::Error::source(error).unwrap().to_string();
        assert!(cause.contains("INFO"), "{cause}");
    }
    nodes.servers().iter().for_each(|node| eventually_free(node, &key));
}

#[test]
fn a_second_address_and_a_replica_are_logged() {
    let nodes = quorum(2);
    replicate(&nodes.servers()[0], &nodes.servers()[1]);
    assert_eq!(nodes.servers()[1].cmd(&["DEL", "tenure:marker"]).int(), 1);
    servers::open([&nodes.servers()[1]]);
    let database = format!("{}/1?durable=yes", nodes.servers()[1].url());
    let mut program = start(&format!("{},{database}", servers::quorum(nodes.servers())));
    let mut reported = [program.receive(), program.receive()];
    reported.sort_unstable();
    let second = event("same_server", &nodes.servers()[1]);
    assert_eq!(reported[0], event("not_primary", &nodes.servers()[0]));
    assert!(reported[1].starts_with(&second), "{reported:?}");
}

/// A subscriber that prints the events about servers.
struct EventPrinter;

impl Subscriber for EventPrinter {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.name().starts_with("tenure.node.")
    }

    fn event(&self, event: &Event<'_>) {
        let mut node = Node::default();
        event.record(&mut node);
        assert!(!node.words.is_empty(), "each has further words");
        program::print_line(&format!("{} {}", event.metadata().name(), node.name));
    }

    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }

    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}
    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}
    fn enter(&self, _: &span::Id) {}
    fn exit(&self, _: &span::Id) {}
}

#[derive(Default)]
struct Node {
    name: String,
    words: String,
}

impl Visit for Node {
    fn record_str(&mut self, field: &Field, value: &str) {
        match field.name() {
            "node" => value.clone_into(&mut self.name),
            "words" => value.clone_into(&mut self.words),
            _ => {}
        }
    }

    fn record_debug(&mut self, _: &Field, _: &dyn std::fmt::Debug) {}
}
