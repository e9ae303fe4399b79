//! Which command runs the tests.

use std::env;

/// Which command runs the tests. xtask says so in the variable `TENURE_TEST_SUITE`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Suite {
    /// `cargo xtask test`: one server, no optimization, and a host that may pause at any moment.
    Basic,
    /// A plain `cargo test`: whatever this host can run.
    Available,
    /// `cargo xtask rust`: everything, so a test fails if the host lacks what it needs.
    All,
}

impl Suite {
    /// The suite of this process.
    #[must_use]
    pub fn current() -> Self {
        match env::var("TENURE_TEST_SUITE").as_deref() {
            Ok("basic") => Self::Basic,
            Ok("all") => Self::All,
            Ok(other) => panic!("TENURE_TEST_SUITE is {other:?}; it must be `basic` or `all`"),
            Err(_) => Self::Available,
        }
    }
}
