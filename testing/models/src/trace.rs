//! Describes steps in words.

use std::fmt;

use crate::{
    attempt::{Force, Keep},
    ids::Line,
    message::{Ask, Content, Delivery, PendingRequest, overtaking},
    others::Others,
    proof::Proof,
    state::QueueState,
    step::QueueStep,
};

/// Describes a step, and the server's data after it.
pub(crate) fn in_words(before: &QueueState, step: QueueStep, after: &QueueState) -> String {
    format!("{}  {}", step_in_words(before, step), ServerText(after))
}

fn step_in_words(state: &QueueState, step: QueueStep) -> String {
    match step {
        QueueStep::Begin(who) => format!("{who} asks"),
        QueueStep::Force(who, Force::Steal) => format!("{who} steals"),
        QueueStep::Force(who, Force::Release) => format!("{who} releases by force"),
        QueueStep::Keep(who, Keep::Resume) => format!("{who} resumes"),
        QueueStep::Keep(who, Keep::Confirm) => format!("{who} confirms its number"),
        QueueStep::Keep(who, Keep::Repair) => format!("{who} asks for its key again"),
        QueueStep::Run(line) => {
            let requests = &state.clients[usize::from(line.client)].requests;
            let request = requests.iter().find(|request| request.epoch == line.epoch);
            let old = state.current(line.client) != Some(line);
            let old = if old { "OLD " } else { "" };
            request.map_or_else(String::new, |request| format!("server runs {old}{request}"))
        }
        QueueStep::Refuse(line) => {
            format!("server refuses to set the key after the release from {line}")
        }
        QueueStep::Confirm(client) => format!("c{client} reads that it is its turn, and acquires"),
        QueueStep::Overtake(client) => {
            let inbox = &state.clients[usize::from(client)].inbox;
            let message = overtaking(inbox).and_then(|nth| inbox.get(nth));
            message
                .map_or_else(String::new, |message| format!("{message}, from its other connection"))
        }
        QueueStep::Deliver(client) => {
            let message = state.clients[usize::from(client)].inbox.front();
            message.map_or_else(String::new, ToString::to_string)
        }
        QueueStep::Poll(who) => format!("{who} looks"),
        QueueStep::Resend(who) => format!("{who} asks again, unanswered"),
        QueueStep::Cancel(who) => format!("{who} gives up"),
        QueueStep::Release(who) => format!("{who} releases"),
        QueueStep::Renew(who) => format!("{who} renews"),
        QueueStep::Disconnect(client) => format!("c{client} loses its connection"),
        QueueStep::Reconnect(client) => format!("c{client} reconnects"),
        QueueStep::Notice(line) => format!("server notices the end of {line}"),
        QueueStep::Crash(client) => format!("c{client} crashes"),
        QueueStep::Delete => "somebody deletes the lock's key".into(),
        QueueStep::ForeignHold => "another library takes the lock".into(),
        QueueStep::ForeignRelease => "another library releases the lock".into(),
        QueueStep::Tick => "a tick".into(),
        QueueStep::StepForward => "the server's clock steps forward by a tick".into(),
        QueueStep::StepBack => "the server's clock steps back by a tick".into(),
    }
}

impl fmt::Display for PendingRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { who, epoch, age, ask } = self;
        let line = Line { client: who.client, epoch: *epoch };
        match ask {
            Ask::Acquire { ticket, previous, suspect } => {
                write!(f, "Acquire({who}")?;
                ticket.map_or(Ok(()), |ticket| write!(f, ", ticket {ticket}"))?;
                previous.map_or(Ok(()), |epoch| write!(f, ", before on /{epoch}"))?;
                suspect.map_or(Ok(()), |suspect| write!(f, ", suspects {suspect}"))?;
            }
            Ask::Renew => write!(f, "Renew({who}")?,
            Ask::Force(Force::Steal) => write!(f, "Steal({who}")?,
            Ask::Force(Force::Release) => write!(f, "ForceRelease({who}")?,
            Ask::Keep(keep) => write!(f, "{keep:?}({who}")?,
            Ask::Release { leave_tombstone, .. } => {
                write!(
                    f,
                    "Release({who}{}",
                    if *leave_tombstone { ", leave_tombstone" } else { "" }
                )?;
            }
        }
        write!(f, ") from {line}, {age} ticks old")
    }
}

impl fmt::Display for Delivery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { who, content } = self;
        write!(f, "{who} reads ")?;
        match content {
            Content::Granted { number, age } => {
                write!(f, "Granted {number}, asked {age} ticks ago")
            }
            Content::Queued { left, ticket, position, proof } => {
                write!(f, "Queued at {position}, ticket {ticket}, held for {left} ms")?;
                proof.map_or(Ok(()), |proof| write!(f, ", {proof}"))
            }
            Content::More => f.write_str("More"),
            Content::Cancelled => f.write_str("Cancelled"),
            Content::Renewed { age } => write!(f, "Renewed, asked {age} ticks ago"),
            Content::Kept => f.write_str("an answer that changes nothing"),
            Content::Lost => f.write_str("Gone or Other"),
            Content::Released { more } => {
                f.write_str(if *more { "Released, More" } else { "Released" })
            }
            Content::Grant(grant) => {
                f.write_str("the message that it is its turn")?;
                grant.map_or(Ok(()), |grant| write!(f, ", by number {}", grant.number))
            }
            Content::SuccessorWatch { granted } => {
                write!(f, "the message that it watches {granted}")
            }
        }
    }
}

impl fmt::Display for Proof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.number {
            Some(number) => write!(f, "last number {number}, asked {} ticks ago", self.age),
            None => write!(f, "no number yet, asked {} ticks ago", self.age),
        }
    }
}

/// The server's data.
struct ServerText<'a>(&'a QueueState);

impl fmt::Display for ServerText<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let server = &self.0.server;
        let Others { holds, turn } = server.others;
        match (server.lock, holds) {
            (Some((who, left)), _) => write!(f, "[{who} {left} ms;")?,
            (None, Some(left)) => write!(f, "[another library {left} ms;")?,
            (None, None) => f.write_str("[free;")?,
        }
        if let Some(turn) = turn {
            write!(f, " its turn: {turn:?};")?;
        }
        for entry in &server.queue {
            write!(f, " {}:{}/{}", entry.ticket, entry.who, entry.epoch)?;
        }
        let released = self.0.everyone().filter(|who| self.0.attempt(*who).has_tombstone);
        for who in released {
            write!(f, " !{who}")?;
        }
        f.write_str("]")
    }
}
