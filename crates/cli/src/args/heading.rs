//! The headings under which the help groups the options. A command's help orders the headings by
//! the first option of each.

pub(super) const SERVERS: &str = "Servers";
pub(super) const LOCK: &str = "Lock";
pub(super) const WAITING: &str = "Waiting";
pub(super) const SHARES: &str = "Readers and permit holders";
pub(super) const FORCE: &str = "Taking a lock from its holder";
pub(super) const ELECTION: &str = "Election";
pub(super) const SELECTION: &str = "Selection";
pub(super) const COMMAND: &str = "Command";
pub(super) const OUTPUT: &str = "Output";
pub(super) const GENERAL: &str = "General";
