//! Encodes the results of ops as the replies of their scripts.

use tenure_core::{
    Closure, Confirmation, Eligibility, FenceFault, FencingToken, JobRecord, MarkerCause, Next,
    PollAnswer, Recorded, Release, RenewalAnswer, Reply, TtlLeft,
};

use super::resp::ServerValue;

/// The value of a lock's key before and after an op, since replies repeat it.
#[derive(Clone, Debug, Default)]
pub(super) struct KeyValue {
    /// For the release of a share, its token.
    pub(super) before: Vec<u8>,
    pub(super) after: Vec<u8>,
}

/// The fields of a reply after its request number. `values` are the values of the op's keys.
pub(super) fn encode(reply: &Reply, values: &[KeyValue]) -> Vec<ServerValue> {
    let mut fields = Vec::new();
    add(&mut fields, reply, values);
    fields
}

fn add(fields: &mut Vec<ServerValue>, reply: &Reply, values: &[KeyValue]) {
    let value = values.first().cloned().unwrap_or_default();
    let held = |left: TtlLeft| [ServerValue::Bytes(value.after.clone()), ms(left)];
    match reply {
        Reply::Granted(number) => fields.extend([word("granted"), digits(*number)]),
        Reply::Shared { number, slots } => {
            fields.extend([word("shared"), digits(*number)]);
            fields.extend(slots.iter().map(|slot| count((*slot).into())));
        }
        Reply::Held(other) => {
            fields.push(word("held"));
            fields.extend(held(other.ttl_left));
        }
        Reply::Queued { held: other, ticket, position, last_number } => {
            fields.extend([word("queued"), word("held")]);
            fields.extend(held(other.ttl_left));
            let ticket = tenure_core::wire::ticket_us(*ticket);
            fields.extend([ServerValue::text(ticket.to_string()), count(*position)]);
            fields.push(last_number.map_or_else(|| word(""), digits));
        }
        Reply::Cancelled => fields.push(word("cancelled")),
        Reply::More => fields.push(word("more")),
        Reply::Free => fields.push(word("free")),
        Reply::Faulty(fault) => fields.extend([word("fault"), word(fault_word(*fault))]),
        Reply::Voted { reply, last_number, wall_us } => {
            add(fields, reply, values);
            fields.push(last_number.map_or_else(|| word(""), digits));
            fields.push(ServerValue::text(wall_us.to_string()));
        }
        Reply::Confirmed { answer, wall_us } => {
            fields.push(ServerValue::text(wall_us.to_string()));
            match answer {
                Confirmation::Ours(number) => fields.extend([word("ours"), digits(*number)]),
                Confirmation::Gone => fields.push(word("gone")),
                Confirmation::Faulty(fault) => {
                    fields.extend([word("fault"), word(fault_word(*fault))]);
                }
                Confirmation::Other(other) => {
                    fields.push(word("held"));
                    fields.extend(held(other.ttl_left));
                }
            }
        }
        Reply::Clock { wall_us } => fields.push(ServerValue::text(wall_us.to_string())),
        Reply::Renewed(answers) => {
            let answers = answers.iter().zip(values);
            fields.extend(answers.map(|(answer, value)| renewal(answer, value)));
        }
        Reply::Released { release, next } => {
            match release {
                Release::Released(_) => {
                    fields.extend([word("released"), ServerValue::Bytes(value.before)]);
                }
                Release::Free => fields.push(word("free")),
                Release::AlreadyReleased => fields.push(word("already")),
                Release::Other(_) => {
                    fields.extend([word("held"), ServerValue::Bytes(value.after)]);
                    return;
                }
            }
            fields.push(word(next_word(*next)));
        }
        Reply::Polled(answers) => {
            let answers = answers.iter().zip(values);
            fields.extend(answers.map(|(answer, value)| polled(answer, value)));
        }
        Reply::Checked { eligibility, reply } => {
            add(fields, reply, values);
            fields.extend(eligible(*eligibility));
        }
        Reply::Record { record, wall_us } => {
            fields.push(ServerValue::text(wall_us.to_string()));
            fields.push(ServerValue::Bytes(
                record.as_ref().map(JobRecord::to_bytes).unwrap_or_default(),
            ));
        }
        Reply::Recorded(Recorded::Written) => fields.push(word("written")),
        Reply::Recorded(Recorded::Gone) => fields.push(word("gone")),
        Reply::Recorded(Recorded::Other(_)) => {
            fields.extend([word("held"), ServerValue::Bytes(value.after)]);
        }
        Reply::Inspected(_) => unreachable!("no client of the simulation inspects a lock"),
    }
}

fn renewal(answer: &RenewalAnswer, value: &KeyValue) -> ServerValue {
    ServerValue::Array(match answer {
        RenewalAnswer::Renewed => vec![word("renewed")],
        RenewalAnswer::Gone => vec![word("gone")],
        RenewalAnswer::Other(_) => vec![word("held"), ServerValue::Bytes(value.after.clone())],
        RenewalAnswer::Refused(words) => vec![word("error"), ServerValue::text(words)],
    })
}

fn polled(answer: &PollAnswer, value: &KeyValue) -> ServerValue {
    ServerValue::Array(match answer {
        PollAnswer::Go => vec![word("go")],
        PollAnswer::Waits { held, position } => vec![
            word("held"),
            ServerValue::Bytes(value.after.clone()),
            ms(held.ttl_left),
            count(*position),
        ],
    })
}

/// The fields that a check of the marker adds.
pub(super) fn eligible(eligibility: Eligibility) -> [ServerValue; 2] {
    match eligibility {
        Eligibility::Eligible => [word("eligible"), word("")],
        Eligibility::Opened => [word("opened"), word("")],
        Eligibility::Closed(Closure::Hidden) => [word("hidden"), word("")],
        Eligibility::Closed(Closure::Unusable) => [word("unusable"), word("")],
        Eligibility::Closed(Closure::Forgetful(cause, left)) => {
            let cause = match cause {
                MarkerCause::New => "new",
                MarkerCause::Changed => "changed",
            };
            [word(cause), ServerValue::text(left.as_millis().to_string())]
        }
    }
}

fn fault_word(fault: FenceFault) -> &'static str {
    match fault {
        FenceFault::Type => "type",
        FenceFault::Value => "value",
        FenceFault::Exhausted => "exhausted",
        FenceFault::Ahead => "ahead",
        _ => "queue",
    }
}

fn next_word(next: Next) -> &'static str {
    match next {
        Next::Nobody => "nobody",
        Next::Waiter => "waiter",
        Next::Others => "others",
        Next::More => "more",
    }
}

fn ms(left: TtlLeft) -> ServerValue {
    let ms = left.get().map_or(-1, |left| i64::try_from(left.as_millis()).expect("small"));
    ServerValue::Int(ms)
}

fn count(count: u64) -> ServerValue {
    ServerValue::Int(i64::try_from(count).expect("small"))
}

fn digits(number: FencingToken) -> ServerValue {
    ServerValue::text(number.get().to_string())
}

fn word(word: &str) -> ServerValue {
    ServerValue::text(word)
}
