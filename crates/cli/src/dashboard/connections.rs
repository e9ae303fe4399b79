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

/// A connection that fails concerns only its client, so its error is not reported.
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

/// An open page uses three.
const MAX_CONNECTIONS: usize = 256;

/// The time for the head of each request, counted from the previous answer. A page asks twice a
/// second, and Prometheus connects again.
const MAX_SILENCE: Duration = Duration::from_secs(5);

/// hyper has no time limit for a client that does not read, so each connection ends at this age.
const MAX_AGE: Duration = Duration::from_secs(20);

/// The time for an answer that is under way at [`MAX_AGE`]: Prometheus's default `scrape_timeout`.
const LAST_ANSWER: Duration = Duration::from_secs(10);
