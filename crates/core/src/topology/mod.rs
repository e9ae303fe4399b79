//! Finding the server of a lock: the slots of a cluster, and the primary that sentinels name. The
//! crate `tenure` does not re-export this.

mod hearing;
mod host_port;
mod monitored;
mod redirection;
mod sentinels;
mod slot_map;

pub use crate::slot::Slot;
pub use hearing::Hearing;
pub use host_port::HostPort;
pub use monitored::{Health, Monitored};
pub use redirection::Redirection;
pub use sentinels::Opinion;
pub use slot_map::SlotMap;
