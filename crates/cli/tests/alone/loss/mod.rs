//! The lock is lost while many commands run, or while one forks without pause.

mod forking;
mod outage;
mod stopped;
