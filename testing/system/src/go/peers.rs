//! `go peers`: the Go client and the other Go libraries exclude each other.

use std::process::Command;
use std::time::Duration;

use tenure::blocking::Client;
use tenure_testkit::{Deployment, Server, Setup};

use crate::exclusion::late_calls;
use crate::exclusion::{End, hand_over};
use crate::pair::{Pair, Side};
use crate::peers::PeerKind;
use crate::toolchains::go_program;
use crate::{OwnClient, Peer, Program, Trouble, build_go_program, built, cases, named, ports};

/// Prints a line for each library. Returns whether all passed.
pub(super) fn run() -> Result<bool, Trouble> {
    build_go_program()?;
    let mut peers = named(&[])?;
    peers.retain(Peer::is_go);
    let mut trials = Vec::new();
    for peer in built(peers)? {
        let name = format!("tenure-go and {} exclude each other", peer.name);
        trials.push(cases::new(&name, move || {
            Ok(exclude_each_other(peer, Deployment::start(Setup::Server).servers())?)
        }));
        if peer.kind == PeerKind::Quorum {
            trials.push(cases::new(name + " on three servers", move || {
                let quorum = Deployment::start(Setup::Quorum(3));
                Client::connect(&quorum.url())?.open_new(TTL)?;
                Ok(exclude_each_other(peer, quorum.servers())?)
            }));
        }
    }
    cases::run(trials, "", 1)
}

/// Each side waits for the other, and leaves the other's key alone after it has lost its own.
fn exclude_each_other(peer: Peer, servers: &[Server]) -> Result<(), Trouble> {
    let command = Command::new(go_program());
    let ours = Program::start(OwnClient::Go.name(), command, &ports(servers), TTL)?;
    let mut pair = Pair { ours, theirs: peer.start(servers, TTL)?, servers };
    for side in [Side::Ours, Side::Theirs] {
        hand_over(pair.with_holder(side), End::Release)?;
        let were_refused = late_calls(&mut pair, side)?;
        if side == Side::Ours && !were_refused {
            return Err("the Go client has not reported its loss".into());
        }
    }
    Ok(())
}

/// No lease ends by itself, even on a busy host.
const TTL: Duration = Duration::from_secs(60);
