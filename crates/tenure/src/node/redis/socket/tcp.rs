//! TCP connections to hosts.

use std::{
    io, iter,
    net::{IpAddr, SocketAddr, ToSocketAddrs as _},
    rc::Rc,
    thread,
    time::Duration,
};

use tokio::{net::TcpStream, sync::oneshot, task::JoinSet};

use crate::{
    clock::{self, Timers},
    platform::notice_silence,
};

/// Connects to a host.
pub(super) async fn connect(host: &str, port: u16, timers: &Rc<Timers>) -> io::Result<TcpStream> {
    configured(race(alternate(look_up(host, port).await?), timers).await?)
}

/// Connects to one address of a host.
#[cfg(feature = "tls")]
pub(super) async fn connect_to(address: SocketAddr) -> io::Result<TcpStream> {
    configured(TcpStream::connect(address).await?)
}

fn configured(stream: TcpStream) -> io::Result<TcpStream> {
    stream.set_nodelay(true)?;
    notice_silence(&stream, SILENCE)?;
    Ok(stream)
}

/// Connects to the address that accepts first. The next address is tried if the last one has not
/// answered for a moment, so an address that drops packets costs little (RFC 8305, section 5).
async fn race(addresses: Vec<SocketAddr>, timers: &Rc<Timers>) -> io::Result<TcpStream> {
    let mut addresses = addresses.into_iter();
    let mut attempts = JoinSet::new();
    let mut last = io::Error::other("the host name has no address");
    loop {
        match addresses.next() {
            Some(address) => drop(attempts.spawn(TcpStream::connect(address))),
            None if attempts.is_empty() => return Err(last),
            None => {}
        }
        tokio::select! {
            biased;
            Some(attempt) = attempts.join_next() => match attempt? {
                Ok(stream) => return Ok(stream),
                Err(error) => last = error,
            },
            () = timers.sleep_until(clock::now() + HEAD_START), if addresses.len() > 0 => {}
        }
    }
}

/// Interleaves IPv4 and IPv6 addresses, since often one version does not work at all (RFC 8305,
/// section 4).
fn alternate(addresses: Vec<SocketAddr>) -> Vec<SocketAddr> {
    let first = addresses.first().map(SocketAddr::is_ipv6);
    let (same, other): (Vec<_>, Vec<_>) =
        addresses.into_iter().partition(|address| Some(address.is_ipv6()) == first);
    let mut other = other.into_iter();
    let mut all: Vec<_> =
        same.into_iter().flat_map(|one| iter::once(one).chain(other.next())).collect();
    all.extend(other);
    all
}

/// The delay before a host's next address is tried too, as RFC 8305 recommends.
const HEAD_START: Duration = Duration::from_millis(250);

/// Resolves a host name on a separate thread. With tokio's thread pool, a shortage of threads would
/// cause a panic, which would end the engine and every lease.
async fn look_up(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    if let Ok(address) = host.parse::<IpAddr>() {
        return Ok(vec![(address, port).into()]);
    }
    let (answer, answered) = oneshot::channel();
    let name = (host.to_owned(), port);
    let thread = thread::Builder::new().name("tenure-names".into());
    thread.spawn(move || {
        // The caller may have given up.
        _ = answer.send(name.to_socket_addrs().map(Iterator::collect));
    })?;
    answered.await.unwrap_or_else(|_| Err(io::ErrorKind::Interrupted.into()))
}

/// A peer that vanished (power loss, NAT) is noticed after this long without an acknowledgement.
const SILENCE: Duration = Duration::from_secs(10);

#[cfg(test)]
mod tests {
    use std::{net::TcpListener, sync::Arc};

    use tokio::{runtime::Builder, task::LocalSet};

    use super::*;

    fn listen() -> TcpListener {
        TcpListener::bind("127.0.0.1:0").unwrap()
    }

    /// A listener drops connection requests while its queue is full, like a firewall.
    #[test]
    fn an_address_that_drops_packets_does_not_hide_the_next() {
        let dead = listen();
        let refusing = listen();
        let good = listen();
        rustix::net::listen(&dead, 0).unwrap();
        let _in_queue = std::net::TcpStream::connect(dead.local_addr().unwrap()).unwrap();
        let addresses = [&dead, &refusing, &good].map(|one| one.local_addr().unwrap());
        drop(refusing);

        let runtime = Builder::new_current_thread().enable_all().build().unwrap();
        let peer = LocalSet::new().block_on(&runtime, async {
            let timers = Timers::new(&Arc::default()).unwrap();
            tokio::select! {
                stream = race(addresses.into(), &timers) => stream.unwrap().peer_addr().unwrap(),
                () = timers.sleep_until(clock::now() + Duration::from_secs(20)) => {
                    panic!("still waiting for the first address")
                }
                ended = timers.run() => panic!("{ended:?}"),
            }
        });
        assert_eq!(peer, good.local_addr().unwrap());
    }

    #[test]
    fn ip_versions_take_turns() {
        for (given, expected) in [("664", "646"), ("4466", "4646"), ("6444", "6444"), ("", "")] {
            let address = |version: char| match version {
                '6' => SocketAddr::from(([0; 16], 1)),
                _ => SocketAddr::from(([0; 4], 1)),
            };
            let sorted = alternate(given.chars().map(address).collect());
            let versions = sorted.iter().map(|one| if one.is_ipv6() { '6' } else { '4' });
            assert_eq!(versions.collect::<String>(), expected);
        }
    }
}
