//! Job records. Each has a row of its own, whose key is derived from the lock's key.

use super::{NodeTime, Row, Stored, StoredValue, holder, holds};
use crate::{FenceFault, JobRecord, Recorded, Reply, StoredRecord, Token, Ttl};

impl Row {
    /// Reads the record in this row.
    pub fn read_record(&mut self, at: NodeTime) -> Reply {
        self.expire(at);
        let record = match self.lock.as_ref().map(|stored| &stored.value) {
            None => Ok(None),
            Some(StoredValue::Bytes(bytes)) if bytes.is_empty() => Ok(None),
            Some(StoredValue::Bytes(bytes)) => JobRecord::read(bytes).map(Some).ok_or(()),
            Some(_) => Err(()),
        };
        match record {
            Ok(record) => Reply::Record(StoredRecord { record, wall_us: at.wall_us }),
            Err(()) => Reply::Faulty(FenceFault::Record),
        }
    }

    /// Writes the record to this row.
    pub fn write_record(&mut self, at: NodeTime, record: &JobRecord, keep: Ttl) {
        let value = StoredValue::Bytes(record.to_bytes());
        self.lock = Some(Stored { value, ends_ms: Some(at.ttl_ms + keep.as_millis()) });
    }

    /// Whether this token may write a record. Called on the row of the lock.
    pub fn may_record(&mut self, at: NodeTime, token: &Token) -> Recorded {
        self.expire(at);
        match &self.lock {
            None => Recorded::Gone,
            Some(stored) if holds(stored, token) => Recorded::Written,
            Some(stored) => Recorded::Other(holder(stored)),
        }
    }
}
