//! The credentials of the next connection, and of one that outlives them.

mod renewal;
mod thread;

pub(super) use self::{
    renewal::{LoggedIn, LoginRenewal},
    thread::CredentialThread,
};
