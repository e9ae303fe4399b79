//! `tenure leader`.

use std::{io, thread, time::Duration};

use tenure::{Leader, blocking, error::InspectError};
use tenure_core::Shown;

use super::{blocking_client, free::may_end};
use crate::{
    args::LeaderArgs,
    exit,
    failure::{Failure, indeterminate, reasons},
    json::Object,
    messages::print_message,
    output::{not_shown, show},
    system::Standard,
};

/// Prints the value of the leader, once or at each change.
///
/// # Errors
///
/// A [`Failure`] if the leader is unknown, or the output cannot be written.
pub(crate) fn leader(wanted: &LeaderArgs) -> Result<u8, Failure> {
    let election = blocking_client(&wanted.lock)?.election(wanted.lock.key.as_encoded_bytes());
    let mut observer = election.observe();
    let leader = observer.next().map_err(|error| unknown(wanted, &error))?;
    if wanted.follows {
        return follow(wanted, observer, leader);
    }
    if leader.is_some() || wanted.json {
        show(&line(wanted, leader.as_ref()))?;
    }
    Ok(if leader.is_some() { 0 } else { exit::NO })
}

/// Prints this leader and each later one, until the pipe of standard output is closed.
fn follow(
    wanted: &LeaderArgs,
    mut observer: blocking::Observer,
    mut leader: Option<Leader>,
) -> Result<u8, Failure> {
    loop {
        match Standard::Output.write_all(line(wanted, leader.as_ref()).as_bytes()) {
            Ok(()) => {}
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => return Ok(0),
            Err(error) => return Err(not_shown(&error)),
        }
        leader = next_change(wanted, &mut observer)?;
    }
}

/// Waits for the next change of leader. During an outage it keeps retrying, and prints one message.
fn next_change(
    wanted: &LeaderArgs,
    observer: &mut blocking::Observer,
) -> Result<Option<Leader>, Failure> {
    let mut was_reported = false;
    loop {
        let error = match observer.next() {
            Ok(leader) => return Ok(leader),
            Err(error) if may_end(&error) => error,
            Err(error) => return Err(unknown(wanted, &error)),
        };
        if !was_reported {
            let key = &wanted.lock.shown;
            print_message(&format!("still following the leader of {key}, but {}", reasons(&error)));
            was_reported = true;
        }
        thread::sleep(RETRY);
    }
}

fn unknown(wanted: &LeaderArgs, error: &InspectError) -> Failure {
    indeterminate(&format!("could not determine the leader of {}", wanted.lock.shown), error)
}

fn line(wanted: &LeaderArgs, leader: Option<&Leader>) -> String {
    let value = leader.map(|leader| leader.value.as_str());
    if !wanted.json {
        return format!("{}\n", Shown::new(value.unwrap_or_default()));
    }
    Object::new()
        .key(wanted.lock.key.as_encoded_bytes())
        .prefix(&wanted.lock.prefix)
        .with("value", value)
        .with("fence", leader.map(|leader| leader.fencing_token.get()))
        .line()
}

/// The pause before a retry during an outage. An observer polls a healthy server at the same
/// interval.
const RETRY: Duration = Duration::from_millis(250);
