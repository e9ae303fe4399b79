//! Scans and reads the locks of one server or table for a listing.

use std::rc::Rc;

use tenure_core::{LockKey, Sighting, Ttl, wire};

use super::server::{SCAN_COUNT, ServerReader};
use crate::{
    error::{NodeError, NodeErrorKind},
    list::{progress::ListProgress, request::ListRequest},
    node::{Backend, KeyPage, Rows},
};

pub(super) struct Reader {
    keyspace: Keyspace,
    /// Where the next page begins; `None` after the last one.
    cursor: Option<Vec<u8>>,
    /// Why the server may lack locks that are still held, as of the last [`Reader::check_marker`].
    pub(super) forgetfulness: Option<NodeError>,
}

enum Keyspace {
    Server(Box<ServerReader>),
    Table(Rc<dyn Rows>),
}

impl Reader {
    /// Opens a reader for each shard of the node.
    pub(super) async fn open(
        backend: &Rc<dyn Backend>,
        request: &ListRequest,
    ) -> Vec<Result<Self, NodeError>> {
        let begin = |keyspace| Self { keyspace, cursor: Some(Vec::new()), forgetfulness: None };
        let mut readers = Vec::new();
        for plain in Rc::clone(backend).primaries().await {
            let pattern = request.pattern.for_scan(request.other_libraries);
            let server = plain.and_then(|plain| ServerReader::new(plain, pattern));
            readers.push(server.map(|server| begin(Keyspace::Server(Box::new(server)))));
        }
        readers.extend(Rc::clone(backend).rows().map(|rows| Ok(begin(Keyspace::Table(rows)))));
        readers
    }

    /// Whether the lock belongs here, and not on another shard.
    pub(super) fn has(&self, key: &LockKey) -> bool {
        match &self.keyspace {
            Keyspace::Server(server) => server.has(key),
            Keyspace::Table(_) => true,
        }
    }

    pub(super) async fn count_keys(&mut self) -> Option<u64> {
        match &mut self.keyspace {
            Keyspace::Server(server) => server.count_keys().await,
            Keyspace::Table(_) => None,
        }
    }

    /// The error that made this reader leave out a lock, if it left one out.
    pub(super) fn skipped(&self) -> Option<&NodeError> {
        match &self.keyspace {
            Keyspace::Server(server) => server.skipped.as_ref(),
            Keyspace::Table(_) => None,
        }
    }

    pub(super) fn has_more_keys(&self) -> bool {
        self.cursor.is_some()
    }

    /// Scans the next page of keys, and returns the locks to which they may belong. A lock may come
    /// several times.
    pub(super) async fn next_keys(
        &mut self,
        request: &ListRequest,
        progress: &ListProgress,
    ) -> Result<Vec<LockKey>, NodeError> {
        let Some(cursor) = self.cursor.take() else { return Ok(Vec::new()) };
        let (page, examined, has_own_keys) = match &mut self.keyspace {
            Keyspace::Server(server) => {
                let page = server.scan(&cursor).await.map_err(of_listing)?;
                (page, SCAN_COUNT, request.other_libraries)
            }
            Keyspace::Table(rows) => (rows.keys_from(cursor).await?, KeyPage::ROWS, true),
        };
        progress.advance(examined);
        self.cursor = page.next;
        let lock = |key: &Vec<u8>| match wire::lock_of_derived(key) {
            None if has_own_keys => LockKey::new(key).ok(),
            lock => lock,
        };
        Ok(page.keys.iter().filter_map(lock).collect())
    }

    /// The state of these locks, in the same order; `None` for one that is skipped.
    pub(super) async fn look_at(
        &mut self,
        keys: &[LockKey],
    ) -> Result<Vec<Option<Sighting>>, NodeError> {
        match &mut self.keyspace {
            Keyspace::Server(server) => server.look_at(keys).await.map_err(of_listing),
            Keyspace::Table(rows) => {
                Ok(rows.look_at(keys.to_vec()).await?.into_iter().map(Some).collect())
            }
        }
    }

    /// Finds out whether a server of a quorum may have forgotten locks.
    pub(super) async fn check_marker(&mut self, max_ttl: Ttl) -> Result<(), NodeError> {
        if let Keyspace::Server(server) = &mut self.keyspace {
            self.forgetfulness = server.forgetfulness(max_ttl).await?;
        }
        Ok(())
    }
}

/// Rewords a permission error, since a listing needs other permissions than a lock.
fn of_listing(error: NodeError) -> NodeError {
    if error.kind() != NodeErrorKind::NoPermission {
        return error;
    }
    let advice = "docs/acl.md lists the commands; if the user may read only some keys, select \
                  them by a prefix or a pattern";
    error.reworded(Some("denies this user a permission that a listing needs"), advice)
}
