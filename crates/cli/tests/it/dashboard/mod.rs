//! `tenure dashboard`, as Prometheus and the page's script use it.

mod access;
mod locks;
mod outage;
mod process;
mod read_only;
#[path = "../../support/dashboard.rs"]
mod support;
#[cfg(feature = "cron")]
mod views;

use self::support::{Dashboard, acquire, column, details, release};
