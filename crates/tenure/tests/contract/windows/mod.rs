//! The contract on Windows, where the testkit cannot start servers.
//!
//! `cargo xtask full:wine` runs two builds of this program. In the one for Linux, `host`
//! starts the servers of all places and prints an offer: where they listen. The one for Windows
//! gets that offer in a variable, and runs the cases under Wine. There, `stage.rs` of this folder
//! replaces the crate's module `stage`.
//!
//! An offer is a list of `NAME<TAB>VALUE`, separated by `|`. A name may occur several times:
//!
//! * `address STORE`: an address of the store; the clients of a case use them in turn
//! * `server STORE`: the port of the server that has all its keys
//! * `voter`: the port of the next shared server

#[cfg(windows)]
mod differences;
#[cfg(unix)]
mod host;

/// The values of a name in the offer.
#[cfg(windows)]
pub(crate) fn offered(name: &str) -> Vec<String> {
    let offer = std::env::var("TENURE_TEST_OFFER")
        .expect("the servers run on Linux: use `cargo xtask full:wine` there");
    let entries = offer.split('|').filter_map(|entry| entry.split_once('\t'));
    entries.filter(|(own, _)| *own == name).map(|(_, value)| value.to_owned()).collect()
}

/// The servers of a name in the offer.
#[cfg(windows)]
pub(crate) fn offered_servers(name: &str) -> Vec<&'static tenure_testkit::Server> {
    let server = |port: &String| tenure_testkit::Server::at(port.parse().unwrap());
    // The cases expect servers that outlive them.
    offered(name).iter().map(server).collect::<Vec<_>>().leak().iter().collect()
}
