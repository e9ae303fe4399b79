//! The token of a share keeps its terms, whichever handle gets it.

use tenure::{
    Token,
    blocking::Client,
    error::{AcquireError, ReleaseError},
};
use tenure_testkit::Proxy;

use crate::servers::{any, behind};

#[test]
fn several_servers_refuse_the_token_of_a_share_before_they_are_asked() {
    let reader = Client::connect("memory://").unwrap().rw_lock("prices").read();
    let token = reader.acquire().unwrap().detach();
    let proxies = [(); 3].map(|()| Proxy::to(any()));
    let lock = Client::connect(&behind(&proxies)).unwrap().lock("prices");

    let error = lock.release(&token).unwrap_err();
    assert!(matches!(error, ReleaseError::Config { .. }), "{error}");
    let error = lock.resume(token).unwrap_err();
    assert!(matches!(error, AcquireError::Config { .. }), "{error}");
    assert!(error.to_string().contains("majorities cannot count permits"), "{error}");
    assert!(proxies.iter().all(|proxy| proxy.accepted() == 0));
}

#[test]
fn the_token_of_a_reader_with_the_longest_label_is_resumed_from_its_text() {
    let prices = Client::connect("memory://").unwrap().rw_lock("prices");
    let reading = prices.read().label(" ".repeat(64)).acquire().unwrap();
    let token: Token = reading.detach().as_str().parse().unwrap();
    let resumed = prices.write().resume(token).unwrap().unwrap();
    assert_eq!(resumed.slots(), [0]);
}
