//! The servers that the view can ask, and how each has behaved.

use std::{cmp::Reverse, collections::BTreeMap, time::Duration};

use tenure_core::{Timestamp, topology::HostPort};

use super::{
    limits::{FORGET_AFTER, HEAD_START, IDLE_AFTER, PANEL},
    messages::{Action, Ask, Question, Source},
};

/// The cluster nodes or sentinels that can be asked about the topology: those listed in the user's
/// address, which are never forgotten, and those discovered since.
#[derive(Debug)]
pub(super) struct Sources {
    states: BTreeMap<Source, State>,
    listed: Vec<Source>,
    /// The host and port of [`Source::Address`].
    address: Option<HostPort>,
    actions: Vec<Action>,
}

#[derive(Debug, Default)]
struct State {
    is_connected: bool,
    /// Whether the source has yet to answer its last question.
    is_pending: bool,
    asked_at: Option<Timestamp>,
    /// Whether the source's last question has failed.
    has_failed: bool,
    /// Whether this server's last answer came from another deployment, or had a slot map that
    /// differs from the adopted one.
    dissents: bool,
    /// When a trusted cluster node or sentinel last named this server.
    named_at: Timestamp,
    first_named_at: Timestamp,
}

impl Sources {
    pub(super) fn new(listed: Vec<Source>, address: Option<HostPort>) -> Self {
        let mut sources =
            Self { states: BTreeMap::new(), listed: Vec::new(), address, actions: Vec::new() };
        for source in listed {
            if sources.states.insert(source.clone(), State::default()).is_none() {
                sources.listed.push(source);
            }
        }
        sources
    }

    pub(super) fn listed(&self) -> &[Source] {
        &self.listed
    }

    pub(super) fn is_listed(&self, source: &Source) -> bool {
        self.listed.contains(source)
    }

    pub(super) fn count_learned(&self) -> usize {
        self.states.len() - self.listed.len()
    }

    /// Returns the `Source` that stands for an announced address.
    pub(super) fn at(&self, server: &HostPort) -> Source {
        if self.address.as_ref() == Some(server) {
            return Source::Address;
        }
        Source::At(server.clone())
    }

    pub(super) fn contains(&self, source: &Source) -> bool {
        self.states.contains_key(source)
    }

    pub(super) fn is_connected(&self, source: &Source) -> bool {
        self.states.get(source).is_some_and(|state| state.is_connected)
    }

    pub(super) fn is_pending(&self, source: &Source) -> bool {
        self.states.get(source).is_some_and(|state| state.is_pending)
    }

    pub(super) fn has_failed(&self, source: &Source) -> bool {
        self.states.get(source).is_some_and(|state| state.has_failed)
    }

    pub(super) fn dissents(&self, source: &Source) -> bool {
        self.states.get(source).is_some_and(|state| state.dissents)
    }

    pub(super) fn asked_at(&self, source: &Source) -> Option<Timestamp> {
        self.states.get(source)?.asked_at
    }

    pub(super) fn was_asked_within(&self, now: Timestamp, source: &Source, span: Duration) -> bool {
        self.asked_at(source).is_some_and(|asked_at| now.since(asked_at) < span)
    }

    pub(super) fn is_any_pending(&self) -> bool {
        self.states.values().any(|state| state.is_pending)
    }

    /// Returns the servers whose pending answer is worth waiting for. A server whose previous
    /// question failed is left out, since it probably hangs.
    pub(super) fn awaited(&self) -> impl Iterator<Item = &Source> {
        let awaited = self.states.iter().filter(|(_, it)| it.is_pending && !it.has_failed);
        awaited.map(|(source, _)| source)
    }

    pub(super) fn have_all_failed(&self) -> bool {
        self.states.values().all(|state| state.has_failed)
    }

    /// Returns all sources, in the order in which to ask them. Those that have failed or disagreed
    /// come last. Among equals, the one that was asked longest ago comes first, so that each gets
    /// its turn.
    pub(super) fn in_order(&self) -> Vec<Source> {
        let mut sources: Vec<_> = self.states.iter().collect();
        sources.sort_by_cached_key(|(source, state)| {
            let is_suspect = state.has_failed || state.dissents;
            let position = self.listed.iter().position(|listed| listed == *source);
            (is_suspect, !state.is_connected, state.asked_at, position.unwrap_or(usize::MAX))
        });
        sources.into_iter().map(|(source, _)| source.clone()).collect()
    }

    /// Records that a trusted cluster node or sentinel has named `server`, and adds `server` if it
    /// is new.
    pub(super) fn learn(&mut self, now: Timestamp, server: &HostPort) {
        let new = || State { first_named_at: now, ..State::default() };
        self.states.entry(self.at(server)).or_insert_with(new).named_at = now;
    }

    /// Forgets the discovered servers that no trusted node or sentinel has named for
    /// `FORGET_AFTER`.
    pub(super) fn forget_unnamed(&mut self, now: Timestamp) {
        self.forget_named_before(now.before(FORGET_AFTER));
    }

