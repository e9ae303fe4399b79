//! Corrupts the replies of a server on their way, after it has carried out the commands.

use std::{rc::Rc, time::Duration};

use tokio::sync::mpsc::unbounded_channel;

use super::{ConnectionId, Direction, InTransit, Network, Packet};
use crate::{
    Instead, Received, Server, Value, World,
    agenda::{Event, nanos},
    server::resp,
};

impl World {
    /// Lets the server carry out each command, and asks `corrupt` what the client gets in place of
    /// the bytes of the reply: any number of parts, each after a pause.
    ///
    /// It replaces the server's interceptor. Pushes pass unchanged, and `WAIT` is not supported.
    pub fn corrupt_replies(
        &self,
        server: &Server,
        mut corrupt: impl FnMut(&Received, Vec<u8>) -> Vec<(Duration, Instead)> + 'static,
    ) {
        let (announce, mut announced) = unbounded_channel();
        server.intercept(move |_| {
            _ = announce.send(());
            None
        });
        let network = Rc::clone(&self.state.network);
        let server = server.clone();
        // This runs before time passes, so the replies are still the last packets in transit.
        self.start(async move {
            let mut batch = Vec::new();
            while announced.recv_many(&mut batch, usize::MAX).await > 0 {
                let journal = &server.state().journal;
                let commands = &journal[journal.len() - batch.len()..];
                let mut network = network.borrow_mut();
                let mut packets = network.recall_replies(commands);
                while let Some((id, command, mut in_transit)) = packets.pop() {
                    match (command, &mut in_transit.packet) {
                        (Some(command), Packet::Reply(reply)) => {
                            let parts = corrupt(command, std::mem::take(reply));
                            network.send_instead(id, &in_transit, parts);
                        }
                        _ => network.send_after(id, in_transit, Duration::ZERO),
                    }
                }
                batch.clear();
            }
        });
    }
}

impl Network {
    /// Takes back the replies to these commands and the packets behind them, the last one first.
    fn recall_replies<'a>(
        &mut self,
        commands: &'a [Received],
    ) -> Vec<(ConnectionId, Option<&'a Received>, InTransit)> {
        let mut packets = Vec::new();
        for command in commands.iter().rev().filter(|it| !matches!(it.reply, Value::Push(_))) {
            let id = command.connection;
            while let Some(last) = self.connections[id].pipe(Direction::ToClient).pop_back() {
                if matches!(last.packet, Packet::Reply(_)) {
                    packets.push((id, Some(command), last));
                    break;
                }
                packets.push((id, None, last));
            }
        }
        packets
    }

    fn send_instead(&mut self, id: ConnectionId, of: &InTransit, parts: Vec<(Duration, Instead)>) {
        for (pause, part) in parts {
            let packet = match part {
                Instead::Reply(value) => Packet::Reply(resp::encode(&value, true)),
                Instead::Bytes(bytes) => Packet::Reply(bytes),
                Instead::Nothing => continue,
                Instead::HangUp => {
                    self.send(id, Direction::ToServer, Packet::Close);
                    Packet::Close
                }
            };
            self.send_after(id, InTransit { packet, sent: of.sent, due: of.due }, pause);
        }
    }

    /// Sends a packet to a client, this long after the one before it.
    fn send_after(&mut self, id: ConnectionId, mut in_transit: InTransit, pause: Duration) {
        let pipe = self.connections[id].pipe(Direction::ToClient);
        in_transit.due = in_transit.due.max(pipe.back().map_or(0, |last| last.due)) + nanos(pause);
        self.agenda.add(in_transit.due, Event::Delivery(id, Direction::ToClient));
        pipe.push_back(in_transit);
    }
}
