//! The replies of [`Data::read`](crate::data::Data::read), and their conversion.

use std::{
    collections::{BTreeMap, HashMap},
    hash::{BuildHasher, Hash},
};

use tenure_core::script::Answer;

/// The reply to a read, with the types of RESP2. See [`FromReply`] for an example.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "RESP2 has no other values")]
pub enum Reply {
    /// The key, the field or the member is missing.
    Nil,
    /// A count, a TTL, or 0 or 1 from a command such as `EXISTS`.
    Integer(i64),
    /// A value, a score, or the name of a type.
    Bytes(Vec<u8>),
    /// Several values. A hash alternates its fields and their values.
    List(Vec<Self>),
}

impl Reply {
    pub(super) fn of(answer: Answer) -> Self {
        match answer {
            Answer::Other => Self::Nil,
            Answer::Int(number) => Self::Integer(number),
            Answer::Bytes(bytes) => Self::Bytes(bytes),
            Answer::Array(values) => Self::List(values.into_iter().map(Self::of).collect()),
        }
    }
}

/// A type that a read can return. Only `Option` and [`Reply`] accept a missing value. A tuple of up
/// to twelve types accepts a list of exactly its length.
///
/// ```
/// use tenure::data::{FromReply, Reply};
///
/// struct Cents(i64);
///
/// impl FromReply for Cents {
///     fn from_reply(reply: Reply) -> Option<Self> {
///         i64::from_reply(reply).map(Cents)
///     }
/// }
/// assert!(Cents::from_reply(Reply::Nil).is_none());
/// ```
pub trait FromReply: Sized {
    /// Converts the reply; `None` if it does not fit.
    fn from_reply(reply: Reply) -> Option<Self>;
}

impl FromReply for Reply {
    fn from_reply(reply: Reply) -> Option<Self> {
        Some(reply)
    }
}

impl FromReply for Vec<u8> {
    fn from_reply(reply: Reply) -> Option<Self> {
        match reply {
            Reply::Bytes(bytes) => Some(bytes),
            Reply::Integer(number) => Some(number.to_string().into_bytes()),
            Reply::Nil | Reply::List(_) => None,
        }
    }
}

impl FromReply for String {
    fn from_reply(reply: Reply) -> Option<Self> {
        Self::from_utf8(Vec::from_reply(reply)?).ok()
    }
}

impl FromReply for bool {
    fn from_reply(reply: Reply) -> Option<Self> {
        match i64::from_reply(reply)? {
            0 => Some(false),
            1 => Some(true),
            _ => None,
        }
    }
}

macro_rules! parsed_from_text {
    ($($kind:ty),*) => {$(
        impl FromReply for $kind {
            fn from_reply(reply: Reply) -> Option<Self> {
                String::from_reply(reply)?.parse().ok()
            }
        }
    )*};
}

// `u8` is left out, since `Vec<u8>` must be read as one string, and not as a list.
parsed_from_text!(i8, i16, i32, i64, i128, isize, u16, u32, u64, u128, usize, f32, f64);

impl<T: FromReply> FromReply for Option<T> {
    fn from_reply(reply: Reply) -> Option<Self> {
        match reply {
            Reply::Nil => Some(None),
            value => T::from_reply(value).map(Some),
        }
    }
}

impl<T: FromReply> FromReply for Vec<T> {
    fn from_reply(reply: Reply) -> Option<Self> {
        let Reply::List(values) = reply else { return None };
        values.into_iter().map(T::from_reply).collect()
    }
}

macro_rules! from_list_of_this_length {
    () => {};
    ($first:ident $($other:ident)*) => {
        impl<$first: FromReply, $($other: FromReply),*> FromReply for ($first, $($other),*) {
            fn from_reply(reply: Reply) -> Option<Self> {
                let Reply::List(values) = reply else { return None };
                let mut values = values.into_iter();
                let tuple =
                    ($first::from_reply(values.next()?)?, $($other::from_reply(values.next()?)?),*);
                values.next().is_none().then_some(tuple)
            }
        }

        from_list_of_this_length!($($other)*);
    };
}

from_list_of_this_length!(A B C D E F G H I J K L);

impl<K: FromReply + Eq + Hash, V: FromReply, S: BuildHasher + Default> FromReply
    for HashMap<K, V, S>
{
    fn from_reply(reply: Reply) -> Option<Self> {
        pairs(reply).map(Self::from_iter)
    }
}

impl<K: FromReply + Ord, V: FromReply> FromReply for BTreeMap<K, V> {
    fn from_reply(reply: Reply) -> Option<Self> {
        pairs(reply).map(Self::from_iter)
    }
}

fn pairs<K: FromReply, V: FromReply>(reply: Reply) -> Option<Vec<(K, V)>> {
    let Reply::List(values) = reply else { return None };
    let mut values = values.into_iter();
    let mut pairs = Vec::new();
    while let Some(key) = values.next() {
        pairs.push((K::from_reply(key)?, V::from_reply(values.next()?)?));
    }
    Some(pairs)
}
