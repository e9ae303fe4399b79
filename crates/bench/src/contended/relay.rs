//! The reference: tenure's scripts with the simplest possible client.
//!
//! It does only what the protocol needs when nothing goes wrong: join the queue, block in a read,
//! and release. It has no timers, no second connection and no caller.

use std::time::Duration;

use tenure_core::{
    Channel, Entry, HolderLabel, LockKey, Notification, Op, Place, Release, Reply, Token, Ttl,
    script::{self, Call},
    wire,
};

use super::setup::Contender;
use crate::{
    Trouble,
    wire::{Frame, Wire},
};

/// One connection, one lock.
pub(super) struct Relay {
    wire: Wire,
    key: LockKey,
    entry: Entry,
    label: HolderLabel,
    ttl: Ttl,
    token: Token,
    tokens: u128,
    request: u64,
}

impl Relay {
    /// Connects, subscribes to its own channel, and loads the scripts.
    pub(super) fn connect(server: &str, key: &str, client: u32) -> Result<Self, Trouble> {
        let mut wire = Wire::connect(server)?;
        let name = u64::from(std::process::id()) << 32 | u64::from(client);
        let channel = Channel::new(name);
        wire.send(&[b"SUBSCRIBE", channel.as_bytes()])?;
        if !matches!(wire.receive()?, Frame::Push(_)) {
            return Err("the server refuses the subscription".into());
        }
        for script in script::ALL {
            wire.send(&[b"SCRIPT", b"LOAD", script.text.as_bytes()])?;
            wire.receive()?;
        }
        let label = HolderLabel::new("relay")?;
        let tokens = u128::from(name) << 64;
        let token = wire::token(tokens, &label);
        let entry = Entry { channel, grant_ttl: Ttl::new(CLAIM)? };
        let (key, ttl) = (LockKey::new(key)?, Ttl::new(TTL)?);
        Ok(Self { wire, key, entry, label, ttl, token, tokens, request: 0 })
    }

    fn send(&mut self, op: &Op) -> Result<(), Trouble> {
        self.request += 1;
        let call = Call::new(op, self.request);
        let words = call.to_words();
        let mut parts = vec![&b"EVALSHA"[..], call.script.sha1.as_bytes()];
        parts.extend(words.iter().map(Vec::as_slice));
        self.wire.send(&parts)
    }

    fn ask(&mut self) -> Result<Op, Trouble> {
        let place =
            Place { entry: self.entry.clone(), ticket: None, previous: None, suspect: None };
        let (key, token) = (self.key.clone(), self.token.clone());
        let op = Op::Acquire { key, token, ttl: self.ttl, proposal: None, place: Some(place) };
        self.send(&op)?;
        Ok(op)
    }

    /// The number of a grant for this client.
    fn granted(&self, message: Option<&str>) -> Option<u64> {
        match Notification::read(&self.entry.channel, message?)? {
            Notification::Grant { token, number, .. } if *token == *self.token.as_str() => {
                Some(number.get())
            }
            _ => None,
        }
    }
}

impl Contender for Relay {
    fn acquire(&mut self) -> Result<u64, Trouble> {
        self.tokens += 1;
        self.token = wire::token(self.tokens, &self.label);
        let op = self.ask()?;
        let (mut is_queued, mut granted) = (false, None);
        loop {
            match self.wire.receive()? {
                Frame::Push(message) => {
                    granted = granted.or_else(|| self.granted(message.as_deref()));
                }
                Frame::Reply(answer) => match script::read(&op, self.request, answer)? {
                    Reply::Granted(number) => return Ok(number.get()),
                    Reply::Queued { .. } => is_queued = true,
                    other => return Err(format!("the relay got the answer {other:?}").into()),
                },
            }
            if let Some(number) = granted.filter(|_| is_queued) {
                return Ok(number);
            }
        }
    }

    fn release(&mut self) -> Result<(), Trouble> {
        let (key, token) = (self.key.clone(), self.token.clone());
        let op = Op::Release {
            key,
            token,
            entries: vec![self.entry.clone()],
            leave_tombstone: false,
            cool_down: None,
            number: None,
        };
        self.send(&op)?;
        loop {
            if let Frame::Reply(answer) = self.wire.receive()? {
                return match script::read(&op, self.request, answer)? {
                    Reply::Released { release: Release::Released(_), .. } => Ok(()),
                    other => Err(format!("the relay's release got the answer {other:?}").into()),
                };
            }
        }
    }
}

/// The default TTL of the library.
const TTL: Duration = Duration::from_secs(10);

/// The same as in the library.
const CLAIM: Duration = Duration::from_secs(1);
