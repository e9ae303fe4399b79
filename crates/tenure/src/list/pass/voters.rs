//! Combines the `Reader`s of servers that store the same locks: one shard, or all servers of a
//! quorum.

use tenure_core::{Inspection, JobRecord, LockKey, Sighting, Source, wire};

use super::reader::Reader;
use crate::{
    engine::ProtocolKind,
    error::NodeError,
    list::{progress::ListProgress, request::ListRequest},
    runtime::task,
};

/// The state of one lock, merged from the answers of all servers that store it.
#[expect(clippy::large_enum_variant, reason = "nearly every look is certain")]
pub(super) enum Look {
    Certain(Sighting),
    /// The state depends on servers that have failed, or may have forgotten the lock. The list has
    /// what each server that answered has reported.
    Uncertain(Vec<Sighting>),
}

pub(super) struct VotingReaders {
    protocol: ProtocolKind,
    /// The readers that have not failed.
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

    /// Whether a majority of the readers still works. A held lock is on a majority of the servers,
    /// so any majority finds it.
    pub(super) fn are_enough(&self) -> bool {
        self.readers.len() >= self.protocol.quorum().needed()
    }

    /// Returns the reasons why locks may be missing from the listing. Servers that have failed, or
    /// may have forgotten locks, are left out if they are a minority and the state of every lock
    /// was certain (`is_certain`).
    pub(super) fn errors(&self, is_certain: bool) -> Vec<NodeError> {
        let forgetful = || self.readers.iter().filter_map(|reader| reader.forgetfulness.as_ref());
        let quorum = self.protocol.quorum();
        let unreliable = quorum.nodes().saturating_sub(self.readers.len()) + forgetful().count();
        let mut errors = Vec::new();
        // If the unreliable servers form a majority, they may have granted a lock that no other
        // server knows. So report them even if every lock that was found is certain.
        if !is_certain || !self.are_enough() || unreliable >= quorum.needed() {
            errors.extend(self.errors.iter().chain(forgetful()).cloned());
        }
        errors.extend(self.readers.iter().filter_map(Reader::skipped).cloned());
        errors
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

    /// Scans the next page of each reader, and returns the keys that may be locks.
    pub(super) async fn next_keys(
        &mut self,
        request: &ListRequest,
        progress: &ListProgress,
    ) -> Vec<LockKey> {
        let pages = self.readers.iter_mut().map(|reader| reader.next_keys(request, progress));
        let pages = task::all(pages).await;
        self.drop_failed(pages).concat()
    }

    /// Reads these locks from every server, and merges the answers into one state for each lock.
    pub(super) async fn look_at(&mut self, keys: &[LockKey], request: &ListRequest) -> Vec<Look> {
        let is_quorum = self.protocol != ProtocolKind::Primary;
        let looks = self.readers.iter_mut().map(async |reader| {
            let sightings = reader.look_at(keys).await?;
            // Check the marker after the read, in case the server loses its data in between.
            if is_quorum {
                reader.check_marker(request.max_ttl).await?;
            }
            Ok(sightings.into_iter())
        });
        let looks = task::all(looks).await;
        let mut looks = self.drop_failed(looks);
        let next = |_| {
            let of_readers = self.readers.iter().zip(&mut looks);
            let seen = of_readers.filter_map(|(reader, look)| Some((reader, look.next()??)));
            merged(self.protocol, &seen.collect::<Vec<_>>())
        };
        keys.iter().map(next).collect()
    }

    /// Checks which servers of a quorum may have forgotten locks, since a scan cannot find a
    /// forgotten lock. Calling `look_at` without keys reads only the markers.
    pub(super) async fn check_markers(&mut self, request: &ListRequest) {
        if self.protocol != ProtocolKind::Primary {
            self.look_at(&[], request).await;
        }
    }

    /// Takes one result for each reader, and returns the successful ones. A reader that failed is
    /// removed, and its error is kept.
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

fn merged(protocol: ProtocolKind, seen: &[(&Reader, Sighting)]) -> Look {
    // Ignore the answer "free" from a server that may have forgotten a holder, as `Lock::inspect`
    // does.
    let reliable = seen.iter().filter(|(reader, sighting)| {
        reader.forgetfulness.is_none() || sighting.inspection.held.is_some()
    });
    let inspections = reliable.map(|(_, sighting)| sighting.inspection.clone()).collect();
    let sightings = seen.iter().map(|(_, sighting)| sighting);
    match protocol.merge(inspections) {
        Some(inspection) => Look::Certain(with_records(inspection, sightings)),
        None => Look::Uncertain(sightings.cloned().collect()),
    }
}

/// Returns what can be said about a lock whose state is not certain: only the records of its job.
pub(super) fn without_state(sightings: &[Sighting]) -> Sighting {
    let mut clocks: Vec<_> = sightings.iter().map(|it| wire::wall_us(&it.inspection)).collect();
    clocks.sort_unstable();
    let wall_us = clocks.get(clocks.len() / 2).copied().unwrap_or_default();
    with_records(wire::inspection(wall_us, Source::Primary), sightings.iter())
}

fn with_records<'a>(
    inspection: Inspection,
    sightings: impl Iterator<Item = &'a Sighting> + Clone,
) -> Sighting {
    let last = newest(sightings.clone().filter_map(|it| it.record.as_ref()));
    let mut sighting = Sighting::new(inspection, last);
    sighting.is_overloaded = sightings.clone().any(|it| it.is_overloaded);
    sighting.retirement = newest(sightings.clone().filter_map(|it| it.retirement.as_ref()));
    sighting.scheduled = newest(sightings.filter_map(|it| it.scheduled.as_ref()));
    sighting
}

fn newest<'a>(records: impl Iterator<Item = &'a JobRecord>) -> Option<JobRecord> {
    records.reduce(|newest, one| if one.is_newer_than(newest) { one } else { newest }).cloned()
}
