//! Fuzz tests of the parsers for a server's messages.

use std::hint::black_box;

use bytes::BytesMut;
use tenure_core::{
    Channel, Confirm, HolderLabel, Inspect, LockKey, Op, Poll, RenewRequest, Shown, Ttl,
    script::{self, Answer},
    topology::{Monitored, Opinion, Slot, SlotMap},
    wire,
};
use tenure_testkit::{check, fuzz};

use super::{
    channels::{self, PubSubChannel},
    tracking,
};
use crate::node::redis::{
    fault,
    resp::{Decoder, Incoming},
};

/// Decodes the bytes in pieces of this size. Also returns whether decoding failed.
fn read(bytes: &[u8], piece: usize) -> (Vec<Incoming>, bool) {
    let mut decoder = Decoder::default();
    let mut input = BytesMut::new();
    let mut read = Vec::new();
    for piece in bytes.chunks(piece) {
        input.extend_from_slice(piece);
        loop {
            match decoder.next(&mut input) {
                Ok(Some(incoming)) => read.push(incoming),
                Ok(None) => break,
                Err(_) => return (read, true),
            }
        }
    }
    (read, false)
}

#[test]
fn fuzz_resp() {
    fuzz(check!(), "resp", |input| {
        let whole = format!("{:?}", read(input, input.len().max(1)));
        for piece in [1, 2, 7] {
            assert_eq!(format!("{:?}", read(input, piece)), whole, "in pieces of {piece}");
        }
    });
}

/// One op for each form of reply.
fn ops() -> Vec<Op> {
    let key = || LockKey::new("k").unwrap();
    let ttl = Ttl::new(std::time::Duration::from_secs(1)).unwrap();
    let token = wire::token(0, &HolderLabel::new("host/7").unwrap());
    let fencing_token = tenure_core::FencingToken::new(9);
    let entry = tenure_core::Entry { channel: Channel::new(1), grant_ttl: ttl };
    let acquire = |proposal| Op::Acquire {
        key: key(),
        token: token.clone(),
        policy: Default::default(),
        ttl,
        proposal,
        waiter_info: None,
    };
    let renewal = RenewRequest {
        key: key(),
        token: token.clone(),
        ttl,
        retention: Some(tenure_core::Retention::DAY),
    };
    let poll = Poll { key: key(), token: token.clone(), entry };
    vec![
        acquire(None),
        acquire(fencing_token),
        Op::Confirm(Confirm {
            key: key(),
            token: token.clone(),
            policy: Default::default(),
            ttl,
            fencing_token: fencing_token.unwrap(),
        }),
        Op::Clock,
        Op::Inspect(Inspect::with_entries(key(), false)),
        Op::Inspect(Inspect::with_entries(key(), true)),
        Op::Renew(vec![renewal; 4]),
        Op::Poll(vec![poll; 3]),
        Op::Resume { key: key(), token, policy: Default::default(), ttl },
    ]
}

#[test]
fn fuzz_script_replies() {
    let ops = ops();
    fuzz(check!(), "script_replies", |input| {
        let (replies, _) = read(input, input.len().max(1));
        for reply in replies {
            let Incoming::Reply(answer) = reply else { continue };
            let begins = match &answer {
                Answer::Array(fields) => fields.first().cloned(),
                _ => None,
            };
            for op in &ops {
                if let Ok(reply) = script::read(op, 7, answer.clone()) {
                    assert_eq!(begins, Some(Answer::Bytes(b"7".to_vec())), "{reply:?}");
                }
            }
        }
    });
}

#[test]
fn fuzz_pushes() {
    fuzz(check!(), "pushes", |input| {
        let mut pubsub =
            PubSubChannel::new(Channel::of_connection(crate::platform::random::jitter()));
        let (messages, _) = read(input, input.len().max(1));
        for message in &messages {
            let Incoming::Push(fields) = message else { continue };
            black_box(tracking::changed(fields));
            black_box(channels::read(fields));
            // The name of a connection's channel is secret, so random input cannot contain it.
            assert_eq!(pubsub.receive(Default::default(), fields), channels::ChannelMessage::Noise);
        }
    });
}

#[test]
fn fuzz_info() {
    fuzz(check!(), "info", |input| {
        let Ok(text) = std::str::from_utf8(input) else { return };
        let info = tenure_core::primary::ServerInfo::read(text);
        assert!(info.id().is_none_or(|id| !id.is_empty() && text.contains(&**id)));
        black_box(fault::is_noscript(text));
    });
}

#[test]
fn fuzz_directories() {
    fuzz(check!(), "directories", |input| {
        let mut decoder = Decoder::for_directory();
        let mut input = BytesMut::from(input);
        let mut next = || match decoder.next(&mut input) {
            Ok(Some(Incoming::Reply(answer))) => answer,
            _ => Answer::Other,
        };
        let first = next();
        let map = SlotMap::read(&first, "seed");
        let opinion = Opinion::read(&first, &next());
        let monitored = Monitored::read_all(&first).into_iter().chain(Monitored::read(&first));
        let mut servers: Vec<_> = monitored.map(|server| server.address).collect();
        servers.extend(map.iter().flat_map(|map| map.nodes().to_vec()));
        servers.extend(map.iter().filter_map(|map| map.owner(Slot::of(b"k")).cloned()));
        servers.extend(opinion.iter().map(|opinion| opinion.primary.clone()));
        for server in &servers {
            assert!(server.port() != 0 && server.to_string().chars().all(Shown::is_plain));
        }
    });
}
