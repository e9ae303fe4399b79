//! Whether guarded data is certain to be on the server of its locks.

use tenure_core::{Shown, topology::Slot, wire};

use super::leases::{Leases, invalid, unavailable};
use crate::{error::GuardError, node::KeySpace};

/// Checks that the keys in `data` and the keys of all `leases` are certain to be on one server.
pub(super) async fn check_colocation(leases: &Leases, data: &[Vec<u8>]) -> Result<(), GuardError> {
    for lease in leases.all() {
        let lock = lease.key();
        let Some(engine) = lease.engine().upgrade() else { break };
        if !engine.has_one_primary() {
            let reason = "read and commit need the lock and the data on one Redis primary, which a \
                          quorum, the embedded store and memory:// are not; in a test, use a real \
                          server, and for data in SQL, use fence";
            return Err(invalid(lock, reason));
        }
        let locks = leases.all().iter().map(|other| other.key().as_bytes());
        let mut keys = data.iter().map(Vec::as_slice).chain(locks);
        let tag = wire::hashed_part(lock.as_bytes());
        let Some(apart) = keys.clone().find(|key| wire::hashed_part(key) != tag) else { continue };
        match engine.key_space(lock).await {
            Some(KeySpace::Whole) => {}
            Some(KeySpace::Slots) => {
                if let Some(apart) = keys.find(|key| Slot::of(key) != Slot::of(tag)) {
                    let apart = Shown::quoted(apart);
                    return Err(invalid(lock, format!("{apart} is in another slot; {ONE_TAG}")));
                }
            }
            Some(KeySpace::MayBeSharded) => {
                let apart = Shown::quoted(apart);
                let reason = format!(
                    "its server may be a sharding proxy that keeps {apart} elsewhere; {ONE_TAG}"
                );
                return Err(invalid(lock, reason));
            }
            None => {
                leases.check()?;
                let reason = "its server does not answer whether it shards keys, so nothing was \
                              sent; check that it is running, and retry";
                return Err(unavailable(lock, reason));
            }
        }
    }
    // Check the leases again, since one may have been lost while the server was asked. This also
    // catches a lease whose engine has gone, at which the loop stopped early.
    leases.check().map(drop)
}

pub(super) const ONE_TAG: &str = "give the lock and the data one hash tag, as in \
    \"{stock:7}:lock\" and \"stock:7\"; adding a tag renames a lock, so if it is in use, follow \
    docs/migrating.md#renaming-a-lock";
