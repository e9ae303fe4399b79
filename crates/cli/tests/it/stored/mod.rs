//! What the releases have stored opens whole, and today's command continues from it.
//!
//! The data is in `testing/fixtures`, whose README says what each key holds. All wall clocks stand
//! at the time of the capture. So a fencing token can grow only if the stored one was read.

mod jobs;
mod locks;
mod markers;
mod queues;
mod scene;
mod shares;
#[cfg(all(feature = "sqlite", target_os = "linux", not(tenure_portable)))]
mod store;
#[cfg(all(feature = "sqlite", target_os = "linux", not(tenure_portable)))]
mod store_files;
