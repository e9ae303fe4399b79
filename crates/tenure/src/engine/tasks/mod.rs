//! Background tasks for leases.

mod release;
mod release_job;
mod renew;
mod repair;
mod track;

pub(super) use self::{release::Reaper, renew::Renewals};
