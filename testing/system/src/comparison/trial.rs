//! One library under one fault: a holder meets the fault, and then a rival asks for the lock.

use std::path::Path;
use std::sync::mpsc::{Receiver, channel};
use std::thread::{self, sleep};
use std::time::Duration;

use tenure_testkit::{Deployment, PATIENCE, Proxy, Server, Setup, Signal, eventually};

use super::work::{KEY, ONSET, TTL, Work};
use super::{Library, SERVER, row};
use crate::history::{Micros, Worker, micros, now};
use crate::{Program, Trouble};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    PausedHolder,
    LostReply,
    DeletedKey,
    SilentServer,
    EmptyRestart,
    Failover,
}

impl Fault {
    pub(super) const ALL: [Self; 6] = [
        Self::PausedHolder,
        Self::LostReply,
        Self::DeletedKey,
        Self::SilentServer,
        Self::EmptyRestart,
        Self::Failover,
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::PausedHolder => "paused holder",
            Self::LostReply => "lost reply",
            Self::DeletedKey => "deleted key",
            Self::SilentServer => "silent server",
            Self::EmptyRestart => "empty restart",
            Self::Failover => "failover",
        }
    }
}

pub(super) struct Trial {
    library: Library,
    holder: Program,
    rival: Program,
    stage: Stage,
}

impl Trial {
    /// Starts the servers and both programs.
    pub(super) fn prepare(fault: Fault, library: Library, python: &Path) -> Result<Self, Trouble> {
        let setup = if fault == Fault::Failover { Setup::Sentinel } else { Setup::Server };
        let servers = Deployment::builder(setup).kind(SERVER).replicas(1).start();
        let proxy = Proxy::to(servers.primary_of(KEY));
        let start = |url: &str| -> Result<Program, Trouble> {
            let (name, command) = library.name_and_command(python)?;
            let mut program = Program::start_at(name, command, url, TTL)?;
            // Connects, and loads the scripts.
            program.expect(&format!("acquire {KEY}"), "held")?;
            program.expect(&format!("release {KEY}"), "released")?;
            Ok(program)
        };
        let url =
            if library.ignores_replicas() { servers.url_with("replicas=0") } else { servers.url() };
        let holder = match fault {
            Fault::LostReply | Fault::SilentServer => start(&proxy.url())?,
            _ => start(&url)?,
        };
        Ok(Self { library, holder, rival: start(&url)?, stage: Stage { fault, proxy, servers } })
    }

    /// Returns its row of the table, and the longest delay that a busy host caused.
    pub(super) fn run(self) -> Result<(String, Duration), Trouble> {
        let Self { library, mut holder, mut rival, stage } = self;
        // After the idle time, a client may check its connection first, which would meet the fault.
        holder.expect(&format!("acquire {KEY}"), "held")?;
        holder.expect(&format!("release {KEY}"), "released")?;
        stage.arm()?;
        let (stage, work) = (&stage, &Work::new(library));
        let (report_onset, onset) = channel();
        let at_onset = move |holder: &Program| {
            // Nobody listens if the fault concerns the acquisition.
            _ = report_onset.send(());
            if stage.fault == Fault::PausedHolder {
                holder.signal(Signal::STOP);
                sleep(PAUSE);
                holder.signal(Signal::CONT);
            }
        };
        thread::scope(|scope| {
            let first = scope.spawn(|| work.run(Worker(0, 0), &mut holder, LONG_JOB, at_onset));
            let since = stage.inject(&onset)?;
            let second = scope.spawn(|| work.run(Worker(1, 0), &mut rival, SHORT_JOB, |_| {}));
            let _replica = stage.replace_replica()?;
            let notice = first.join().map_err(|_| "the holder panicked")??;
            second.join().map_err(|_| "the rival panicked")??;
            let figures = work.history()?.figures();
            Ok((row(stage.fault, library, &figures, notice, since), work.longest_delay()))
        })
    }
}

struct Stage {
    fault: Fault,
    /// In front of the primary: for the holder, or in a failover for the replica.
    proxy: Proxy,
    servers: Deployment,
}

impl Stage {
    /// The part of the fault that precedes the holder's acquisition.
    fn arm(&self) -> Result<(), Trouble> {
        if self.fault == Fault::LostReply {
            self.proxy.drop_replies();
        }
        if self.fault == Fault::Failover {
            // The replica must stay connected, since Redisson waits only for those that are.
            let replica = self.servers.replicas_of(KEY).pop().ok_or("no replica")?;
            replicate(replica, self.proxy.port());
            self.servers.wait_until_none_has(KEY);
            self.proxy.black_hole();
        }
        Ok(())
    }

    /// Returns the time from which the holder could know of the fault.
    fn inject(&self, onset: &Receiver<()>) -> Result<Micros, Trouble> {
        let primary = self.servers.primary_of(KEY);
        match self.fault {
            Fault::LostReply => self.servers.wait_until_all_have(KEY),
            // A library that waits for the replica reports no grant, and so reaches no onset.
            Fault::Failover => {
                let has_key = || primary.cmd(&["EXISTS", KEY]).int() == 1;
                eventually(PATIENCE, "the primary has the lock", has_key);
                sleep(ONSET);
            }
            _ => onset.recv().map_err(|_| "the holder stopped before the fault")?,
        }
        let since = now();
        match self.fault {
            Fault::PausedHolder => return Ok(since + micros(PAUSE)),
            Fault::LostReply => {
                // A connection that began before the healing would lose a part of its replies.
                self.proxy.refuse();
                self.proxy.cut();
                self.proxy.heal();
                sleep(ONSET);
            }
            Fault::DeletedKey => assert_eq!(primary.cmd(&["DEL", KEY]).int(), 1),
            Fault::SilentServer => self.proxy.black_hole(),
            Fault::EmptyRestart => primary.restart_empty(),
            Fault::Failover => {
                primary.kill();
                self.servers.sentinel_group().ok_or("no sentinels")?.fail_over();
            }
        }
        Ok(since)
    }

    /// Starts a new replica after a failover. The old primary would return as an empty primary,
    /// which is a second fault.
    fn replace_replica(&self) -> Result<Option<Server>, Trouble> {
        if self.fault != Fault::Failover {
            return Ok(None);
        }
        sleep(DOWNTIME);
        let replica = Server::builder(SERVER).tcp().start();
        replicate(&replica, self.servers.primary_of(KEY).port().ok_or("no port")?);
        Ok(Some(replica))
    }
}

fn replicate(replica: &Server, port: u16) {
    replica.cmd(&["REPLICAOF", "127.0.0.1", &port.to_string()]);
    eventually(PATIENCE, "the replica is connected", || {
        let info = replica.cmd_if_live(&["INFO", "replication"]);
        info.is_some_and(|info| info.text().is_some_and(|it| it.contains("master_link_status:up")))
    });
}

/// The holder's job outlasts the TTL, so it needs renewals.
const LONG_JOB: Duration = Duration::from_secs(15);
/// The rival's job outlasts the interval between renewals.
const SHORT_JOB: Duration = Duration::from_secs(5);
/// The lease expires, and the rival is at work when the holder resumes.
const PAUSE: Duration = TTL;
/// From the promotion until a new replica starts.
const DOWNTIME: Duration = Duration::from_secs(5);
