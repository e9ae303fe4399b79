//! The readers that know the same locks: one shard, or all servers of a quorum.

use tenure_core::{LockKey, Sighting};

use super::reader::Reader;
use crate::{
    engine::ProtocolKind,
    error::NodeError,
    list::{progress::ListProgress, request::ListRequest},
    runtime::task,
};

pub(super) struct VotingReaders {
    protocol: ProtocolKind,
    /// Those that have not failed.
    readers: Vec<Reader>,
    errors: Vec<NodeError>,
}

impl VotingReaders {
    pub(super) fn new(protocol: ProtocolKind, opened: Vec<Result<Reader, NodeError>>) -> Self {
        let mut voters = Self { protocol, readers: Vec::new(), errors: Vec::new() };
        for reader in opened {
            match reader {
                Ok(reader) => voters.readers.push(reader),
                Err(error) => voters.errors.push(error),
            }
        }
        voters
    }

    /// A lock is on a majority, so any majority finds it.
    pub(super) fn are_enough(&self) -> bool {
        self.readers.len() >= self.protocol.quorum().needed()
    }

    /// Why locks may be missing. A minority that failed matters only if the state of a lock was not
    /// certain without it.
    pub(super) fn into_errors(mut self, is_certain: bool) -> Vec<NodeError> {
        if is_certain && self.are_enough() {
            self.errors.clear();
        }
        self.errors.extend(self.readers.into_iter().filter_map(Reader::into_skipped));
        self.errors
    }

    pub(super) fn have(&self, key: &LockKey) -> bool {
        self.readers.iter().any(|reader| reader.has(key))
    }

    pub(super) fn have_more_keys(&self) -> bool {
        self.readers.iter().any(Reader::has_more_keys)
    }

    pub(super) async fn count_keys(&mut self) -> Option<u64> {
        task::all(self.readers.iter_mut().map(Reader::count_keys)).await.into_iter().sum()
    }

    /// The next page of each reader.
    pub(super) async fn next_keys(
        &mut self,
        request: &ListRequest,
        progress: &ListProgress,
    ) -> Vec<LockKey> {
        let pages = self.readers.iter_mut().map(|reader| reader.next_keys(request, progress));
        let pages = task::all(pages).await;
        self.drop_failed(pages).concat()
    }

    /// The state of each lock on a majority; `None` where that depends on a server that has failed.
    pub(super) async fn look_at(&mut self, keys: &[LockKey]) -> Vec<Option<Sighting>> {
        let looks = task::all(self.readers.iter_mut().map(|reader| reader.look_at(keys))).await;
        let mut looks: Vec<_> = self.drop_failed(looks).into_iter().map(Vec::into_iter).collect();
        let next = |_| merged(self.protocol, looks.iter_mut().filter_map(Iterator::next).collect());
        keys.iter().map(next).collect()
    }

    /// Takes one result for each reader, and returns those that are no errors.
    fn drop_failed<T>(&mut self, results: Vec<Result<T, NodeError>>) -> Vec<T> {
        let mut values = Vec::new();
        for (reader, result) in std::mem::take(&mut self.readers).into_iter().zip(results) {
            match result {
                Ok(value) => {
                    self.readers.push(reader);
                    values.push(value);
                }
                Err(error) => self.errors.push(error),
            }
        }
        values
    }
}

fn merged(protocol: ProtocolKind, sightings: Vec<Sighting>) -> Option<Sighting> {
    let records = sightings.iter().filter_map(|sighting| sighting.record.clone());
    let record =
        records.reduce(|newest, one| if one.is_newer_than(&newest) { one } else { newest });
    let inspection = protocol.merge(sightings.into_iter().map(|it| it.inspection).collect())?;
    Some(Sighting::new(inspection, record))
}
