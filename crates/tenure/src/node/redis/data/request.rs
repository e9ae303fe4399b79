//! Encodes a guarded call.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use tenure_core::{
    Op, Token,
    script::{Call, EARLY_READ, NUMBERED_FINISH, NUMBERED_GUARDED, Script},
};

use crate::node::redis::{link::Form, resp};

/// A script for guarded data, with its keys and arguments. The caller's thread encodes them, once
/// for all attempts.
#[derive(Clone, Debug)]
pub(crate) struct DataRequest {
    script: &'static Script,
    words: usize,
    bytes: Bytes,
    /// What a finish has beyond a commit.
    finish: Option<Box<Finish>>,
}

#[derive(Clone, Debug)]
struct Finish {
    receipt: Vec<u8>,
    receipt_ttl: Duration,
    /// The encoded arguments of the release, which only the engine knows.
    release: BytesMut,
}

impl DataRequest {
    /// A call of `guarded.lua`.
    pub(crate) fn new(keys: &[Vec<u8>], arguments: &[Vec<u8>]) -> Self {
        Self::encode(&NUMBERED_GUARDED, keys, arguments.iter().map(Vec::as_slice))
    }

    pub(super) fn encode<'a>(
        script: &'static Script,
        keys: &'a [Vec<u8>],
        arguments: impl Iterator<Item = &'a [u8]> + Clone,
    ) -> Self {
        let all = keys.iter().map(Vec::as_slice).chain(arguments);
        let mut bytes = BytesMut::with_capacity(Self::size_of(all.clone()));
        put_number(&mut bytes, keys.len());
        let mut words = 1;
        for word in all {
            resp::put_string(&mut bytes, &[word]);
            words += 1;
        }
        Self { script, words, bytes: bytes.freeze(), finish: None }
    }

    /// The size of these keys and arguments, as it counts against a limit.
    pub(crate) fn size_of(words: impl Iterator<Item = impl AsRef<[u8]>>) -> usize {
        words.map(|word| FRAMING + word.as_ref().len()).sum()
    }

    /// The SHA-1 of a lock token, which replaces that secret in requests and tables.
    pub(crate) fn digest(token: &Token) -> String {
        sha1_smol::Sha1::from(token.as_bytes()).digest().to_string()
    }

    /// Turns a commit into a call of `finish.lua`, whose keys it must have. Before each attempt,
    /// [`Self::add_release`] completes a copy of it.
    pub(crate) fn into_finish(self, receipt: Vec<u8>, receipt_ttl: Duration) -> Self {
        let finish = Finish { receipt, receipt_ttl, release: BytesMut::new() };
        Self { script: &NUMBERED_FINISH, finish: Some(Box::new(finish)), ..self }
    }

    /// Gives a finish the arguments of its release, and their number.
    pub(crate) fn add_release(&mut self, release: &Op) {
        /// The number of a release's keys, and those three, which a finish has already.
        const BEFORE_ARGUMENTS: usize = 4;

        let Some(finish) = &mut self.finish else { return };
        let mut words = 0;
        Call::new(release, 0).for_each_word(|slices| {
            if words >= BEFORE_ARGUMENTS {
                resp::put_string(&mut finish.release, slices);
            }
            words += 1;
        });
        let count = words - BEFORE_ARGUMENTS;
        put_number(&mut finish.release, count);
        self.words += count + 1;
    }

    /// Chooses the script's variant for a service that forbids messages to waiters.
    pub(in crate::node::redis) fn omit_messages(&mut self) {
        self.script = self.script.without_messages();
    }

    /// Appends the command. The script repeats `id` in its reply, and `reply_limit` bounds the size
    /// of a read's reply in bytes.
    pub(super) fn write(&self, out: &mut BytesMut, form: Form, id: u64, reply_limit: usize) {
        let head = match form {
            Form::Text => ["EVAL", self.script.text],
            Form::Sha1 => ["EVALSHA", self.script.sha1],
        };
        out.reserve(head[1].len() + self.bytes.len() + 8 * FRAMING);
        resp::put_header(out, b'*', head.len() + self.words + 2);
        for word in head {
            resp::put_string(out, &[word.as_bytes()]);
        }
        out.extend_from_slice(&self.bytes);
        if let Some(finish) = &self.finish {
            out.extend_from_slice(&finish.release);
        }
        put_number(out, id);
        put_number(out, reply_limit);
    }

    /// Appends a write that changes no data, if this is a finish. Returns whether it is.
    ///
    /// The `WAIT` of a finish overlaps with that of the next holder. A Valkey replica then holds its
    /// second acknowledgement back for 40 ms, unless its primary sends it something.
    pub(super) fn write_nudge(&self, out: &mut BytesMut) -> bool {
        let Some(finish) = &self.finish else { return false };
        let mut millis = itoa::Buffer::new();
        let millis = millis.format(finish.receipt_ttl.as_millis()).as_bytes();
        resp::encode(out, &[b"PEXPIRE", &finish.receipt, millis]);
        true
    }

    /// The size of the encoded keys and arguments in bytes, without those of a finish's release.
    pub(super) fn size(&self) -> usize {
        self.bytes.len()
    }

    pub(super) fn is_early_read(&self) -> bool {
        std::ptr::eq(self.script, &raw const EARLY_READ)
    }
}

fn put_number(out: &mut BytesMut, number: impl itoa::Integer) {
    resp::put_string(out, &[itoa::Buffer::new().format(number).as_bytes()]);
}

/// The overhead in bytes that is added for each key or argument when a request's size is
/// calculated. The script and the Go client use the same figure.
const FRAMING: usize = 16;
