//! One queue with clients of wire format 1, whose grant message has no fencing token.

use tenure_testkit::unique_key;

use super::line::queue;
use crate::{
    LONG,
    servers::{any, connect},
};

#[test]
fn a_waiter_of_an_earlier_release_gets_its_grant_in_both_forms() {
    let key = unique_key("old");
    let guard = connect(&any().url()).lock(&key).ttl(LONG).acquire().unwrap();
    let channel = format!("tenure:{:016x}", guard.fencing_token().get());
    let _subscriber = {
        let mut subscriber = any().raw();
        subscriber.cmd(&["SUBSCRIBE", &channel]);
        subscriber
    };
    let token = format!("{:032x}@old", 7);
    any().cmd(&["ZADD", &queue(&key), "1", &format!("{token} {channel} 1000")]);
    let mut monitor = any().monitor();
    guard.release().unwrap();
    let lines = monitor.so_far();
    let published = format!("\"PUBLISH\" \"{channel}\" \"g {token}");
    let ends = lines.iter().filter_map(|line| Some(line.split_once(&published)?.1.len()));
    assert_eq!(ends.collect::<Vec<_>>(), [" 1798259214088480\"".len(), "\"".len()]);
}
