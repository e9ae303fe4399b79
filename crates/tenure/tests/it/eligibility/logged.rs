//! Events about servers have their own names, and each is logged once.

use std::time::{Duration, Instant};

use tenure::{AcquireError, LockOptions, NodeErrorKind, blocking::Client};
use tenure_testkit::{Server, ServerKind, unique_key};
use tracing::{
    Event, Metadata, Subscriber,
    field::{Field, Visit},
    span,
};

use crate::{
    LIMIT,
    nodes::{Nodes, name, replicate},
    program::{self, Program},
    results::without_late,
    secs, servers,
};

/// The lease of the program, which is renewed three times during the test.
const TTL: Duration = secs(9);

/// Holds a lock, or tries to, and prints the logged events about the servers.
pub(super) fn hold_and_print() {
    tracing::subscriber::set_global_default(EventPrinter).unwrap();
    let client = Client::connect(&program::setting("SERVERS")).unwrap();
    let lock = client.lock(program::setting("KEY")).with_options(LockOptions::new().ttl(TTL));
    let guard = lock.acquire_within(LIMIT);
    program::print_line(if guard.is_ok() { "held" } else { "not held" });
    while program::read_command() == "look" {
        lock.nodes().unwrap();
        program::print_line("looked");
    }
}

fn start(urls: &str) -> Program {
    let settings = [("SERVERS", urls), ("KEY", &*unique_key("reported"))];
    Program::start("hold and report", &settings)
}

fn expect_event(program: &mut Program, event: &str, node: &Server) {
    assert_eq!(program.receive(), format!("tenure.node.{event} {}", name(node)));
}

/// Each event is logged once, although many renewals follow: the next event concerns the other
/// server.
#[test]
fn a_clock_step_is_logged_by_the_next_renewal() {
    let server = |kind| Server::builder(kind).tcp().shim().start();
    let nodes = Nodes::of(ServerKind::ALL.into_iter().map(server));
    let mut program = start(&nodes.urls());
    assert_eq!(program.receive(), "held");
    // One server may not have replied yet. Then it is unknown whether its clock stepped before
    // that.
    program.send("look");
    assert_eq!(program.receive(), "looked");
    for (node, by) in [(1, 40_000), (2, -3_600_000)] {
        nodes.0[node].clock().step_ms(by);
        let stepped = Instant::now();
        expect_event(&mut program, "clock_stepped", &nodes.0[node]);
        assert!(stepped.elapsed() < TTL, "a lease could have ended by then");
    }
}

#[test]
fn a_new_or_restarted_server_is_logged() {
    let nodes = Nodes::start(3);
    assert!(nodes.0[1].cmd(&["FLUSHALL"]).is_ok());
    let mut program = start(&nodes.urls());
    // Its reply may arrive after the others have decided.
    let mut reported = [program.receive(), program.receive()];
    reported.sort_unstable();
    assert_eq!(
        reported,
        ["held".to_owned(), format!("tenure.node.unmarked {}", name(&nodes.0[1]))]
    );
    nodes.0[1].restart_empty();
    expect_event(&mut program, "restarted", &nodes.0[1]);
    // It is still ineligible, which is logged once.
    program.send("look");
    assert_eq!(program.receive(), "looked");
    nodes.0[1].restart_empty();
    expect_event(&mut program, "restarted", &nodes.0[1]);
}

#[test]
fn a_server_that_hides_its_run_id_is_logged() {
    let nodes = Nodes::start(3);
    assert!(nodes.0[2].cmd(&["ACL", "SETUSER", "default", "-info"]).is_ok());
    let mut program = start(&nodes.urls());
    let mut reported = [program.receive(), program.receive()];
    reported.sort_unstable();
    assert_eq!(
        reported,
        ["held".to_owned(), format!("tenure.node.run_hidden {}", name(&nodes.0[2]))]
    );
}

/// It cannot prove that it is the server that granted the earlier locks.
#[test]
fn a_server_that_hides_its_identity_never_votes_and_the_log_says_why() {
    let nodes = Nodes::start(3);
    let key = unique_key("hidden");
    for node in &nodes.0[1..] {
        assert!(node.cmd(&["ACL", "SETUSER", "default", "-info"]).is_ok());
    }
    let lock = nodes.client().lock(&key).with_options(LockOptions::new().node_limit(LIMIT));
    let Err(AcquireError::NoQuorum(none)) = lock.acquire() else { panic!("two hide theirs") };
    let hidden = without_late(&none);
    assert_eq!(hidden.len(), 2, "{none:?}");
    for error in hidden {
        assert_eq!((error.kind(), error.votes_in()), (NodeErrorKind::NoPermission, None));
        let cause = std::error::Error::source(error).unwrap().to_string();
        assert!(cause.contains("INFO"), "{cause}");
    }
    nodes.becomes_free(&key);
}

#[test]
fn a_second_address_and_a_replica_are_logged() {
    let nodes = Nodes::start(2);
    replicate(&nodes.0[0], &nodes.0[1]);
    assert_eq!(nodes.0[1].cmd(&["DEL", "tenure:marker"]).int(), 1);
    servers::open([&nodes.0[1]]);
    let database = format!("{}/1?durable=yes", nodes.0[1].url());
    let mut program = start(&format!("{},{database}", servers::quorum(&nodes.0)));
    let mut reported = [program.receive(), program.receive()];
    reported.sort_unstable();
    let second = format!("tenure.node.same_server {}", name(&nodes.0[1]));
    assert_eq!(reported[0], format!("tenure.node.not_primary {}", name(&nodes.0[0])));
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
