//! One state of the model: a server, its clients, and the messages between them.
//!
//! The clock never advances in the model. Everything that expires later is stored with its
//! remaining time, so states that differ only in when they occur are the same.

use std::collections::VecDeque;

use crate::{
    attempt::{ClientAttempt, Phase},
    config::{Config, Faults},
    ids::{Line, Who},
    message::{Ask, Content, Delivery, PendingRequest},
    others::{Others, TurnOfOthers},
    proof::NumberedGrant,
    rank::{self, Rank},
    time::Left,
};

#[derive(Clone, Debug)]
pub(crate) struct QueueState {
    pub(crate) server: ModelServer,
    pub(crate) clients: Vec<ModelClient>,
    /// The events that are still possible.
    pub(crate) faults: Faults,
    /// The largest number in which any client believed, with that client.
    pub(crate) highest: Option<(Rank, Who)>,
}

/// The server's data in compact form. Tombstones are stored with their attempts, and connections
/// with their clients.
#[derive(Clone, Debug, Default)]
pub(crate) struct ModelServer {
    pub(crate) lock: Option<(Who, Left)>,
    pub(crate) others: Others,
    /// The last granted number.
    pub(crate) number: Option<Rank>,
    pub(crate) queue: Vec<QueueEntry>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct QueueEntry {
    pub(crate) ticket: Rank,
    pub(crate) who: Who,
    pub(crate) epoch: u8,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct ModelClient {
    pub(crate) crashed: bool,
    pub(crate) connected: bool,
    /// The index of the last connection.
    pub(crate) epoch: u8,
    /// The connections that the server considers open, one bit each.
    pub(crate) seen: u8,
    pub(crate) attempts: Vec<ClientAttempt>,
    /// Requests in transit. First those of ended connections, which may arrive until the server
    /// notices the end.
    pub(crate) requests: VecDeque<PendingRequest>,
    /// Messages in transit to the client, on its current connection.
    pub(crate) inbox: VecDeque<Delivery>,
}

impl QueueState {
    pub(crate) fn new(config: &Config) -> Self {
        let attempts = vec![ClientAttempt::default(); usize::from(config.attempts)];
        let client = ModelClient { connected: true, seen: 1, attempts, ..ModelClient::default() };
        Self {
            server: ModelServer::default(),
            clients: vec![client; usize::from(config.clients)],
            faults: config.faults,
            highest: None,
        }
    }

    pub(crate) fn client(&mut self, client: u8) -> &mut ModelClient {
        &mut self.clients[usize::from(client)]
    }

    pub(crate) fn attempt(&self, who: Who) -> &ClientAttempt {
        &self.clients[usize::from(who.client)].attempts[usize::from(who.attempt)]
    }

    pub(crate) fn attempt_mut(&mut self, who: Who) -> &mut ClientAttempt {
        &mut self.client(who.client).attempts[usize::from(who.attempt)]
    }

    /// All attempts of all clients.
    pub(crate) fn everyone(&self) -> impl Iterator<Item = Who> + use<> {
        let attempts = self.clients.first().map_or(0, |client| client.attempts.len());
        let attempts = u8::try_from(attempts).unwrap_or(u8::MAX);
        let clients = u8::try_from(self.clients.len()).unwrap_or(u8::MAX);
        (0..clients)
            .flat_map(move |client| (0..attempts).map(move |attempt| Who { client, attempt }))
    }

    /// The current connection of a client.
    pub(crate) fn current(&self, client: u8) -> Option<Line> {
        let one = &self.clients[usize::from(client)];
        one.connected.then_some(Line { client, epoch: one.epoch })
    }

    /// The connections of a client that the server considers open.
    pub(crate) fn lines(&self, client: u8) -> impl Iterator<Item = Line> + use<> {
        let seen = self.clients[usize::from(client)].seen;
        let epochs = (0..8).filter(move |epoch| seen & (1 << epoch) != 0);
        epochs.map(move |epoch| Line { client, epoch })
    }

    /// Whether the channel of the entry has a subscriber.
    pub(crate) fn listens(&self, entry: &QueueEntry) -> bool {
        let client = &self.clients[usize::from(entry.who.client)];
        client.connected
            && client.epoch == entry.epoch
            && self.attempt(entry.who).phase == Phase::Waiting
    }

    /// Whether the server considers a connection open.
    pub(crate) fn is_seen(&self, line: Line) -> bool {
        let client = self.clients.get(usize::from(line.client));
        client.is_some_and(|client| client.seen & (1 << line.epoch) != 0)
    }

    /// Drops notifications that will not find a waiter, as their receiver does.
    pub(crate) fn forget_pushes(&mut self) {
        for client in &mut self.clients {
            let ModelClient { attempts, inbox, .. } = client;
            inbox.retain(|message| {
                let waits = attempts[usize::from(message.who.attempt)].phase == Phase::Waiting;
                waits
                    || !matches!(
                        message.content,
                        Content::Grant(_) | Content::SuccessorWatch { .. }
                    )
            });
        }
    }

    /// Renumbers tickets and fencing numbers, each in their order.
    pub(crate) fn rank(&mut self) {
        for tickets in [true, false] {
            rank::renumber(|visit| self.each_rank(tickets, visit));
        }
    }

    fn each_rank(&mut self, tickets: bool, visit: &mut dyn FnMut(&mut Rank)) {
        let Self { server, clients, faults: _, highest } = self;
        if tickets {
            server.queue.iter_mut().for_each(|entry| visit(&mut entry.ticket));
            if let Some(TurnOfOthers::Planned(place)) = &mut server.others.turn {
                visit(place);
            }
        } else {
            server.number.iter_mut().for_each(&mut *visit);
            highest.iter_mut().for_each(|(number, _)| visit(number));
        }
        for client in clients {
            for attempt in &mut client.attempts {
                if tickets {
                    attempt.ticket.iter_mut().for_each(&mut *visit);
                    attempt.joined.iter_mut().for_each(&mut *visit);
                } else {
                    let proofs = attempt.proof.iter_mut().filter_map(|proof| proof.number.as_mut());
                    proofs.for_each(&mut *visit);
                    let numbers = attempt.belief.iter_mut().filter_map(|b| b.number.as_mut());
                    numbers.for_each(&mut *visit);
                }
            }
            for request in &mut client.requests {
                if let Ask::Acquire { ticket: Some(ticket), .. } = &mut request.ask
                    && tickets
                {
                    visit(ticket);
                }
            }
            for message in &mut client.inbox {
                match &mut message.content {
                    Content::Queued { ticket, .. } if tickets => visit(ticket),
                    Content::Queued { proof: Some(proof), .. } => {
                        proof.number.iter_mut().for_each(&mut *visit);
                    }
                    Content::Granted { number, .. }
                    | Content::Grant(Some(NumberedGrant { number, .. }))
                        if !tickets =>
                    {
                        visit(number);
                    }
                    _ => {}
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rank::FRESH;

    #[test]
    fn only_the_order_remains() {
        let mut state = QueueState::new(&Config::default());
        let one = Who { client: 0, attempt: 0 };
        let two = Who { client: 1, attempt: 0 };
        state.server.queue.push(QueueEntry { ticket: 9, who: one, epoch: 0 });
        state.server.queue.push(QueueEntry { ticket: FRESH, who: two, epoch: 0 });
        state.attempt_mut(one).ticket = Some(4);
        state.server.number = Some(FRESH);
        state.rank();
        let tickets: Vec<_> = state.server.queue.iter().map(|entry| entry.ticket).collect();
        assert_eq!((tickets, state.attempt(one).ticket), (vec![1, 2], Some(0)));
        assert_eq!(state.server.number, Some(0), "numbers are ranked by themselves");
    }
}
