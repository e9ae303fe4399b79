//! After the last fault, every client gets the lock or an error.

use crate::runs::stage::Stage;

pub(super) fn breach(stage: &Stage) -> Option<String> {
    let waits = stage.clients.iter().position(|client| !client.is_over())?;
    Some(format!("client {waits} still waits, after all faults and holds are over"))
}
