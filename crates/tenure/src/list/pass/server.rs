//! Finds and reads the locks of one server, over a connection of its own.

use tenure_core::{Glance, GlanceError, LockKey, Sighting, Source, Ttl, script::Answer};

use super::{marker, time};
use crate::{
    error::{NodeError, NodeErrorKind},
    node::{KeyPage, Pipeline, PlainConnection},
};

/// The number of keys that one `SCAN` examines, which takes a server less than a millisecond.
pub(super) const SCAN_COUNT: usize = 1_000;

pub(super) struct ServerReader {
    plain: PlainConnection,
    /// The pattern for `SCAN`.
    pattern: Vec<u8>,
    /// Why a lock could not be read, although the server works: its slot is migrating.
    pub(super) skipped: Option<NodeError>,
}

impl ServerReader {
    /// Creates a reader. A replica is refused, since it may lag behind its primary, and so lack
    /// locks.
    pub(super) fn new(plain: PlainConnection, pattern: Vec<u8>) -> Result<Self, NodeError> {
        if plain.is_replica() {
            return Err(NodeError::new(plain.name(), NodeErrorKind::ReadOnly));
        }
        Ok(Self { plain, pattern, skipped: None })
    }

    /// Whether the lock belongs on this server.
    pub(super) fn has(&self, key: &LockKey) -> bool {
        self.plain.has_slot_of(key)
    }

    pub(super) async fn count_keys(&mut self) -> Option<u64> {
        let Ok(Answer::Int(keys)) = self.plain.ask(&[b"DBSIZE"]).await else { return None };
        keys.try_into().ok()
    }

    /// Returns the page of `SCAN` at this cursor. An empty cursor begins the scan.
    pub(super) async fn scan(&mut self, cursor: &[u8]) -> Result<KeyPage, NodeError> {
        let is_first = cursor.is_empty();
        let cursor = if is_first { b"0" } else { cursor };
        let count = SCAN_COUNT.to_string();
        let command = [b"SCAN", cursor, b"MATCH", &self.pattern, b"COUNT", count.as_bytes()];
        let page = match self.plain.ask(&command).await {
            Ok(answer) => page_of(answer).ok_or_else(|| self.malformed())?,
            Err(error) if is_first => return Err(of_first_scan(error)),
            Err(error) => return Err(error),
        };
        if page.next.is_none() {
            self.plain.check_slots().await?;
        }
        Ok(page)
    }

    /// The state of these locks, in the same order; `None` for one that is skipped.
    pub(super) async fn look_at(
        &mut self,
        keys: &[LockKey],
    ) -> Result<Vec<Option<Sighting>>, NodeError> {
        let is_cluster = self.plain.is_cluster();
        let begin = |key: &LockKey| Some(Glance::new(key.clone(), is_cluster));
        let mut glances: Vec<_> = keys.iter().map(begin).collect();
        let mut wall_us = 0;
        while !glances.iter().flatten().all(Glance::is_complete) {
            wall_us = self.round(&mut glances, wall_us).await?;
        }
        let source = if self.plain.is_primary() { Source::Primary } else { Source::Unverified };
        Ok(glances.into_iter().map(|glance| Some(glance?.finish(wall_us, source))).collect())
    }

    /// Returns the reason why the server may have forgotten a lock that is still held, or `None` if
    /// it has forgotten none.
    pub(super) async fn forgetfulness(
        &mut self,
        max_ttl: Ttl,
    ) -> Result<Option<NodeError>, NodeError> {
        marker::forgetfulness(&mut self.plain, max_ttl).await
    }

    /// Sends the next commands of every `Glance` (the read of one lock) in one write, and passes
    /// the replies back to them. Returns the server's time after those commands. If a lock is
    /// moving to another shard, its entry is set to `None`.
    async fn round(
        &mut self,
        glances: &mut [Option<Glance>],
        wall_us: u64,
    ) -> Result<u64, NodeError> {
        let mut commands = Pipeline::default();
        for glance in glances.iter().flatten() {
            glance.ask(wall_us, &mut |command| commands.push(command));
        }
        commands.push(&[b"TIME"]);
        let mut replies = self.plain.ask_all(commands).await?.into_iter();
        for entry in glances {
            let Some(glance) = entry else { continue };
            let error = match glance.read(&mut replies) {
                Ok(()) => continue,
                Err(GlanceError::Refused(error_text)) => self.plain.refusal(&error_text),
                Err(GlanceError::Malformed) => self.malformed(),
            };
            if !matches!(error.kind(), NodeErrorKind::Migrating | NodeErrorKind::WrongNode) {
                return Err(error);
            }
            self.skipped = Some(error);
            *entry = None;
        }
        Ok(time::wall_us(replies.next().as_ref()))
    }

    fn malformed(&self) -> NodeError {
        NodeError::new(self.plain.name(), NodeErrorKind::Protocol)
    }
}

fn page_of(answer: Answer) -> Option<KeyPage> {
    let Answer::Array(fields) = answer else { return None };
    let [Answer::Bytes(cursor), Answer::Array(keys)] = <[_; 2]>::try_from(fields).ok()? else {
        return None;
    };
    let key = |key| if let Answer::Bytes(key) = key { Some(key) } else { None };
    let keys = keys.into_iter().map(key).collect::<Option<_>>()?;
    match cursor.as_slice() {
        b"" => None,
        b"0" => Some(KeyPage { keys, next: None }),
        _ => Some(KeyPage { keys, next: Some(cursor) }),
    }
}

fn of_first_scan(error: NodeError) -> NodeError {
    let what = match error.kind() {
        NodeErrorKind::UnknownCommand | NodeErrorKind::Refused => "does not offer SCAN",
        NodeErrorKind::Disconnected => "closed the connection instead of answering SCAN",
        _ => return error,
    };
    let advice = "a listing needs SCAN, which many proxies lack: use the address of each server \
                  behind the proxy, or inspect a lock by its key";
    error.reworded(Some(what), advice)
}
