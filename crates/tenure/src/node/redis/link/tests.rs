//! Tests a link with bytes alone.

use std::{iter, time::Duration};

use bytes::BytesMut;
use tenure_core::{
    Channel, HolderLabel, LockKey, Op, RenewRequest, Timestamp, Token, Ttl, replicas::Witness,
    script::Answer, topology::Redirection, wire,
};

use super::{ConnectionEnd, Link, LinkCommand, LinkEvent, Notice, Purpose};
use crate::{
    address::{self, Address, ServerSettings},
    error::{NodeError, NodeErrorKind},
    node::redis::{
        primary::{KnownPrimary, Surroundings},
        request::{LinkId, Receipt, Request},
        resp::{Decoder, Incoming},
        server::Server,
    },
};

/// A link, and the server's end of its connection.
struct Wire {
    link: Link,
    server: Server,
    now: Timestamp,
    /// The callers, without which the link would drop their requests.
    receipts: Vec<Receipt>,
}

/// The surroundings of a link without a node.
struct Alone;

impl Surroundings for Alone {
    fn witness(&self) -> Witness {
        Witness::Nobody
    }

    fn has_granted(&self) -> bool {
        false
    }

    fn report_replica(&self) {}

    fn check_address(&self) {}

    fn reunite_links(&self) {}
}

impl Wire {
    fn to(url: &str) -> Self {
        let addresses = address::list(url, &ServerSettings::default()).unwrap();
        let [Address::Server(address)] = addresses.as_slice() else { panic!("{addresses:?}") };
        let server = Server::at(address.clone());
        let primary = KnownPrimary::new(server.clone(), None, Alone);
        let mut link = Link::new(LinkId(0), server.clone(), Purpose::default(), primary);
        let now = Timestamp::default() + Duration::from_secs(1);
        link.begin_connection(now, false);
        Self { link, server, now, receipts: Vec::new() }
    }

    /// A link whose connection a primary has accepted.
    fn accepted() -> Self {
        let mut wire = Self::to("redis://server");
        wire.sent();
        wire.greet().unwrap();
        wire.events();
        wire
    }

    fn greet(&mut self) -> Result<(), NodeError> {
        self.receive(&format!("{}+run_id:one\r\n+memory\r\n", hello("master")))
    }

    /// Queues a request. Its id is the number of requests so far.
    fn request(&mut self, op: Op) {
        let id = u64::try_from(self.receipts.len()).unwrap() + 1;
        let (request, receipt) = Request::new(op, id, None, self.now, Duration::from_secs(2));
        self.receipts.push(receipt);
        self.link.handle(LinkCommand::Send(request));
    }

    /// The commands that the link writes now, each as its words without scripts and tokens.
    fn sent(&mut self) -> Vec<String> {
        let mut bytes = BytesMut::new();
        let mut open = self.link.open(self.now).unwrap();
        open.write_commands(false);
        let taken = open.transmit(|out| {
            bytes = out.split();
            Ok::<_, ()>(true)
        });
        taken.unwrap();
        let mut decoder = Decoder::for_keys();
        iter::from_fn(|| decoder.next(&mut bytes).unwrap()).map(|it| words(&it)).collect()
    }

    fn receive(&mut self, bytes: &str) -> Result<(), NodeError> {
        let mut bytes = BytesMut::from(bytes);
        let mut decoder = Decoder::default();
        let mut open = self.link.open(self.now).unwrap();
        while let Some(message) = decoder.next(&mut bytes).unwrap() {
            open.handle_message(message)?;
        }
        open.check_not_refused()
    }

    /// What has become of requests since the last call.
    fn outcomes(&mut self) -> Vec<String> {
        let outcome = |event| match event {
            LinkEvent::Answered(request, _) => Some(format!("{} answered", request.id)),
            LinkEvent::Failed(request, error) if error.may_be_applied() => {
                Some(format!("{} unknown", request.id))
            }
            LinkEvent::Failed(request, error) => Some(format!("{} {:?}", request.id, error.kind())),
            LinkEvent::Redirected(request, Redirection::Moved(_, to), _) => {
                Some(format!("{} moved to {to}", request.id))
            }
            _ => None,
        };
        self.events().into_iter().filter_map(outcome).collect()
    }

