//! Reads the events of the cases.

use std::time::Duration;

use tenure_core::{
    Timestamp,
    script::Answer,
    topology::{Health, Hearing, HostPort, Monitored, Opinion, SlotMap},
};

use crate::{
    error::{NodeError, NodeErrorKind},
    node::redis::directory::view::{Event, Peers, PrimaryReport, Question, Reply, Standing},
};

/// The event of a host, which has this open question.
pub(super) fn read(
    now: Timestamp,
    host: &str,
    text: &str,
    question: Option<Question>,
    is_new_connection: bool,
) -> Event {
    let words: Vec<_> = text.split(' ').collect();
    let failure = |kind| Event::Failed(NodeError::new(&host.into(), kind));
    let reply = match (question, &words[..]) {
        (None, ["closes"]) => return Event::Closed,
        (None, ["announces"]) => return Event::Switched,
        (Some(_), ["silent"]) => return failure(NodeErrorKind::TimedOut),
        (Some(_), ["fails", "unreachable"]) => return failure(NodeErrorKind::Unreachable),
        (Some(_), ["fails", "no-permission"]) => return failure(NodeErrorKind::NoPermission),
        (Some(_), ["fails", "wrong-address"]) => return failure(NodeErrorKind::WrongAddress),
        (Some(Question::Hello), _) => Reply::Hello,
        (Some(Question::Standing), ["standing", state, epoch]) => {
            Reply::Standing(Some(Standing { is_ok: *state == "ok", epoch: epoch.parse().unwrap() }))
        }
        (Some(Question::Standing), _) => Reply::Standing(None),
        (Some(Question::Slots), ["map", nodes @ ..]) => map(16_383, nodes),
        (Some(Question::Slots), ["half-map", nodes @ ..]) => map(8_191, nodes),
        (Some(Question::Peers), ["primary", _, options @ ..]) => Reply::Peers(peers(host, options)),
        (Some(Question::Primary { with_peers }), ["primary", primary, options @ ..]) => {
            let peers = (with_peers || is_new_connection).then(|| peers(host, options));
            Reply::Primary { report: report(now, primary, options), peers, is_new_connection }
        }
        _ => panic!("that does not fit the open question of {host}: {question:?}"),
    };
    Event::Answered(reply)
}

pub(super) fn at(host: &str) -> HostPort {
    HostPort::new(host, 1).unwrap()
}

fn map(last_slot: i64, nodes: &[&str]) -> Reply {
    let mut range = vec![Answer::Int(0), Answer::Int(last_slot)];
    for node in nodes {
        let (host, id) = host_and_id(node);
        let fields = vec![Answer::Bytes(host.into()), Answer::Int(1), Answer::Bytes(id.into())];
        range.push(Answer::Array(fields));
    }
    Reply::Slots(SlotMap::read(&Answer::Array(vec![Answer::Array(range)]), "").unwrap())
}

fn report(now: Timestamp, primary: &str, options: &[&str]) -> PrimaryReport {
    let epoch = option(options, "epoch=").map_or(1, |epoch| epoch.parse().unwrap());
    let health = match option(options, "health=") {
        None => Health::Up,
        Some("down") => Health::Down,
        Some("disconnected") => Health::Disconnected,
        Some(other) => panic!("unknown health {other}"),
    };
    let opinion = Opinion { epoch, primary: at(primary) };
    let hearing = option(options, "silence=").map(|ms| Hearing {
        reported: now,
        silence: Duration::from_millis(ms.parse().unwrap()),
        is_failing_over: options.contains(&"failing-over"),
        replicas: option(options, "replicas=").map_or(0, |count| count.parse().unwrap()),
    });
    PrimaryReport { opinion, health, run_id: Some(primary.to_owned()), hearing }
}

fn peers(host: &str, options: &[&str]) -> Peers {
    let names: Vec<_> = match option(options, "peers=") {
        Some("hidden") => return Peers::Hidden,
        Some(names) => names.split_terminator(',').collect(),
        None => ["a", "b", "c"].into_iter().filter(|name| *name != host).collect(),
    };
    let peer = |name| {
        let (host, id) = host_and_id(name);
        let id = (!id.is_empty()).then(|| id.to_owned());
        Monitored { address: at(host), id, health: Health::Up }
    };
    Peers::Listed(names.into_iter().map(peer).collect())
}

fn option<'a>(options: &[&'a str], prefix: &str) -> Option<&'a str> {
    options.iter().find_map(|option| option.strip_prefix(prefix))
}

fn host_and_id(name: &str) -> (&str, &str) {
    name.split_once('/').unwrap_or((name, name))
}
