//! The client finds the level by trying, and reports it. Refused attempts leave nothing behind.

use tenure::inspect::Level;
use tenure_testkit::{Restriction, Server, ServerKind, unique_key};

use super::{connect, options};
use crate::{program::Program, servers};

/// What remains of the best level.
fn level(restriction: Restriction) -> Level {
    match restriction {
        Restriction::OldProtocol
        | Restriction::NoProto
        | Restriction::AnswersInResp2
        | Restriction::NoTracking => Level::B,
        Restriction::NoChannels | Restriction::ChecksScripts | Restriction::Closes => Level::C,
    }
}

#[test]
fn each_service_is_reported_with_its_level() {
    for kind in ServerKind::ALL {
        let best = connect(&servers::shared(kind).url());
        assert_eq!(best.nodes().unwrap()[0].level, Some(Level::A), "{kind}");
        for restriction in Restriction::ALL {
            let proxy = restriction.before(servers::shared(kind));
            let client = connect(&proxy.url());
            // Some services refuse scripts without a key.
            let report = client.lock(unique_key("level")).nodes().unwrap().remove(0);
            assert!(report.trouble.is_none(), "{kind}, {restriction:?}: {report:?}");
            assert_eq!(report.level, Some(level(restriction)), "{kind}, {restriction:?}");
        }
    }
}

/// Tools that monitor a server subscribe to all channels.
#[test]
fn a_subscriber_of_all_channels_does_not_lower_the_level() {
    let server = Server::start(ServerKind::Redis70);
    let mut monitor = server.raw();
    monitor.cmd(&["PSUBSCRIBE", "*"]);
    let proxy = Restriction::OldProtocol.before(&server);
    for (url, level) in [(server.url(), Level::A), (proxy.url(), Level::B)] {
        assert_eq!(connect(&url).nodes().unwrap()[0].level, Some(level));
    }
}

#[test]
fn a_level_below_the_best_is_logged_once() {
    let proxy = Restriction::OldProtocol.before(servers::any());
    let url = proxy.url();
    let settings = [("SERVERS", &*url), ("KEY", &*unique_key("logged"))];
    let mut program = Program::start("hold and report", &settings);
    let mut reported = [program.receive(), program.receive()];
    reported.sort_unstable();
    let event = format!("tenure.node.level {}", url.replace("redis://", ""));
    assert_eq!(reported, ["held".to_owned(), event]);
    program.send("look");
    assert_eq!(program.receive(), "looked");
}

/// The first op is sent together with the greeting, and a server that refuses the greeting may
/// carry out the op.
#[test]
fn nothing_behind_a_refused_greeting_leaves_a_key() {
    for kind in ServerKind::ALL {
        let server = Server::start(kind);
        for restriction in Restriction::ALL {
            let refuser = restriction.before(&server);
            for round in 0..10 {
                let lock = connect(&refuser.url()).lock("first").with_options(options());
                let guard = lock.try_acquire().unwrap().expect("nobody else wants it");
                assert_eq!(server.cmd(&["GET", "first"]).bytes(), Some(guard.token().as_bytes()));
                guard.release().unwrap();
                let left = server.cmd(&["EXISTS", "first"]).int();
                assert_eq!(left, 0, "{kind}, {restriction:?}, round {round}");
            }
        }
    }
}
