// What `api.rs` of the release 74934f87 cannot express: the futures of `Data` are `Send`, and
// these types, including a user's own, are arguments and replies.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};

use tenure::data::{Data, FromReply, Reply, ToArgument, cmd};

struct Cents(i64);

impl ToArgument for Cents {
    fn to_argument(&self) -> Vec<u8> {
        self.0.to_argument()
    }
}

impl FromReply for Cents {
    fn from_reply(reply: Reply) -> Option<Self> {
        i64::from_reply(reply).map(Self)
    }
}

fn calls_can_be_spawned(data: Data, keys: Vec<String>) {
    tokio::spawn(async move {
        let price: Cents = data.read(cmd("GET", "price")).await?;
        data.commit(keys.iter().map(|key| cmd("SET", key).arg(&price))).await
    });
}

fn is_argument<T: ToArgument + ?Sized>() {}

fn is_reply<T: FromReply>() {}

macro_rules! each {
    ($check:ident: $($kind:ty),*) => {
        $(const _: fn() = $check::<$kind>;)*
    };
}

each!(is_argument: i8, i16, i32, i64, i128, isize, u8, u16, u32, u64, u128, usize, f32, f64);
each!(is_argument: str, &str, String, Cow<'_, str>, [u8], [u8; 3], Vec<u8>);
each!(is_reply: i8, i16, i32, i64, i128, isize, u16, u32, u64, u128, usize, f32, f64);
each!(is_reply: bool, String, Vec<u8>, Option<Cents>, Vec<Cents>);
each!(is_reply: HashMap<String, Cents>, BTreeMap<String, Cents>);
