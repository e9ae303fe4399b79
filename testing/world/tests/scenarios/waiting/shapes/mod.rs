//! Overload in its different shapes. These scenarios count finished work and each group's share,
//! since a grant to a caller that is about to leave is of no use.

mod caller;
mod crossings;
mod finished_work;
mod group;
mod healthy;
mod market;
mod order;
mod slow_server;
mod sudden_crowd;
