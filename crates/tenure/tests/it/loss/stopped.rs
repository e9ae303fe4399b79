//! A holder that was stopped until its lease expired.

use std::time::Duration;

use rustix::process::Signal;
use tenure::{FENCED_SET, FenceGate, FencingToken, LockOptions, Renewal, Token, Wait};
use tenure_testkit::{Server, Value, eventually, scale, unique_key};

use crate::{
    LIMIT, ms,
    program::{self, Program},
    servers::{self, any, connect, exists, several},
};

/// Short, since the holder is stopped for twice as long.
const TTL: Duration = ms(500);

/// A holder that was stopped knows at its first check that it is too late. Whether it checks or
/// not, a resource that checks numbers refuses it, while another resource is overwritten.
#[test]
fn a_holder_stopped_past_its_lease_is_notified_and_fenced_off() {
    for _ in 0..scale(3, 100) {
        a_stopped_holder_notices_its_loss_and_is_fenced_off(&[any()]);
    }
}

/// The resource is on the first of the nodes.
pub(crate) fn a_stopped_holder_notices_its_loss_and_is_fenced_off(nodes: &[&Server]) {
    let key = unique_key("pause");
    let server = nodes[0];
    let url = servers::quorum(nodes.iter().copied());
    let mut holder = Program::start("hold", &[("SERVER", &url), ("KEY", &key)]);
    let (number, token) = parse(&holder.receive());
    let gate = FenceGate::new();
    assert!(gate.admit(number, &token).is_ok());
    assert_eq!(write(server, &key, number, &token, "early"), Value::Int(1));

    holder.signal(Signal::STOP);
    // Twice its TTL: the holder is stopped until another client gets the lock.
    std::thread::sleep(2 * TTL);
    eventually(LIMIT, "the stopped holder's key has ended", || {
        nodes.iter().all(|node| !exists(node, &key))
    });
    let other = connect(&url)
        .lock(&key)
        .with_options(LockOptions::new().ttl(TTL).wait(Wait::Within(LIMIT)));
    let other = other.acquire().unwrap();
    assert!(other.fencing_token() > number);
    assert!(gate.admit(other.fencing_token(), other.token()).is_ok());
    assert_eq!(write(server, &key, other.fencing_token(), other.token(), "late"), Value::Int(1));

    // The holder checks when it continues, and then writes in spite of the result.
    holder.send("look");
    holder.signal(Signal::CONT);
    assert_eq!(holder.receive(), "None Err lost");
    assert!(gate.admit(number, &token).is_err(), "the stale holder is let in");
    assert_eq!(write(server, &key, number, &token, "stale"), Value::Int(0));
    let stored = server.cmd(&["GET", &format!("{key}-fenced")]);
    assert_eq!(stored.text(), Some("late"));
    // The control: the holder of the expired lease overwrites data without fencing.
    let unfenced = server.cmd(&["GET", &format!("{key}-unfenced")]);
    assert_eq!(unfenced.text(), Some("stale"));
    assert!(other.ensure_held().is_ok());
    holder.send("end");
    holder.end_well();
    other.release().expect("the stale holder's end touched no key of ours");
}

/// The holder: it prints its number, is stopped, checks, and writes.
pub(super) fn holder() {
    let client = connect(&program::setting("SERVER"));
    let guard = client
        .lock(program::setting("KEY"))
        .with_options(LockOptions::new().ttl(TTL))
        .acquire_within(LIMIT)
        .unwrap();
    program::print_line(&format!("{} {}", guard.fencing_token(), guard.token().as_str()));
    // The test stops the process here. The line is there before it continues, so it checks first.
    program::read_command();
    let valid_for = guard.valid_for();
    let held = guard.ensure_held().map_or("Err", |()| "Ok");
    drop(guard.lost());
    program::print_line(&format!("{valid_for:?} {held} lost"));
    program::read_command();
}

/// Writes to a resource that checks numbers, and returns its reply, and to one that does not.
fn write(server: &Server, key: &str, number: FencingToken, token: &Token, what: &str) -> Value {
    let mut raw = server.raw();
    raw.cmd(&["SET", &format!("{key}-unfenced"), what]);
    let number = number.to_string();
    let resource = format!("{key}-fenced");
    let largest = format!("{key}-fenced:largest");
    raw.cmd(&["EVAL", FENCED_SET, "2", &resource, &largest, &number, token.as_str(), what])
}

fn parse(line: &str) -> (FencingToken, Token) {
    let (number, token) = line.split_once(' ').expect("a number and a token");
    (FencingToken::new(number.parse().unwrap()).unwrap(), token.parse().unwrap())
}

#[test]
fn a_stopped_holder_over_five_servers_is_notified_and_fenced_off() {
    for _ in 0..scale(2, 100) {
        a_stopped_holder_notices_its_loss_and_is_fenced_off(&several(5));
    }
}

/// No outage is blamed if the holder renewed the lease itself, and was stopped.
#[test]
fn a_stopped_holder_that_extends_its_lease_learns_of_the_pause() {
    let key = unique_key("extended");
    let server = any();
    let mut holder = Program::start("extend", &[("SERVER", &server.url()), ("KEY", &key)]);
    assert_eq!(holder.receive(), "extended");
    holder.stop();
    eventually(LIMIT, "the stopped holder's key has ended", || !exists(server, &key));
    holder.signal(Signal::CONT);
    let loss = holder.receive();
    assert!(loss.contains("while this process was stopped or suspended"), "{loss}");
}

/// The holder: it extends its lease until it is lost.
pub(super) fn extending_holder() {
    let lock = connect(&program::setting("SERVER")).lock(program::setting("KEY"));
    let options = LockOptions::new().ttl(TTL).renewal(Renewal::Manual);
    let guard = lock.with_options(options).acquire_within(LIMIT).unwrap();
    guard.extend(TTL).unwrap();
    program::print_line("extended");
    while guard.ensure_held().is_ok() {
        drop(guard.extend(TTL));
        std::thread::sleep(TTL / 50);
    }
    program::print_line(&guard.ensure_held().unwrap_err().to_string());
}