    fn events(&mut self) -> Vec<LinkEvent> {
        iter::from_fn(|| self.link.poll_event()).collect()
    }

    fn reconnect(&mut self, error: NodeError) -> ConnectionEnd {
        let end = self.link.end_connection(self.now, error);
        self.link.begin_connection(self.now, false);
        end
    }

    fn hang_up(&mut self) -> ConnectionEnd {
        self.reconnect(self.server.error(NodeErrorKind::Disconnected))
    }
}

fn words(command: &Incoming) -> String {
    let Incoming::Reply(Answer::Array(words)) = command else { panic!("{command:?}") };
    let text = |word: &Answer| match word {
        Answer::Bytes(bytes) => String::from_utf8_lossy(bytes).into_owned(),
        other => panic!("{other:?}"),
    };
    let words: Vec<_> = words.iter().map(text).collect();
    match words.as_slice() {
        [command, _script, _count, key, ..] if command.starts_with("EVAL") => {
            format!("{command} {key}")
        }
        _ => words.join(" "),
    }
}

fn hello(role: &str) -> String {
    format!("%3\r\n+id\r\n:7\r\n+mode\r\n+standalone\r\n+role\r\n+{role}\r\n")
}

fn key(name: &str) -> LockKey {
    LockKey::new(name).unwrap()
}

fn token() -> Token {
    wire::token(7, &HolderLabel::new("host").unwrap())
}

fn ttl() -> Ttl {
    Ttl::new(Duration::from_secs(30)).unwrap()
}

fn acquire(name: &str) -> Op {
    let policy = tenure_core::Policy::default();
    Op::Acquire {
        key: key(name),
        token: token(),
        policy,
        ttl: ttl(),
        proposal: None,
        waiter_info: None,
    }
}

fn release(name: &str) -> Op {
    Op::Release {
        key: key(name),
        token: token(),
        policy: tenure_core::Policy::default(),
        entries: Vec::new(),
        leave_tombstone: false,
        cool_down: None,
        fencing_token: None,
        timeouts: None,
    }
}

fn renew(name: &str) -> Op {
    Op::Renew(vec![RenewRequest { key: key(name), token: token(), ttl: ttl(), retention: None }])
}

const GREETING: [&str; 3] = ["HELLO 3 SETNAME tenure", "INFO server", "INFO"];

#[test]
fn without_a_login_the_first_request_travels_with_hello() {
    let mut wire = Wire::to("redis://server");
    wire.request(acquire("a"));
    assert_eq!(wire.sent(), [&GREETING[..], &["EVAL a"]].concat());
    wire.greet().unwrap();
    wire.receive("+1 5\r\n").unwrap();
    assert_eq!(wire.outcomes(), ["1 answered"]);
}

#[test]
fn with_a_login_no_request_is_sent_before_the_server_has_accepted_it() {
    let mut wire = Wire::to("redis://:secret@server");
    wire.request(acquire("a"));
    assert_eq!(wire.sent()[0], "HELLO 3 AUTH default secret SETNAME tenure");
    let refusal = wire.receive("-WRONGPASS no\r\n-NOAUTH no\r\n-NOAUTH no\r\n").unwrap_err();
    assert!(wire.sent().is_empty());
    let ConnectionEnd::NotAccepted(error) = wire.reconnect(refusal) else { panic!("accepted") };
    wire.link.handle(LinkCommand::FailUnsent(error));
    assert_eq!(wire.outcomes(), ["1 Denied"]);
}

#[test]
fn a_server_that_hangs_up_on_hello_is_tried_with_less_and_less() {
    let mut wire = Wire::to("redis://server");
    assert!(matches!(wire.hang_up(), ConnectionEnd::Reopen));
    assert_eq!(wire.sent(), GREETING[..1]);
    assert!(matches!(wire.hang_up(), ConnectionEnd::Reopen));
    assert_eq!(wire.sent(), ["PING"]);
    assert!(matches!(wire.hang_up(), ConnectionEnd::NotAccepted(_)));
}

