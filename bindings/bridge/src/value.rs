//! What a call returns, in types that every host has.

use std::time::{Duration, SystemTime};

use tenure::{FencingToken, data::Reply};

use crate::{guarded::RedisCall, held::Held};

/// The result of a call. Times are in seconds.
#[derive(Debug)]
pub enum Value {
    Nothing,
    Flag(bool),
    Whole(i128),
    Seconds(f64),
    Text(String),
    Bytes(Vec<u8>),
    List(Vec<Self>),
    Record(Vec<(&'static str, Self)>),
    Held(Held),
    RedisCall(RedisCall),
}

impl From<()> for Value {
    fn from((): ()) -> Self {
        Self::Nothing
    }
}

impl From<bool> for Value {
    fn from(flag: bool) -> Self {
        Self::Flag(flag)
    }
}

impl From<i32> for Value {
    fn from(number: i32) -> Self {
        Self::Whole(number.into())
    }
}

impl From<u32> for Value {
    fn from(number: u32) -> Self {
        Self::Whole(number.into())
    }
}

impl From<u64> for Value {
    fn from(number: u64) -> Self {
        Self::Whole(number.into())
    }
}

impl From<FencingToken> for Value {
    fn from(fencing_token: FencingToken) -> Self {
        fencing_token.get().into()
    }
}

impl From<Duration> for Value {
    fn from(span: Duration) -> Self {
        Self::Seconds(span.as_secs_f64())
    }
}

/// The time since the epoch.
impl From<SystemTime> for Value {
    fn from(time: SystemTime) -> Self {
        time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().into()
    }
}

impl From<String> for Value {
    fn from(text: String) -> Self {
        Self::Text(text)
    }
}

impl From<Held> for Value {
    fn from(held: Held) -> Self {
        Self::Held(held)
    }
}

impl From<RedisCall> for Value {
    fn from(call: RedisCall) -> Self {
        Self::RedisCall(call)
    }
}

impl From<Reply> for Value {
    fn from(reply: Reply) -> Self {
        match reply {
            Reply::Nil => Self::Nothing,
            Reply::Integer(number) => Self::Whole(number.into()),
            Reply::Bytes(bytes) => Self::Bytes(bytes),
            Reply::List(values) => Self::List(values.into_iter().map(Self::from).collect()),
        }
    }
}

impl<T: Into<Self>> From<Option<T>> for Value {
    fn from(value: Option<T>) -> Self {
        value.map_or(Self::Nothing, Into::into)
    }
}
