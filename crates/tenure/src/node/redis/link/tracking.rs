//! Key tracking: the server reports when another client changes a key.
//!
//! It uses `CLIENT TRACKING` in opt-in mode. A change ends a key's tracking, so an `EXISTS` after
//! each batch of renewals starts it again. `NOLOOP` is not used, since Dragonfly tracks nothing
//! with it.
//!
//! A server may accept the command and still report nothing. That is harmless for a holder, which
//! renews anyway, but the first waiter in a queue stops polling and relies on the reports. So for
//! the first such waiter, the connection changes a test key, and checks that this is reported.

use std::{collections::BTreeSet, iter, mem};

use tenure_core::{LockKey, script::Answer, topology::Redirection, wire};

use super::{
    Expected, LinkEvent, NO_VALUE, Notice, OpenLink,
    facts::{Evidence, Feature},
};
use crate::{
    error::{NodeError, Remedy},
    node::redis::{
        fault,
        resp::{self, Incoming},
    },
};

/// The key tracking of one connection.
#[derive(Debug, Default)]
pub(super) struct Tracking {
    /// Whether the server was asked to enable tracking.
    is_enabled: bool,
    /// Whether the server has accepted `CLIENT TRACKING`, but has yet to answer the following
    /// `CLIENT CACHING`. Tracking works only if it accepts both.
    is_half_accepted: bool,
    /// Whether the server has refused a tracking command, and so may not track all watched keys.
    is_incomplete: bool,
    /// Keys that the server was not asked to track yet.
    wanted: BTreeSet<LockKey>,
    test: Test,
}

/// The state of the test that the server really reports changed keys. The variants hold the test's
/// key.
#[derive(Debug, Default)]
enum Test {
    #[default]
    NotNeeded,
    Due(Vec<u8>),
    Sent(Vec<u8>),
    Failed(Vec<u8>),
    Passed,
}

impl Tracking {
    pub(super) fn add(&mut self, key: LockKey) {
        self.wanted.insert(key);
    }

    pub(super) fn request_test(&mut self, lock: &LockKey) {
        if matches!(self.test, Test::NotNeeded) {
            // Use the name of a receipt as the test key, since that name is reserved for tenure,
            // permitted by the lock's ACL, and in the lock's slot.
            self.test = Test::Due(wire::receipt_key(lock, 0));
        }
    }
}

/// A key tracking command whose answer is outstanding.
pub(super) enum TrackingCommand {
    /// Enables tracking.
    Enable,
    /// Has the server track what the next command reads.
    TrackNext,
    /// Reads the value of a key.
    Read(LockKey),
    /// An `EXISTS` on keys that were just renewed, which makes the server track them again.
    Count(Vec<LockKey>),
    /// One of the three commands that read, write and finally delete the test's key.
    Test { is_last: bool },
}