#[test]
fn after_a_broken_connection_the_old_one_is_killed_before_the_undo_is_sent() {
    let mut wire = Wire::accepted();
    wire.request(acquire("a"));
    wire.sent();
    wire.hang_up();
    assert_eq!(wire.outcomes(), ["1 unknown"]);
    assert!(!wire.link.old_connections_are_closed(wire.now));

    wire.request(release("a"));
    assert_eq!(wire.sent(), GREETING);
    wire.greet().unwrap();
    assert_eq!(wire.sent(), ["CLIENT KILL ID 7"]);
    wire.receive(":1\r\n").unwrap();
    assert_eq!(wire.sent(), ["EVAL a"]);
    assert!(wire.link.old_connections_are_closed(wire.now));
}

#[test]
fn a_reply_with_the_id_of_another_request_ends_the_connection() {
    let mut wire = Wire::accepted();
    wire.request(acquire("a"));
    wire.sent();
    assert_eq!(wire.receive("+2 5\r\n").unwrap_err().kind(), NodeErrorKind::Protocol);
    assert_eq!(wire.outcomes(), ["1 unknown"]);
}

#[test]
fn a_script_that_the_server_has_lost_is_sent_again_unless_its_undo_has_followed() {
    for is_undone in [false, true] {
        let mut wire = Wire::accepted();
        wire.request(release("a"));
        wire.request(acquire("a"));
        wire.sent();
        wire.receive("+1\r\n+2 5\r\n").unwrap();
        wire.request(acquire("b"));
        assert_eq!(wire.sent(), ["EVALSHA b"]);
        if is_undone {
            wire.request(release("b"));
            assert_eq!(wire.sent(), ["EVALSHA b"]);
        }
        wire.receive("-NOSCRIPT No matching script\r\n").unwrap();
        let expected: &[&str] = if is_undone { &[] } else { &["EVAL b"] };
        assert_eq!(wire.sent(), expected);
    }
}

#[test]
fn a_redirection_is_left_to_the_node_and_ends_the_connection_only_if_it_names_this_server() {
    for (owner, ends) in [("other:6379", false), ("server:6379", true)] {
        let mut wire = Wire::accepted();
        wire.request(acquire("a"));
        wire.sent();
        assert_eq!(wire.receive(&format!("-MOVED 15495 {owner}\r\n")).is_err(), ends);
        assert_eq!(wire.outcomes(), [format!("1 moved to {owner}")]);
    }
}

#[test]
fn a_renewal_counts_only_once_the_server_has_said_that_it_is_still_a_primary() {
    for (role, expected) in [("master", "1 answered"), ("replica", "1 unknown")] {
        let mut wire = Wire::accepted();
        wire.request(renew("a"));
        assert_eq!(wire.sent(), ["EVAL a", "HELLO 3"]);
        wire.receive("*2\r\n+1\r\n+renewed\r\n").unwrap();
        assert!(wire.outcomes().is_empty());
        if let Err(error) = wire.receive(&hello(role)) {
            wire.reconnect(error);
        }
        assert_eq!(wire.outcomes(), [expected]);
    }
}

#[test]
fn a_grant_behind_the_news_of_a_demotion_does_not_count() {
    let mut wire = Wire::accepted();
    wire.link.open(wire.now).unwrap().send_heartbeat();
    wire.request(acquire("a"));
    assert_eq!(wire.sent(), ["HELLO 3", "EVAL a"]);
    wire.receive(&format!("{}+1 5\r\n", hello("replica"))).unwrap_err();
    assert_eq!(wire.outcomes(), ["1 unknown"]);
}

#[test]
fn time_outs_end_the_connection_only_without_a_reply_between_them() {
    let mut wire = Wire::accepted();
    let time_out = |wire: &mut Wire| {
        wire.link.handle(LinkCommand::TimeOut(Duration::from_secs(2)));
        wire.link.open(wire.now).unwrap().check_not_given_up()
    };
    wire.request(acquire("a"));
    wire.sent();
    assert!(time_out(&mut wire).is_ok());
    wire.receive("+1 5\r\n").unwrap();
    assert!(time_out(&mut wire).is_ok());
    assert!(time_out(&mut wire).is_err());
}

#[test]
fn a_link_is_not_drained_while_the_server_may_discard_a_release() {
    let mut wire = Wire::accepted();
    wire.request(acquire("a"));
    wire.request(release("a"));
    assert!(!wire.link.is_drained());
    wire.sent();
    assert!(!wire.link.is_drained(), "the answer to the acquisition would meet a closed socket");
    wire.receive("+1 5\r\n").unwrap();
    assert!(wire.link.is_drained());
}

