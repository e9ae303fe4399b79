//! `tenure dashboard`: a read-only page of the locks, and metrics.
//!
//! The [`sampler`] fills the [`board`], and the [`routes`] only read it. Both run on one thread.

mod access;
mod api;
mod assets;
mod board;
mod hold;
mod metrics;
mod routes;
mod sampler;
mod table;
mod timeline;
mod watched;

use std::{io, net::SocketAddr, pin::pin, thread};

use axum::Router;
use signal_hook::consts::SIGCHLD;
use tenure::ListError;
use tokio::{net::TcpListener, runtime, sync::oneshot};

use self::{access::Access, board::SharedBoard, sampler::Sampler};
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
/// A [`Failure`] for bad input, or if it cannot listen. It outlives servers that do not answer.
pub(crate) fn dashboard(wanted: &DashboardArgs) -> Result<u8, Failure> {
    let access = Access::new(wanted)?;
    let client = connect(&wanted.server)?.with_prefix(wanted.selection.prefix.as_str());
    let options = wanted.selection.list_options();
    let events = Events::watch().map_err(cannot_watch)?;
    // A listing checks its pattern before it sends anything.
    let first = events.poll(pin!(client.list(options.clone()).next()));
    if let Some(Some(Err(error @ ListError::InvalidPattern { .. }))) = first {
        return Err(Failure::new(exit::USAGE, chain(&error)));
    }
    let signal = first_signal(events).map_err(cannot_watch)?;
    let board = SharedBoard::new(wanted.selection.clone());
    let router = routes::router(board.clone(), access);
    let sampler = Sampler { client, options, board };
    let runtime = runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| cannot_listen(wanted.listen, &error))?;
    // No request changes anything, so none needs to finish.
    runtime.block_on(async {
        tokio::select! {
            served = serve(wanted.listen, router) => served.map(|()| 0),
            never = Box::pin(sampler.run()) => match never {},
            _ = signal => Ok(0),
        }
    })
}

async fn serve(address: SocketAddr, router: Router) -> Result<(), Failure> {
    let failed = |error| cannot_listen(address, &error);
    let listener = TcpListener::bind(address).await.map_err(failed)?;
    if !address.ip().to_canonical().is_loopback() {
        print_message("the dashboard speaks plain HTTP, so its token is not encrypted on the way");
    }
    show(&format!("http://{}/\n", listener.local_addr().map_err(failed)?))?;
    axum::serve(listener, router).await.map_err(failed)
}

/// Completes when a signal tells the tool to end.
fn first_signal(mut events: Events) -> io::Result<oneshot::Receiver<()>> {
    let (sender, receiver) = oneshot::channel();
    thread::Builder::new().name("tenure-signals".into()).spawn(move || {
        while let None | Some(Event::Woken | Event::Signal(SIGCHLD)) = events.next(None) {}
        // Fails if the dashboard has already failed.
        _ = sender.send(());
    })?;
    Ok(receiver)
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