impl OpenLink<'_> {
    /// Reads each key that is waiting to be tracked, and has the server report its next change.
    pub(super) fn track_keys(&mut self) {
        self.send_test();
        for key in mem::take(&mut self.session.tracking.wanted) {
            if !self.is_reading(&key) && self.track_next() {
                // Read only the beginning, since a value that another program has written may be as
                // large as 512 MiB.
                resp::encode(&mut self.session.out, &[b"GETRANGE", key.as_bytes(), b"0", b"255"]);
                self.expect_tracking(TrackingCommand::Read(key));
            }
        }
    }

    fn send_test(&mut self) {
        let Test::Due(key) = &self.session.tracking.test else { return };
        let key = key.clone();
        if !self.track_next() {
            self.session.tracking.test = Test::NotNeeded;
            return;
        }
        resp::encode(&mut self.session.out, &[b"EXISTS", &key]);
        resp::encode(&mut self.session.out, &[b"SET", &key, b"", b"PX", b"1"]);
        resp::encode(&mut self.session.out, &[b"DEL", &key]);
        for is_last in [false, false, true] {
            self.expect_tracking(TrackingCommand::Test { is_last });
        }
        self.session.tracking.test = Test::Sent(key);
    }

    /// Handles a reply to a command of the tracking test. Gives up tracking if the change was not
    /// reported before the last reply. After an error, the next waiter tests again.
    fn handle_test_reply(&mut self, is_last: bool, incoming: &Incoming) {
        let test = &mut self.session.tracking.test;
        let Test::Sent(key) = test else { return };
        if matches!(incoming, Incoming::Error(_)) || !self.link.facts.tracking().is_usable() {
            *test = Test::NotNeeded;
        } else if is_last {
            *test = Test::Failed(mem::take(key));
            self.give_up_tracking(Evidence::Conclusive);
        }
    }

    /// Whether a read of this key is pending. If so, no further read is needed, since its answer
    /// will reflect every change reported so far.
    fn is_reading(&self, key: &LockKey) -> bool {
        self.session.in_flight.iter().any(|expected| {
            matches!(expected, Expected::Tracking(TrackingCommand::Read(read)) if read == key)
        })
    }

    /// Has the server track these keys again, since their renewal has changed them, which ends the
    /// tracking. One `EXISTS` for all is enough, since they very likely still have the values that
    /// the renewal found.
    pub(super) fn track_renewed(&mut self, keys: Vec<LockKey>) {
        if keys.is_empty() || !self.track_next() {
            return;
        }
        let names = keys.iter().map(LockKey::as_bytes);
        let command: Vec<_> = iter::once(&b"EXISTS"[..]).chain(names).collect();
        resp::encode(&mut self.session.out, &command);
        self.expect_tracking(TrackingCommand::Count(keys));
    }

    /// Has the server track what the next command reads. Returns whether it can.
    ///
    /// Tracking is opt-in so that the keys which scripts read are not tracked. Otherwise every
    /// change of a lock's queue would be reported.
    fn track_next(&mut self) -> bool {
        if !self.link.facts.tracking().is_usable() {
            return false;
        }
        if !self.enable_tracking() {
            self.opt_in();
        }
        true
    }

    fn opt_in(&mut self) {
        resp::encode(&mut self.session.out, &[b"CLIENT", b"CACHING", b"YES"]);
        self.expect_tracking(TrackingCommand::TrackNext);
    }

    /// Enables tracking, unless that was done or the connection lacks RESP3. Also sends
    /// `CLIENT CACHING YES`, since a server may accept tracking but refuse that opt-in. Returns
    /// whether it sent these commands.
    pub(super) fn enable_tracking(&mut self) -> bool {
        if self.session.tracking.is_enabled || !self.session.greeting.has_resp3() {
            return false;
        }
        self.session.tracking.is_enabled = true;
        resp::encode(&mut self.session.out, &[b"CLIENT", b"TRACKING", b"ON", b"OPTIN"]);
        self.expect_tracking(TrackingCommand::Enable);
        self.opt_in();
        true
    }

    /// Enables tracking again after a refusal. If that succeeds, all watched keys are read again.
    pub(super) fn retry_tracking(&mut self) {
        let Tracking { is_incomplete, test, .. } = &self.session.tracking;
        if *is_incomplete && !matches!(test, Test::Failed(_)) {
            self.session.tracking.is_enabled = false;
            self.enable_tracking();
        }
    }

    fn expect_tracking(&mut self, command: TrackingCommand) {
        self.session.in_flight.push(Expected::Tracking(command));
    }

    /// Handles a push message, if it reports changed keys.
    pub(super) fn handle_invalidation(&mut self, fields: &[Answer]) {
        match changed(fields) {
            Some(Changed::Keys(keys)) => keys.into_iter().for_each(|key| self.handle_change(key)),
            Some(Changed::Everything) => self.link.notify(Notice::TrackingReset),
            None => {}
        }
    }

    fn handle_change(&mut self, key: &[u8]) {
        match &self.session.tracking.test {
            Test::Sent(own) if own == key => self.session.tracking.test = Test::Passed,
            // The report came late, as it may from a server with several threads. So the test has
            // passed after all, and tracking is used again.
            Test::Failed(own) if own == key => {
                self.session.tracking.test = Test::Passed;
                self.set_tracking(Feature::Verified, Evidence::Conclusive);
                self.link.notify(Notice::TrackingReset);
            }
            _ if self.is_renewing(key) => {}
            _ => self.link.notify(Notice::KeyChanged(key.into())),
        }
    }

    /// Whether the oldest pending renewal changes this key. If so, a reported change can be
    /// ignored: the renewal's answer shows whether another client changed the key, and the `EXISTS`
    /// after it tracks the key again.
    fn is_renewing(&self, key: &[u8]) -> bool {
        let renewed = self.session.in_flight.iter().find_map(|expected| match expected {
            Expected::Tracking(TrackingCommand::Count(keys)) => Some(keys),
            _ => None,
        });
        renewed.is_some_and(|keys| keys.iter().any(|renewed| renewed.as_bytes() == key))
    }

    /// Handles the answer to one of the commands that track keys.
    pub(super) fn handle_tracking(
        &mut self,
        command: TrackingCommand,
        incoming: Incoming,
    ) -> Result<(), NodeError> {
        let is_ok = matches!(&incoming, Incoming::Reply(Answer::Bytes(word)) if word == b"OK");
        let has_keys = matches!(command, TrackingCommand::Read(_) | TrackingCommand::Count(_));
        if let Incoming::Error(error_text) = &incoming
            && !(has_keys && fault::is_of_slot(error_text))
            && !matches!(command, TrackingCommand::Test { .. })
        {
            self.session.tracking.is_incomplete = true;
            self.link.facts.record_error(self.now, &self.link.server.refusal(error_text));
        }
        match (command, incoming) {
            (TrackingCommand::Test { is_last }, reply) => self.handle_test_reply(is_last, &reply),
            // After a refused `CLIENT TRACKING`, this error only says that tracking is off.
            (TrackingCommand::TrackNext, Incoming::Error(_))
                if !self.session.tracking.is_half_accepted
                    && !self.link.facts.tracking().is_usable() => {}
            (TrackingCommand::Enable | TrackingCommand::TrackNext, Incoming::Error(error_text)) => {
                self.session.tracking.is_half_accepted = false;
                self.give_up_tracking(Evidence::of(&self.link.server.refusal(&error_text)));
            }
            (TrackingCommand::Read(key), Incoming::Error(error_text))
                if fault::is_of_slot(&error_text) =>
            {
                self.link.emit(LinkEvent::TopologyInDoubt);
                self.link.notify(Notice::KeyMoving(key));
                let server = &self.link.server;
                let redirection = Redirection::read(&error_text, server.address.host());
                if redirection.is_some_and(|it| self.is_outdated_by(&it)) {
                    return Err(server.refusal(&error_text).remedied_by(Remedy::Reconnect));
                }
            }
            (_, Incoming::Error(_)) => {}
            (TrackingCommand::Enable | TrackingCommand::TrackNext, _) if !is_ok => {
                return Err(self.protocol_error("a reply of another kind than OK"));
            }
            (TrackingCommand::Enable, _) => self.session.tracking.is_half_accepted = true,
            (TrackingCommand::TrackNext, _) if self.session.tracking.is_half_accepted => {
                self.session.tracking.is_half_accepted = false;
                self.set_tracking(Feature::Verified, Evidence::Conclusive);
                if mem::take(&mut self.session.tracking.is_incomplete) {
                    self.link.notify(Notice::TrackingReset);
                }
            }
            (TrackingCommand::TrackNext, _) => {}
            (TrackingCommand::Read(key), Incoming::Reply(Answer::Bytes(value)))
                if !value.is_empty() =>
            {
                self.link.notify(Notice::KeyRead(key, Some(value)));
            }
            // If the key does not exist, the value is empty, or nil at Kvrocks.
            (TrackingCommand::Read(key), Incoming::Reply(Answer::Bytes(_) | Answer::Other)) => {
                self.link.notify(Notice::KeyRead(key, None));
            }
            (TrackingCommand::Read(_), _) => return Err(self.protocol_error(NO_VALUE)),
            (TrackingCommand::Count(keys), Incoming::Reply(Answer::Int(count))) => {
                if usize::try_from(count) != Ok(keys.len()) {
                    self.session.tracking.wanted.extend(keys);
                }
            }
            (TrackingCommand::Count(_), _) => {
                return Err(self.protocol_error("a reply of another kind than a count"));
            }
        }
        Ok(())
    }

    /// Records that the server does not report changed keys. Holders and waiters then poll.
    pub(super) fn give_up_tracking(&mut self, evidence: Evidence) {
        let was_usable = self.link.facts.tracking().is_usable();
        self.set_tracking(Feature::Unavailable, evidence);
        if was_usable {
            self.link.notify(Notice::TrackingRefused);
        }
    }

    fn set_tracking(&mut self, feature: Feature, evidence: Evidence) {
        self.link.facts.set_tracking(&self.link.server.name, feature, evidence);
        self.link.notify(Notice::StatusChanged);
    }
}

/// The changed keys in a message.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Changed<'a> {
    Keys(Vec<&'a [u8]>),
    Everything,
}

/// Parses a message; `None` for other kinds.
pub(super) fn changed(fields: &[Answer]) -> Option<Changed<'_>> {
    match fields {
        [Answer::Bytes(kind), what] if kind == b"invalidate" => Some(match what {
            Answer::Array(keys) => Changed::Keys(keys.iter().filter_map(bytes).collect()),
            // The whole database was flushed.
            _ => Changed::Everything,
        }),
        _ => None,
    }
}

/// The string of an answer.
fn bytes(answer: &Answer) -> Option<&[u8]> {
    match answer {
        Answer::Bytes(bytes) => Some(bytes),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalidation_names_keys_or_means_all() {
        let text = |text: &str| Answer::Bytes(text.into());
        let keys = [text("invalidate"), Answer::Array(vec![text("a"), text("b")])];
        assert_eq!(changed(&keys), Some(Changed::Keys(vec![b"a", b"b"])));
        assert_eq!(changed(&[text("invalidate"), Answer::Other]), Some(Changed::Everything));
        assert_eq!(changed(&[text("message"), text("c"), text("g a@")]), None);
        assert_eq!(changed(&[]), None);
    }
}
