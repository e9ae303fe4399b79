//! `tenure dashboard`: a read-only page of the locks, and metrics.
//!
//! The [`sampler`] reads the locks into the shared [`board`]. The HTTP [`routes`] answer from the
//! board, and record their [`demand`] for fresh samples. The sampler has its own thread, so that
//! many requests do not delay the samples.

mod access;
mod api;
mod assets;
mod board;
mod checkup;
mod connections;
mod demand;
mod deployment;
mod election;
mod gauges;
mod hold;
mod job_results;
mod metrics;
mod metrics_by_key;
mod obstacle;
mod routes;
mod sampler;
mod table;
mod timeline;
mod trouble;
mod watched;

use std::{io, net::SocketAddr, pin::pin, thread};

use signal_hook::consts::SIGCHLD;
use tenure::{LockOptions, doctor, error::ListError};
use tokio::{
    net::TcpListener,
    runtime::{self, Runtime},
    sync::oneshot,
};

use self::{access::Access, board::SharedBoard, deployment::Deployment, sampler::Sampler};
use crate::{
    args::DashboardArgs,
    client::connect,
    events::{Event, Events},
    exit,
    failure::{Failure, cannot_watch, chain},
    messages::print_message,
    output::show,
};

/// Prints the address of the page, and serves it until a signal arrives.
///
/// # Errors
///
/// A [`Failure`] for bad input, or if the dashboard cannot listen. Servers that do not answer are
/// no error.
pub(crate) fn dashboard(wanted: &DashboardArgs) -> Result<u8, Failure> {
    let access = Access::new(wanted)?;
    let client = connect(&wanted.server)?;
    let trial = client.lock(doctor::KEY).with_options(LockOptions::new().ttl(wanted.ttl));
    let client = client.with_unchecked_prefix(wanted.selection.prefix.as_str());
    let options = wanted.selection.list_options();
    let mut events = Events::watch().map_err(cannot_watch)?;
    // Validate the pattern by polling a listing once: a listing checks its pattern before it sends
    // anything.
    let first = events.poll(pin!(client.list(options.clone()).next()));
    if let Some(Some(Err(error @ ListError::InvalidPattern { .. }))) = first {
        return Err(Failure::new(exit::USAGE, chain(&error)));
    }
    let runtime = new_runtime()?;
    let failed = |error| cannot_listen(wanted.listen, &error);
    let listener = runtime.block_on(TcpListener::bind(wanted.listen)).map_err(failed)?;
    let signal = in_thread("tenure-signals", move || {
        while let None | Some(Event::Woken | Event::Signal(SIGCHLD)) = events.next(None) {}
    })?;
    let board = SharedBoard::new(wanted.selection.clone());
    let deployment = Deployment::new(wanted.name.clone());
    let router = routes::router(board.clone(), deployment.clone(), access);
    let sampler = Sampler { client, options, trial, board, deployment };
    let timers = new_runtime()?;
    let sampling = in_thread("tenure-sampler", move || timers.block_on(Box::pin(sampler.run())))?;
    if !wanted.listen.ip().to_canonical().is_loopback() {
        print_message("the dashboard speaks plain HTTP, so its token is not encrypted on the way");
    }
    show(&format!("http://{}/\n", listener.local_addr().map_err(failed)?))?;
    // Exit without waiting for open requests, since none of them changes anything.
    runtime.block_on(async {
        tokio::select! {
            _ = signal => Ok(0),
            never = connections::serve(listener, router, connections::capacity()) => match never {},
            // Only a panic ends the sampler. Exit, so that its last samples do not stay on the
            // pages.
            _ = sampling => Err(Failure::new(exit::UNKNOWN, "the sampler has stopped")),
        }
    })
}

fn new_runtime() -> Result<Runtime, Failure> {
    runtime::Builder::new_current_thread().enable_all().build().map_err(cannot_start)
}

/// Starts a thread. The receiver completes when it ends.
fn in_thread<T: Send + 'static>(
    name: &str,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<oneshot::Receiver<T>, Failure> {
    let (sender, receiver) = oneshot::channel();
    // Sending fails if the dashboard has already ended.
    let thread = thread::Builder::new().name(name.into()).spawn(move || _ = sender.send(work()));
    thread.map(|_| receiver).map_err(cannot_start)
}

fn cannot_start(error: io::Error) -> Failure {
    Failure::new(exit::NO_RESOURCES, format!("cannot start the dashboard: {error}"))
}

fn cannot_listen(address: SocketAddr, error: &io::Error) -> Failure {
    use io::ErrorKind::{AddrInUse, AddrNotAvailable, PermissionDenied};
    let failure = Failure::new(exit::NO_RESOURCES, format!("cannot listen at {address}: {error}"));
    match error.kind() {
        AddrInUse | PermissionDenied => failure.hint("give --listen another port; 0 picks one"),
        AddrNotAvailable => failure.hint("give --listen an address of this host"),
        _ => failure,
    }
}