    pub(super) fn forget_named_before(&mut self, time: Timestamp) {
        let unnamed = self.states.iter().filter(|(_, state)| state.named_at < time);
        let unnamed: Vec<_> = unnamed.map(|(source, _)| source.clone()).collect();
        unnamed.iter().for_each(|source| self.forget(source));
    }

    /// Forgets a source, unless the user has listed it.
    pub(super) fn forget(&mut self, source: &Source) {
        if !self.is_listed(source) {
            self.close(source);
            self.states.remove(source);
        }
    }

    pub(super) fn set_dissent(&mut self, source: &Source, dissents: bool) {
        if let Some(state) = self.states.get_mut(source) {
            state.dissents = dissents;
        }
    }

    /// Asks a source, unless it has yet to answer the last question.
    pub(super) fn ask(&mut self, now: Timestamp, source: &Source, question: Question) {
        self.send(now, source, Ask { question, reconnect_after: None });
    }

    /// Like [`Self::ask`], for when requests wait for the answer. If the connection has been idle
    /// and does not answer quickly, a new one is tried too. A firewall may have dropped the idle
    /// one, and the requests would time out before the question does.
    pub(super) fn ask_urgently(&mut self, now: Timestamp, source: &Source, question: Question) {
        let is_quiet = !self.was_asked_within(now, source, IDLE_AFTER);
        self.send(now, source, Ask { question, reconnect_after: is_quiet.then_some(HEAD_START) });
    }

    fn send(&mut self, now: Timestamp, source: &Source, ask: Ask) {
        let Some(state) = self.states.get_mut(source) else { return };
        if !state.is_pending {
            state.is_pending = true;
            state.asked_at = Some(now);
            self.actions.push(Action::Ask(source.clone(), ask));
        }
    }

    pub(super) fn close(&mut self, source: &Source) {
        let Some(state) = self.states.get_mut(source) else { return };
        if state.is_connected || state.is_pending {
            state.is_connected = false;
            state.is_pending = false;
            self.actions.push(Action::Close(source.clone()));
        }
    }

    /// Drops the unanswered questions, so that their sources can be asked anew.
    pub(super) fn close_pending(&mut self) {
        for source in self.in_order() {
            if self.is_pending(&source) {
                self.close(&source);
            }
        }
    }

    /// Closes idle connections, except to the first [`PANEL`] servers in the order of `in_order`.
    pub(super) fn close_surplus(&mut self) {
        let mut connected = self.in_order();
        connected.retain(|source| self.is_connected(source) && !self.is_pending(source));
        connected.iter().skip(PANEL).for_each(|source| self.close(source));
    }

    /// Returns the server to which an idle client should open another connection, if any. A spare
    /// connection lets it go on asking when its current server is gone.
    pub(super) fn next_to_connect(&self, now: Timestamp) -> Option<Source> {
        if self.states.values().filter(|state| state.is_connected).count() >= IDLE_CONNECTIONS {
            return None;
        }
        let is_worth_trying = |source: &Source| {
            let is_suspect = self.has_failed(source) || self.dissents(source);
            !is_suspect || !self.was_asked_within(now, source, SUSPECT_PAUSE)
        };
        self.youngest_first().into_iter().find(|it| !self.is_connected(it) && is_worth_trying(it))
    }

    /// Returns all sources, the most recently named first, since they are likeliest to be alive and
    /// to stay. During a rolling replacement, an idle client would otherwise spend its few requests
    /// on servers that are gone.
    pub(super) fn youngest_first(&self) -> Vec<Source> {
        let mut sources = self.in_order();
        sources.sort_by_key(|source| {
            let state = self.states.get(source)?;
            if state.has_failed || state.dissents {
                return Some((true, Reverse(Default::default())));
            }
            Some((false, Reverse((state.named_at, state.first_named_at))))
        });
        sources
    }

    pub(super) fn record_answer(&mut self, source: &Source) {
        let Some(state) = self.states.get_mut(source) else { return };
        state.is_pending = false;
        state.is_connected = true;
        state.has_failed = false;
    }

    pub(super) fn record_failure(&mut self, source: &Source) {
        let Some(state) = self.states.get_mut(source) else { return };
        state.is_pending = false;
        state.is_connected = false;
        state.has_failed = true;
    }

    pub(super) fn record_closed(&mut self, source: &Source) {
        if let Some(state) = self.states.get_mut(source) {
            state.is_connected = false;
        }
    }

    pub(super) fn take_actions(&mut self) -> Vec<Action> {
        std::mem::take(&mut self.actions)
    }
}

/// The number of connections to cluster nodes or sentinels that an idle client aims for: one in
/// use, and one spare. Opening more would use up the few requests that it sends.
const IDLE_CONNECTIONS: usize = 2;

/// How long an idle client waits before it retries a source that has failed or disagreed, since it
/// has few requests to spend.
const SUSPECT_PAUSE: Duration = Duration::from_secs(60);
