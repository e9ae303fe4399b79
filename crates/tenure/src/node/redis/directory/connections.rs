//! The connections to the cluster nodes or sentinels that the topology view asks. Each is either
//! answering a question or waiting for one.

use std::{collections::BTreeMap, future::poll_fn, pin::Pin, task::Poll};

use tokio::sync::oneshot;

use super::{
    questions::{Asker, Connection},
    view::{Ask, Event, Source},
};

pub(super) struct Connections {
    asker: Asker,
    /// For each cluster node or sentinel, the future that drives its connection. These are not
    /// tasks, so a connection can report nothing after `close` has dropped its future.
    next_events: BTreeMap<Source, NextEvent>,
    /// For each idle connection, the sender that passes it its next question.
    waiting: BTreeMap<Source, oneshot::Sender<Ask>>,
}

/// A future that yields the next event from a cluster node or sentinel, and the connection if it is
/// still open.
type NextEvent = Pin<Box<dyn Future<Output = (Event, Option<Connection>)>>>;

impl Connections {
    pub(super) const fn new(asker: Asker) -> Self {
        Self { asker, next_events: BTreeMap::new(), waiting: BTreeMap::new() }
    }

    pub(super) fn ask(&mut self, source: Source, ask: Ask) {
        if let Some(waiting) = self.waiting.remove(&source) {
            // This cannot fail: the source's future holds the receiver while the sender is in
            // `waiting`.
            _ = waiting.send(ask);
            return;
        }
        let next_event = answer(self.asker.clone(), source.clone(), None, ask);
        self.next_events.insert(source, Box::pin(next_event));
    }

    pub(super) fn close(&mut self, source: &Source) {
        self.next_events.remove(source);
        self.waiting.remove(source);
    }

    /// Waits for the next event from any source. This is cancel-safe.
    pub(super) async fn next_event(&mut self) -> (Source, Event) {
        let finished = poll_fn(|cx| {
            for (source, next_event) in &mut self.next_events {
                if let Poll::Ready(outcome) = next_event.as_mut().poll(cx) {
                    return Poll::Ready((source.clone(), outcome));
                }
            }
            Poll::Pending
        });
        let (source, (event, open)) = finished.await;
        self.close(&source);
        if let Some(connection) = open {
            let (sender, receiver) = oneshot::channel();
            let next_event = wait(self.asker.clone(), source.clone(), connection, receiver);
            self.next_events.insert(source.clone(), Box::pin(next_event));
            self.waiting.insert(source.clone(), sender);
        }
        (source, event)
    }
}

async fn wait(
    asker: Asker,
    source: Source,
    mut connection: Connection,
    question: oneshot::Receiver<Ask>,
) -> (Event, Option<Connection>) {
    tokio::select! {
        biased;
        Ok(ask) = question => answer(asker, source, Some(connection), ask).await,
        announced = connection.announcement() => match announced {
            Ok(()) => (Event::Switched, Some(connection)),
            Err(_) => (Event::Closed, None),
        },
    }
}

async fn answer(
    asker: Asker,
    source: Source,
    open: Option<Connection>,
    ask: Ask,
) -> (Event, Option<Connection>) {
    // Boxed, so that a waiting connection does not reserve room for two handshakes.
    match Box::pin(asker.ask(&source, open, ask)).await {
        Ok((connection, reply)) => (Event::Answered(reply), Some(connection)),
        Err(error) => (Event::Failed(error), None),
    }
}