#[test]
fn a_new_connection_repeats_the_subscriptions_that_are_still_wanted() {
    let mut wire = Wire::accepted();
    let [kept, ended] = ["kept", "ended"].map(Channel::named);
    wire.link.handle(LinkCommand::Subscribe(kept));
    wire.link.handle(LinkCommand::Subscribe(ended.clone()));
    assert_eq!(
        wire.sent(),
        ["SUBSCRIBE kept", "PUBSUB NUMSUB kept", "SUBSCRIBE ended", "PUBSUB NUMSUB ended"]
    );
    wire.link.handle(LinkCommand::Unsubscribe(ended));
    wire.hang_up();
    wire.greet().unwrap();
    wire.receive(":1\r\n").unwrap();
    assert_eq!(
        wire.sent()[GREETING.len()..],
        ["CLIENT KILL ID 7", "SUBSCRIBE kept", "PUBSUB NUMSUB kept"]
    );
}

#[test]
fn a_tracked_key_is_read_and_its_change_is_reported() {
    let mut wire = Wire::accepted();
    wire.link.handle(LinkCommand::Track(key("a")));
    let expected = ["CLIENT TRACKING ON OPTIN", "CLIENT CACHING YES", "GETRANGE a 0 255"];
    assert_eq!(wire.sent(), expected);
    wire.receive("+OK\r\n+OK\r\n$1\r\nx\r\n>2\r\n+invalidate\r\n*1\r\n+a\r\n").unwrap();
    let notice = |event| match event {
        LinkEvent::Notice(notice) => notice,
        other => panic!("{other:?}"),
    };
    let notices: Vec<_> = wire.events().into_iter().map(notice).collect();
    let read = Notice::KeyRead(key("a"), Some(b"x".to_vec()));
    assert_eq!(notices, [Notice::StatusChanged, read, Notice::KeyChanged(b"a"[..].into())]);
}

#[test]
fn the_round_trip_is_measured_by_the_time_that_the_link_is_given() {
    let mut wire = Wire::accepted();
    wire.request(acquire("a"));
    wire.sent();
    wire.link.open(wire.now).unwrap().record_written(|| wire.now);
    wire.now = wire.now + Duration::from_millis(8);
    wire.receive("+1 5\r\n").unwrap();
    assert_eq!(wire.link.round_trip(), Duration::from_millis(8));
}

#[test]
fn a_refused_batch_is_taken_apart_only_if_the_error_may_concern_some_of_its_locks() {
    for (error, sent_again, outcomes) in [
        ("NOPERM No permissions to access a key", &["EVALSHA {s}a", "EVALSHA {s}b"][..], &[][..]),
        ("BUSY Redis is busy running a script", &[], &["3 Busy", "4 Busy"]),
    ] {
        let mut wire = Wire::to("redis://server");
        wire.sent();
        let hello = hello("master").replace("standalone", "cluster");
        wire.receive(&format!("{hello}+run_id:one\r\n+memory\r\n")).unwrap();
        // The first acquisition checks the permissions, and the second loads the usual script.
        for id in [1, 2] {
            wire.request(acquire("first"));
            wire.sent();
            wire.receive(&format!("+{id} 5\r\n")).unwrap();
        }
        wire.events();
        wire.request(acquire("{s}a"));
        wire.request(acquire("{s}b"));
        assert_eq!(wire.sent(), ["EVAL {s}a"]);

        wire.receive(&format!("-{error}\r\n")).unwrap();

        assert_eq!(wire.sent(), sent_again);
        assert_eq!(wire.outcomes(), outcomes);
    }
}

#[test]
fn kvrocks_owes_no_reply_to_the_writes_before_a_wait() {
    for (info, is_due) in [("run_id:one", true), ("kvrocks_version:2.14.0", false)] {
        let mut wire = Wire::to("redis://server");
        wire.link.state.purpose.is_acknowledged = true;
        wire.sent();
        wire.receive(&format!("{}+{info}\r\n+memory\r\n", hello("master"))).unwrap();

        wire.request(renew("a"));

        assert!(wire.sent().iter().any(|command| command.starts_with("WAIT")));
        assert_eq!(wire.link.open(wire.now).unwrap().is_reply_due(), is_due, "{info}");
    }
}
