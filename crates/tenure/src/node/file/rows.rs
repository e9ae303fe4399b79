//! Reads many locks of the store, in short transactions that write nothing.

use std::time::Duration;

use tenure_core::{LockKey, RecordName, Sighting, wire};
use tokio::sync::oneshot;

use super::{
    store::Store,
    table::{Fault, StoredTable},
    worker::StoreWork,
};
use crate::{
    clock,
    error::{NodeError, NodeErrorKind},
    node::{KeyPage, PendingRead, Rows},
};

impl Rows for super::FileNode {
    fn keys_from(&self, first: Vec<u8>) -> PendingRead<KeyPage> {
        self.read(move |table| table.keys_from(&first))
    }

    fn look_at(&self, keys: Vec<LockKey>) -> PendingRead<Vec<Sighting>> {
        self.read(move |table| keys.iter().map(|key| sighting(table, key)).collect())
    }
}

impl super::FileNode {
    fn read<T: Send + 'static>(
        &self,
        read: impl Fn(&StoredTable<'_>) -> Result<T, Fault> + Send + 'static,
    ) -> PendingRead<T> {
        let (answer, answered) = oneshot::channel();
        let deadline = clock::now() + READ_LIMIT;
        // Sending fails if the caller has stopped waiting.
        let work = move |store: &mut Store| drop(answer.send(store.read(&read, deadline)));
        // If the store's thread is gone, the work is dropped with its sender, so the caller gets an
        // error.
        drop(self.requests.send(StoreWork::Read(Box::new(work))));
        let gone = NodeError::of_store(&self.name, NodeErrorKind::NoResources);
        Box::pin(async move { answered.await.unwrap_or(Err(gone)) })
    }
}

fn sighting(table: &StoredTable<'_>, key: &LockKey) -> Result<Sighting, Fault> {
    let mut row = table.peek(key)?;
    row.forget_absent(table.present);
    let last_run = table.peek(&wire::record_key(key, &RecordName::last()))?;
    let scheduled = table.peek(&wire::record_key(key, &RecordName::cron()))?;
    let retirement = table.peek(&wire::record_key(key, &RecordName::retirement()))?;
    let sighting = Sighting::of_rows(table.at, row, last_run);
    Ok(sighting.with_scheduled(table.at, scheduled).with_retirement(table.at, retirement))
}

/// How long a read may wait while other clients keep the store busy.
const READ_LIMIT: Duration = Duration::from_secs(10);
