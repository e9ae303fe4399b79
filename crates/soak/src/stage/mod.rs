//! Stages one run: starts its servers and clients, and inflicts its faults.

mod bus;
mod faults;
mod servers;

use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::thread::sleep;
use std::time::Duration;
use std::{env, fs};

use tenure_testkit::{Server, ServerKind};

use self::servers::Servers;
use crate::counters::Counters;
use crate::history::{Event, Recorder};
use crate::setup::{CLIENTS, RECOVERY, Setup, Workload};

/// Runs a setup, and writes its history to this file. Panics if the servers do not recover from a
/// fault, or a client fails.
pub(crate) fn run(setup: Setup, kind: ServerKind, history: &Path) {
    fs::write(history, "").expect("begin the history");
    let recorder = Recorder::open(history);
    let resource = Server::builder(kind).tcp().start();
    let port = resource.port().expect("a server with a port");
    let servers = Servers::start(setup.topology, kind);
    recorder.record(Event::Start { setup, server: kind.name().to_owned() });

    let address = servers.address(setup);
    let start = |number| ClientProcess::start(number, &address, port, history);
    let mut clients: Vec<_> = (0..CLIENTS).map(start).collect();
    sleep(WARM_UP);
    for fault in setup.faults() {
        faults::inflict(fault, setup.topology, &servers, &recorder);
        sleep(CALM);
    }
    for client in &mut clients {
        drop(client.0.stdin.take());
    }
    for client in &mut clients {
        let status = client.0.wait().expect("wait for a client");
        assert!(status.success(), "a client of {setup} ended by {status}");
    }
    for lock in Workload::ALL {
        let read = Counters::connect(port, lock).read();
        recorder.record(Event::Counters { lock, fenced: read.fenced, plain: read.plain });
    }
}

/// A client, which is killed when this is dropped.
struct ClientProcess(Child);

impl ClientProcess {
    fn start(number: usize, address: &str, port: u16, history: &Path) -> Self {
        let mut command = Command::new(env::current_exe().expect("the path of this program"));
        command.args(["client", &number.to_string(), address, &port.to_string()]).arg(history);
        Self(command.stdin(Stdio::piped()).spawn().expect("start a client"))
    }
}

impl Drop for ClientProcess {
    fn drop(&mut self) {
        // Both fail only if it has already ended.
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

/// Time for the clients to form their queues, and for the nodes to move their links to the relays.
const WARM_UP: Duration = Duration::from_secs(3);
/// The time between two faults. The next one must not hide a stall or a lost waiter.
const CALM: Duration = RECOVERY.saturating_add(Duration::from_secs(2));
