//! Tables of the queue: its entries before, the request, the reply, its entries after, and the
//! notified clients. Alice sends the request. Bob, Carol and Dave are other clients.

mod hand_over;
mod inspect;
mod join;
mod leave;
mod others;
mod overload;
mod poll;
mod serve;
mod stopped_shares;
mod story;
mod trouble;
mod unisolated;
mod watch;

use tenure_core::{Channel, Entry, Notification, Ticket, WaiterInfo, wire};

use super::*;
use crate::listeners::{Listeners, channels};
use crate::steps::TOMBSTONES;

/// One row of a table: its name; the lock's key, the fence key and the queue's key before; the op;
/// the reply; the three keys after; the notified clients, in order.
struct Case(&'static str, [Seen; 3], Op, Reply, [Seen; 3], Vec<Notification>);

/// Checks the rows on every kind of server.
fn check(cases: &[Case]) {
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        let mut listeners = Listeners::start(&node.server);
        for Case(name, before, op, reply, after, notifications) in cases {
            node.reset();
            put(&mut node, before);
            assert_eq!(node.ask(op).as_ref(), Ok(reply), "{kind}: {name}: the reply");
            assert_eq!(node.read_all_keys(&[lock()]).0, after, "{kind}: {name}: afterwards");
            let mark = listeners.mark();
            node.cmd(&mark);
            let expected =
                |notification: &Notification| (notification.to().to_string(), notification.text());
            let expected: Vec<_> = notifications.iter().map(expected).collect();
            assert_eq!(listeners.published(), expected, "{kind}: {name}: who is notified");
            let received: usize = listeners.received().values().map(Vec::len).sum();
            assert_eq!(received, expected.len(), "{kind}: {name}: all of it is received");
        }
    }
}

fn carol() -> Token {
    wire::token(0xca401, &HolderLabel::new("carol/3").unwrap())
}

fn dave() -> Token {
    wire::token(0xda7e, &HolderLabel::new("dave/4").unwrap())
}

fn holder(token: &Token) -> Holder {
    wire::holder(token.as_bytes())
}

/// The channel of a live connection: 0, 1, 2 or 3.
fn live(connection: usize) -> Channel {
    channels().swap_remove(connection)
}

/// The channel of a closed connection.
fn dead() -> Channel {
    channels().swap_remove(4)
}

/// A provisional grant of a second.
fn entry(channel: Channel) -> Entry {
    Entry { channel, grant_ttl: ttl(1_000) }
}

/// A member of the queue: its ticket, its token, and its channel.
fn waits(ticket: u64, token: &Token, channel: Channel) -> (u64, Vec<u8>) {
    (ticket, entry(channel).member(token))
}

/// A tombstone of this age, in milliseconds.
fn tombstone(token: &Token, age_ms: u64) -> (u64, Vec<u8>) {
    (TOMBSTONES + NOW / 1_000 - age_ms, [b"!", token.as_bytes()].concat())
}

/// The lock's key beside the tombstone of a token that held the lock when it was released.
fn released_by(token: &Token, age_ms: u64) -> (u64, Vec<u8>) {
    let (score, member) = tombstone(token, age_ms);
    (score, [&member[..], b" released"].concat())
}

fn queue(members: &[(u64, Vec<u8>)], pttl: i64) -> Seen {
    Seen { kind: "zset".to_owned(), members: members.to_vec(), pttl, ..nothing() }
}

/// Alice joins over connection 0, for the first time.
fn first_time() -> WaiterInfo {
    WaiterInfo {
        entry: entry(live(0)),
        ticket: None,
        backdate: None,
        previous: None,
        suspect: None,
    }
}

/// Alice comes back with a ticket.
fn with_ticket(ticket: u64) -> WaiterInfo {
    WaiterInfo { ticket: wire::ticket(ticket), ..first_time() }
}

/// Alice requests the lock for 10 s, and waits if necessary.
fn join(waiter_info: WaiterInfo) -> Op {
    Op::Acquire {
        key: lock(),
        token: ours(),
        policy: POLICY,
        ttl: ttl(10_000),
        proposal: None,
        waiter_info: Some(waiter_info),
    }
}

fn queued(held: Held, ticket: u64, position: u64) -> Reply {
    queued_after(7, held, ticket, position)
}

fn queued_after(last_fencing_token: u64, held: Held, ticket: u64, position: u64) -> Reply {
    let ticket = wire::ticket(ticket).unwrap();
    let last_fencing_token = Some(fencing_token(last_fencing_token));
    Reply::Queued { held, ticket, position, last_fencing_token, spread: None }
}

fn grant(connection: usize, token: &Token) -> Notification {
    numbered_grant(connection, token, fencing_token(NOW))
}

fn numbered_grant(connection: usize, token: &Token, fencing_token: FencingToken) -> Notification {
    Notification::Grant {
        to: live(connection),
        token: token.as_str().into(),
        fencing_token: Some(fencing_token),
    }
}

fn successor_watch(connection: usize, token: &Token, granted: usize) -> Notification {
    let to = live(connection);
    let granted = live(granted);
    Notification::SuccessorWatch { to, token: token.as_str().into(), grant_ttl_ms: 1_000, granted }
}

/// The message that tells a waiter to ask again after this time.
fn reminder(connection: usize, token: &Token, after_ms: u64) -> Notification {
    Notification::read(&live(connection), &format!("w {} {after_ms} ?", token.as_str())).unwrap()
}

/// The lock of a served waiter, for its provisional grant, and its fencing token.
fn served(waiter: &Token) -> [Seen; 2] {
    [token(waiter, 1_000), fence(NOW, DAY + 1_000)]
}

/// How much longer than the lock's key the queue's key lives.
const EXTRA: i64 = 90_000;
