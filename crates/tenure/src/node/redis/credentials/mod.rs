//! Obtains credentials for new connections, and renews those of open connections before they
//! expire.

mod renewal;
mod thread;

pub(super) use self::{
    renewal::{LoggedIn, LoginRenewal},
    thread::CredentialThread,
};
