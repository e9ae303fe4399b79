//! The cost of one failing node of five.

use std::{
    net::{Ipv4Addr, TcpListener, TcpStream},
    thread,
    time::Duration,
};

use tenure_testkit::{Frozen, Proxy, Server};

use super::{fanout::TTL, nodes::VotingServers, side::QuorumSide};
use crate::{
    Trouble,
    report::TargetReport,
    series::{Series, take_turns},
};

/// Measures cycles with all nodes healthy, and with the last one failing in different ways, in
/// turn.
pub(super) fn measure(
    nodes: &VotingServers,
    rounds: usize,
    cycles: u32,
    report: &mut TargetReport,
) -> Result<(), Trouble> {
    let limit_ms = NODE_LIMIT.as_secs_f64() * 1e3;
    println!("\none of five nodes fails: TTL {TTL:?}, time limit of a vote {limit_ms:.0} ms");
    let fifth = Fifth::new(nodes)?;
    let mut all = Vec::new();
    for (name, url) in fifth.urls()? {
        let servers = [&fifth.others[..], &[url]].concat().join(",");
        let key = format!("bench-{}-{name}", std::process::id());
        let side = QuorumSide::Tenure.name();
        let args = ["voter", "--name", side, "--servers", &servers, "--key", &key];
        all.push(Series::start(name, &args)?);
    }
    let _trouble = fifth.strike();
    take_turns(&mut all, rounds, cycles)?;
    println!("{:<14}{:>10}{:>10}{:>10}", "fifth node", "p50_us", "p99_us", "max_us");
    for side in &all {
        let (p50, p99, most) = (side.p50(), side.p99(), side.most());
        println!("{:<14}{p50:>10.1}{p99:>10.1}{most:>10.0}", side.name);
    }
    let [healthy, control, others @ ..] = all.as_slice() else { return Err("two sides".into()) };
    report.control("healthy to healthy", control.ratio(healthy));
    for side in others {
        report.ratio(&format!("of {} to healthy", side.name), side.ratio(healthy), MAX_RATIO);
        let p99_ms = side.p99() / 1e3;
        let words = format!("p99 {p99_ms:.1} ms, {}: <= {:.0} ms", side.name, 2.0 * limit_ms);
        report.target(&words, p99_ms <= 2.0 * limit_ms);
    }
    Ok(())
}

/// The last node in its different states, and the other nodes, which stay healthy.
struct Fifth {
    others: Vec<String>,
    well: String,
    hung: Server,
    proxy: Proxy,
    mute: u16,
}

impl Fifth {
    fn new(nodes: &VotingServers) -> Result<Self, Trouble> {
        let mut others = nodes.urls();
        let well = others.pop().ok_or("no node")?;
        let fifth = nodes.iter().last().ok_or("no node")?;
        let hung = Server::builder(fifth.kind()).tcp().start();
        Ok(Self { others, well, hung, proxy: Proxy::to(fifth), mute: mute()? })
    }

    /// The addresses for each state, twice for the healthy one.
    fn urls(&self) -> Result<Vec<(&'static str, String)>, Trouble> {
        // Bound and closed again, so nothing listens on this port.
        let closed = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?.local_addr()?.port();
        Ok(vec![
            ("healthy", self.well.clone()),
            ("control", self.well.clone()),
            ("hung", self.hung.url()),
            ("refused", format!("redis://127.0.0.1:{closed}")),
            ("black-holed", self.proxy.url()),
            ("no such name", "redis://name.invalid".to_owned()),
            ("mute", format!("redis://127.0.0.1:{}", self.mute)),
        ])
    }

    /// Starts the failures that need existing connections.
    fn strike(&self) -> Frozen {
        self.proxy.black_hole();
        self.hung.freeze_process()
    }
}

/// Accepts connections on a port, and never answers.
fn mute() -> Result<u16, Trouble> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let port = listener.local_addr()?.port();
    thread::spawn(move || {
        // Kept until the program ends, since dropping a connection closes it.
        let _open: Vec<TcpStream> = listener.incoming().map_while(Result::ok).collect();
    });
    Ok(port)
}

/// The library's default limit for a vote with this TTL.
const NODE_LIMIT: Duration = Duration::from_millis(500);

/// The longest median cycle with a failing node, relative to the healthy ones.
const MAX_RATIO: f64 = 1.3;
