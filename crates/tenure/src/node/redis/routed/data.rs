//! Sends guarded reads and commits to the server that has their lock.

use std::rc::Rc;

use tenure_core::topology::Redirection;

use super::{Destination, RedisNode};
use crate::{
    error::NodeError,
    node::redis::{
        data::{DataAttempt, DataReply},
        fault,
    },
};

impl RedisNode {
    /// Makes one attempt, and corrects the route for the next one.
    pub(super) async fn route_data(
        self: Rc<Self>,
        attempt: DataAttempt,
    ) -> Result<DataReply, NodeError> {
        let slot = self.slot_of(Some(&attempt.lock));
        let Some(link) = self.link_to(Destination { slot, is_acknowledged: false }) else {
            self.refresh_topology();
            let error = self.held_back.last_error().unwrap_or_else(|| self.why_unrouted());
            return Ok(DataReply::NotSent(error));
        };
        let answer = link.data.send(attempt).await;
        match &answer {
            Ok(DataReply::Failed { words, error }) => {
                let mut is_outdated = error.remedy().ends_connection();
                let address = &link.server.address;
                let redirection = Redirection::read(words, address.host());
                if let Some(Redirection::Moved(slot, owner)) = redirection {
                    // The server's name may lead to its successor by now.
                    is_outdated = address.is_at(&owner);
                    self.context.learn_cluster();
                    self.table.correct(slot, owner, error.node().into());
                }
                if is_outdated {
                    link.data.replace_connections();
                }
                if fault::is_of_slot(words) || fault::is_of_replica(error) {
                    self.refresh_topology();
                }
            }
            Ok(DataReply::NotSent(_)) | Err(_) => self.refresh_topology(),
            Ok(_) => {}
        }
        answer
    }
}
