//! The record of a run: only the holder writes it, and anybody reads it.

use tenure_core::{
    FenceFault, JobRecord, NodeTime, ReadRecord, RecordName, Recorded, RecordedCalendar,
    StoredRecord, Table, WriteRecord, wire,
};
use tenure_testkit::ServerKind;

use super::*;

fn name() -> RecordName {
    RecordName::every(Duration::from_secs(60))
}

fn read(name: &RecordName) -> Op {
    Op::ReadRecord(ReadRecord { key: lock(), name: name.clone() })
}

fn record() -> JobRecord {
    JobRecord::started(fencing_token(7), 3, 1, HolderLabel::new("alice/1").unwrap())
}

/// The record of another run, which is longer than any without a calendar.
fn by_calendar() -> JobRecord {
    let mut record = record();
    record.number = fencing_token(6);
    record.calendar = Some(RecordedCalendar::new(&"1".repeat(512), "Asia/Kolkata", NOW).into());
    record
}

fn write(token: Token) -> Op {
    write_as(token, name(), record())
}

fn write_as(token: Token, name: RecordName, record: JobRecord) -> Op {
    Op::WriteRecord(WriteRecord {
        key: lock(),
        token,
        name,
        record,
        keep: ttl(60_000),
        keep_last: ttl(90_000),
    })
}

fn found(record: Option<JobRecord>) -> Reply {
    Reply::Record(StoredRecord { record, wall_us: NOW })
}

/// Each op, and its reply.
fn steps() -> Vec<(Op, Reply)> {
    let written = Reply::Recorded;
    vec![
        (read(&name()), found(None)),
        (write(ours()), written(Recorded::Gone)),
        (acquire(500), granted(NOW)),
        (write(theirs()), written(Recorded::Other(alice()))),
        (read(&name()), found(None)),
        (write_as(ours(), RecordName::cron(), by_calendar()), written(Recorded::Written)),
        (read(&RecordName::cron()), found(Some(by_calendar()))),
        (read(&RecordName::last()), found(Some(by_calendar().without_calendar()))),
        (write(ours()), written(Recorded::Written)),
        (read(&name()), found(Some(record()))),
        (read(&RecordName::last()), found(Some(record()))),
        (read(&RecordName::every(Duration::from_secs(61))), found(None)),
    ]
}

/// The first difference from the expected result.
fn difference(node: &mut Node) -> Option<String> {
    for (op, reply) in steps() {
        let answer = node.ask(&op);
        if answer.as_ref() != Ok(&reply) {
            return Some(format!("{op:?}: {answer:?}"));
        }
    }
    for (key, _, keep) in wire::records(&lock(), &name(), &record(), ttl(60_000), ttl(90_000)) {
        let left = node.cmd(&[b"PTTL", key.as_bytes()]).int();
        if u64::try_from(left) != Ok(keep.as_millis()) {
            return Some(format!("{key} has {left} ms left"));
        }
    }
    // Another client wrote there. A job must not run because of that.
    let key = wire::record_key(&lock(), &name());
    let key = key.as_bytes();
    for command in [&[b"SET", key, b"x"][..], &[b"DEL", key], &[b"LPUSH", key, b"x"]] {
        assert_eq!(node.cmd(command).error(), None);
        let is_deleted = command[0] == b"DEL";
        let fault = Reply::Faulty(FenceFault::Record);
        let answer = node.ask(&read(&name()));
        let expected = if is_deleted { found(None) } else { fault };
        if answer.as_ref() != Ok(&expected) {
            return Some(format!("after another's write: {answer:?}"));
        }
    }
    None
}

#[test]
fn records_are_written_by_the_holder_alone() {
    for kind in ServerKind::ALL {
        assert_eq!(difference(&mut Node::start(kind)), None, "{kind}");
    }
    let mut table = Table::default();
    let at = NodeTime { ttl_ms: NOW / 1_000, wall_us: NOW };
    for (op, reply) in steps() {
        assert_eq!(table.apply(at, &|_| false, &op).0, reply, "the model: {op:?}");
    }
}
