//! One server, as errors name it.

use std::sync::Arc;

use super::fault;
use crate::{
    address::ServerAddress,
    error::{NodeError, NodeErrorKind, Remedy},
};

/// The address of one server, and its name in errors and logs.
#[derive(Clone, Debug)]
pub(super) struct Server {
    pub(super) address: Arc<ServerAddress>,
    /// The address without user and password.
    pub(super) name: Arc<str>,
}

impl Server {
    pub(super) fn at(address: Arc<ServerAddress>) -> Self {
        let name = address.to_string().into();
        Self { address, name }
    }

    pub(super) fn error(&self, kind: NodeErrorKind) -> NodeError {
        NodeError::new(&self.name, kind)
    }

    /// Returns the error for a request that timed out before it was sent, if no attempt to connect
    /// has failed: `NoCredentials` if the credentials have not arrived yet, and otherwise
    /// `TimedOut`.
    pub(super) fn why_unconnected(&self) -> NodeError {
        if self.address.login.as_ref().is_some_and(|login| login.current().is_none()) {
            let error = self.error(NodeErrorKind::NoCredentials).remedied_by(Remedy::Wait);
            return error.with_source("no answer yet");
        }
        self.error(NodeErrorKind::TimedOut)
    }

    /// Converts an error reply of this server.
    pub(super) fn refusal(&self, error_text: &str) -> NodeError {
        fault::of_reply(&self.name, &self.address, error_text)
    }

    /// Converts this server's error reply to a login.
    pub(super) fn login_refusal(&self, error_text: &str) -> NodeError {
        fault::of_login(&self.name, &self.address, error_text)
    }
}
