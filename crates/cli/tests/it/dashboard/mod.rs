//! `tenure dashboard`, as Prometheus and the page's script use it.

mod access;
mod activity;
mod alerts;
mod locks;
mod outage;
mod process;
mod promtool;
mod read_only;
#[cfg(feature = "cron")]
mod views;

use tenure_testkit::cli::dashboard::{Dashboard, acquire, column, details, release};
