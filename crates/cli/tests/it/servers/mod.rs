//! Which servers or store the command uses, and what it reports about them.

mod cloud_login;
mod doctor;
mod eligibility;
mod eviction;
mod foreign_data;
mod level;
mod ping;
mod quorum;
mod store;
#[cfg(feature = "tls")]
mod tls;
