//! Nodes on Redis or Valkey servers.

mod acknowledgement;
mod channels;
mod connection;
mod fault;
mod features;
#[cfg(test)]
mod fuzz;
mod greeting;
mod in_flight;
mod link;
mod listener;
mod login;
mod login_thread;
mod old_connections;
mod pubsub_channel;
mod request;
mod resp;
mod routed;
mod routes;
mod shared;
mod silence;
mod stream;
mod subscriptions;
mod tracking;

pub(super) use self::routed::RedisNode;
pub(crate) use self::routed::{Inquiry, Pipeline};
use self::{features::Feature, old_connections::OldConnections, request::Request, shared::Shared};
