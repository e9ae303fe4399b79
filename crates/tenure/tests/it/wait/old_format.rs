//! One queue with clients of wire format 1, whose grant message has no number.

use tenure::LockOptions;
use tenure_testkit::unique_key;

use super::line::{Line, channels, queue};
use crate::{
    LONG,
    servers::{any, connect},
};

/// Does what the release of such a client does. The waiter's own poll would come too late.
#[test]
fn a_grant_without_a_number_is_confirmed() {
    let key = unique_key("old");
    let lock = connect(&any().url()).lock(&key).with_options(LockOptions::new().ttl(LONG));
    drop(lock.acquire().unwrap().detach());
    // The first waiter watches the key, and so would notice the grant without a message.
    any().cmd(&["ZADD", &queue(&key), "1", "first tenure:first 1000"]);
    let mut line = Line::before(lock.clone());
    line.join(&lock);
    let channel = channels(any(), &key).remove(1);
    let entries = any().cmd(&["ZPOPMAX", &queue(&key)]);
    let token = entries.array()[0].text().unwrap().split(' ').next().unwrap().to_owned();
    any().cmd(&["SET", &key, &token, "PX", "600000"]);
    any().cmd(&["PUBLISH", &channel, &format!("g {token}")]);
    line.next();
}

#[test]
fn a_waiter_of_an_earlier_release_gets_its_grant_in_both_forms() {
    let key = unique_key("old");
    let guard = connect(&any().url()).lock(&key).acquire().unwrap();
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
