//! What only Linux offers. `portable.rs` describes how other systems behave.

mod arguments;
mod deadline;
mod processes;
mod reserved;
mod timer;
mod tripwire;

pub(crate) use self::{
    arguments::rewrite_arguments,
    deadline::Deadline,
    processes::{ProcessInfo, adopt_orphans, descendants, die_with_parent},
    reserved::{RESERVED, ignore_reserved, is_reserved_ignored},
    timer::{SystemTimer, since_start},
    tripwire::Tripwire,
};
