//! Serves HTTP connections, and limits their number and their time.
//!
//! A browser on a laptop that sleeps never closes its connections. Without these limits, they
//! would use up the file descriptors that Prometheus and the sampler need.

use std::{convert::Infallible, pin::pin, sync::Arc, time::Duration};

use axum::{Router, serve::Listener};
use hyper::server::conn::http1;
use hyper_util::{
    rt::{TokioIo, TokioTimer},
    service::TowerToHyperService,
};
use rustix::process::{Resource, getrlimit};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    sync::Semaphore,
    time::timeout,
};

/// Serves at most `capacity` connections at a time. Further ones wait in the listener's backlog.
pub(super) async fn serve(
    mut listener: impl Listener,
    router: Router,
    capacity: usize,
) -> Infallible {
    let places = Arc::new(Semaphore::new(capacity));
    loop {
        // Nothing closes the semaphore, so this is always a permit.
        let place = Arc::clone(&places).acquire_owned().await;
        let (stream, _) = listener.accept().await;
        let router = router.clone();
        tokio::spawn(async move {
            serve_one(stream, router).await;
            drop(place);
        });
    }
}

/// Serves one connection until it ends, or reaches its maximum age. An error is not reported, since
/// it concerns only that client.
async fn serve_one(stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static, router: Router) {
    let mut http = http1::Builder::new();
    http.timer(TokioTimer::new()).header_read_timeout(MAX_SILENCE);
    let service = TowerToHyperService::new(router);
    let mut connection = pin!(http.serve_connection(TokioIo::new(stream), service));
    if timeout(MAX_AGE, connection.as_mut()).await.is_err() {
        connection.as_mut().graceful_shutdown();
        drop(timeout(LAST_ANSWER, connection).await);
    }
}

/// How many connections to serve at a time. Half of the file descriptors are left to the sampler.
pub(super) fn capacity() -> usize {
    let descriptors = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    usize::try_from(descriptors / 2).unwrap_or(usize::MAX).min(MAX_CONNECTIONS)
}

/// The most connections that are served at a time. An open page uses three.
const MAX_CONNECTIONS: usize = 256;

/// The timeout for reading the headers of each request, counted from the previous answer. It does
/// not affect an open page, which asks twice a second. Prometheus just reconnects for its next
/// scrape.
const MAX_SILENCE: Duration = Duration::from_secs(5);

/// The age at which each connection is closed, since hyper has no time limit for a client that does
/// not read.
const MAX_AGE: Duration = Duration::from_secs(20);

/// The extra time for an answer that is still under way at [`MAX_AGE`]. It equals the default
/// scrape timeout of Prometheus.
const LAST_ANSWER: Duration = Duration::from_secs(10);

#[cfg(test)]
mod tests {
    use std::{future::pending, io};

    use axum::routing::get;
    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex},
        sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel},
        time::{Instant, sleep},
    };

    use super::*;

    /// Connections in memory, so that the paused clock waits for no socket.
    struct Backlog(UnboundedReceiver<DuplexStream>);

    impl Listener for Backlog {
        type Io = DuplexStream;
        type Addr = ();

        async fn accept(&mut self) -> (DuplexStream, ()) {
            match self.0.recv().await {
                Some(stream) => (stream, ()),
                None => pending().await,
            }
        }

        fn local_addr(&self) -> io::Result<()> {
            Ok(())
        }
    }

    struct Site(UnboundedSender<DuplexStream>);

    impl Site {
        fn start(capacity: usize) -> Self {
            let (sender, receiver) = unbounded_channel();
            let router = Router::new().route("/", get("up"));
            let router = router.route("/large", get("x".repeat(100 * BUFFER)));
            tokio::spawn(serve(Backlog(receiver), router, capacity));
            Self(sender)
        }

        async fn send(&self, bytes: &str) -> DuplexStream {
            let (mut client, server) = duplex(BUFFER);
            self.0.send(server).unwrap();
            client.write_all(bytes.as_bytes()).await.unwrap();
            client
        }

        /// The seconds that a new client waits for its answer.
        async fn seconds_to_answer(&self) -> u64 {
            let began = Instant::now();
            expect_answer(&mut self.send(REQUEST).await).await;
            began.elapsed().as_secs()
        }
    }

    const BUFFER: usize = 1024;

    const REQUEST: &str = "GET / HTTP/1.1\r\n\r\n";

    async fn expect_answer(client: &mut DuplexStream) {
        let mut answer = [0; BUFFER];
        let read = timeout(Duration::from_secs(3_600), client.read(&mut answer)).await;
        let length = read.expect("no answer within an hour").unwrap();
        assert!(answer[..length].starts_with(b"HTTP/1.1 200 OK"));
    }

    #[tokio::test(start_paused = true)]
    async fn a_thousand_silent_connections_delay_a_request_by_15_seconds() {
        let site = Site::start(MAX_CONNECTIONS);
        let mut silent = Vec::new();
        for _ in 0..1_000 {
            silent.push(site.send("").await);
        }
        assert_eq!(site.seconds_to_answer().await, 15);
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_stalls_loses_its_place() {
        for (sent, seconds) in
            [(REQUEST, 5), ("GET / HTTP/1.1\r\nHo", 5), ("GET /large HTTP/1.1\r\n\r\n", 30)]
        {
            let site = Site::start(1);
            let _stalled = site.send(sent).await;
            assert_eq!(site.seconds_to_answer().await, seconds, "{sent:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_keeps_asking_keeps_its_connection() {
        let site = Site::start(1);
        let mut client = site.send("").await;
        for _ in 0..4 {
            sleep(Duration::from_secs(4)).await;
            client.write_all(REQUEST.as_bytes()).await.unwrap();
            expect_answer(&mut client).await;
        }
    }
}
