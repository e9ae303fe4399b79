//! The commands of [`Data`](crate::data::Data).

use std::{borrow::Cow, fmt};

use tenure_core::{FencingToken, Shown};

/// A Redis command on one key, made by [`cmd`].
#[derive(Clone)]
#[must_use = "a command does nothing until it is given to `read` or `commit`"]
pub struct Command(pub(super) Vec<Vec<u8>>);

/// Begins a command with its name and its key.
///
/// ```
/// use tenure::data::cmd;
///
/// let sale = [cmd("DECR", "stock:7"), cmd("HSET", "{stock:7}:orders").arg("order-1").arg(1)];
/// ```
pub fn cmd(name: &str, key: impl AsRef<[u8]>) -> Command {
    Command(vec![name.into(), key.as_ref().into()])
}

impl Command {
    /// Appends an argument: a text, bytes or a number.
    pub fn arg(mut self, value: impl ToArgument) -> Self {
        self.0.push(value.to_argument());
        self
    }

    /// Appends each value as an argument.
    pub fn args(self, values: impl IntoIterator<Item: ToArgument>) -> Self {
        values.into_iter().fold(self, Self::arg)
    }
}

/// Shows only the name and the key, since values may be secret or large.
impl fmt::Debug for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown = f.debug_tuple("Command");
        for word in self.0.iter().take(2) {
            shown.field(&format_args!("{}", Shown::quoted(word)));
        }
        shown.finish_non_exhaustive()
    }
}

/// A value that is one argument of a [`Command`]. Numbers are written in decimal.
///
/// ```
/// struct OrderId(u64);
///
/// impl tenure::data::ToArgument for OrderId {
///     fn to_argument(&self) -> Vec<u8> {
///         format!("order-{}", self.0).into_bytes()
///     }
/// }
/// ```
pub trait ToArgument {
    /// The bytes that the server gets.
    fn to_argument(&self) -> Vec<u8>;
}

impl<T: ToArgument + ?Sized> ToArgument for &T {
    fn to_argument(&self) -> Vec<u8> {
        T::to_argument(self)
    }
}

impl ToArgument for [u8] {
    fn to_argument(&self) -> Vec<u8> {
        self.to_vec()
    }
}

impl<const N: usize> ToArgument for [u8; N] {
    fn to_argument(&self) -> Vec<u8> {
        self.to_vec()
    }
}

impl ToArgument for Vec<u8> {
    fn to_argument(&self) -> Vec<u8> {
        self.clone()
    }
}

macro_rules! written_as_text {
    ($($kind:ty),*) => {$(
        impl ToArgument for $kind {
            fn to_argument(&self) -> Vec<u8> {
                self.to_string().into_bytes()
            }
        }
    )*};
}

written_as_text!(str, String, Cow<'_, str>, FencingToken, f32, f64);
written_as_text!(i8, i16, i32, i64, i128, isize, u8, u16, u32, u64, u128, usize);
